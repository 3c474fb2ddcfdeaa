import { afterEach, beforeAll, expect, it } from 'vitest'
import { clusters, machine } from '../e2e/clusters.js'

const name = 't-applications'
const lab = clusters(name)
const file = lab.file(name, {
  machines: [
    machine('cp-1', 21, ['control-plane', 'etcd', 'balancer']),
    machine('w-1', 31, ['worker']),
    machine('w-2', 32, ['worker']),
  ],
})

const kubectl = async (command: string): Promise<string> =>
  (await lab.kubectl(file, ...command.split(' '))).out

/** Returns all output of a `machine` command that must end with this status. */
const expectExit = async (status: number, command: string): Promise<string> => {
  const { exit, out, err } = await lab.run(['machine', ...command.split(' '), file])
  expect(exit, out + err).toBe(status)
  return (out + err).replace(/\s+/g, ' ')
}

let image: string

beforeAll(async () => {
  await lab.ok(['up', file])
  image = await kubectl('-n quorate-system get ds probe -o jsonpath={..containers[0].image}')
})

afterEach(async () => {
  await kubectl('delete deployments,pdb,pods --all')
  await kubectl('uncordon w-1 w-2')
})

const deploy = async (app: string, { on = 'w-1', replicas = 1, container = {}, pod = {} }) => {
  const otherNode = on === 'w-1' ? 'w-2' : 'w-1'
  const containers = [{ name: app, image, args: ['pause'], ...container }]
  const template = {
    metadata: { labels: { app } },
    spec: { terminationGracePeriodSeconds: 1, containers, ...pod },
  }
  const spec = { replicas, selector: { matchLabels: { app } }, template }
  const deployment = { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: app }, spec }

  await kubectl(`cordon ${otherNode}`)
  await kubectl(`create -f ${lab.write(app, JSON.stringify(deployment))}`)

  const readPhases = () => kubectl(`get pods -l app=${app} -o jsonpath={..phase}`)
  await expect.poll(readPhases, { timeout: 60_000 }).toBe('Running '.repeat(replicas).trim())
  await kubectl(`uncordon ${otherNode}`)
}

const expectNoCordon = async (): Promise<void> =>
  expect(await kubectl('get nodes')).not.toContain('SchedulingDisabled')

it('refuses a reboot that a budget of unready pods blocks', async () => {
  await deploy('sick', { replicas: 2, container: { readinessProbe: { tcpSocket: { port: 80 } } } })
  await kubectl('create pdb keep-one --selector=app=sick --min-available=1')
  await kubectl('wait pdb/keep-one --for=jsonpath={.status.expectedPods}=2')

  for (const command of ['reboot w-1 --dry-run', 'reboot w-1']) {
    expect(await expectExit(1, command)).toMatch(/Q4428.*keep-one.*default\/sick/)
  }
  await expectNoCordon()
})

it('does not evict the only replica while the other node cannot get its image', async () => {
  // The lab's mirror refuses this registry.
  const localImage = 'registry.invalid/web:1'
  await lab.ssh(file, 'w-1', `ctr -n k8s.io images tag ${image} ${localImage}`)
  await deploy('web', { container: { image: localImage } })
  const pods = await kubectl('get pods -A -o name')

  expect(await expectExit(0, 'reboot w-1 --dry-run')).toMatch(/only the run.*default\/web/)
  expect(await expectExit(1, 'reboot w-1')).toMatch(/Q4421.*default\/web.*w-2 cannot pull/)
  expect(await kubectl('get pods -A -o name')).toBe(pods)
  await expectNoCordon()
})

it('moves a pod whose image the kubelet finds, and names its emptyDir', async () => {
  await deploy('cache', {
    pod: { volumes: [{ name: 'data', emptyDir: {} }], imagePullSecrets: [{ name: 'login' }] },
  })
  // Without ctr, only a test pod can find the image.
  await lab.ssh(file, 'w-2', 'chmod -x /usr/local/bin/ctr')

  try {
    expect(await expectExit(0, 'drain w-1 --dry-run')).toMatch(/emptyDir.*cache.*only the run/)
    expect(await expectExit(0, 'drain w-1')).toMatch(/emptyDir.*default\/cache\S+ \(data\)/)
  } finally {
    await lab.ssh(file, 'w-2', 'chmod +x /usr/local/bin/ctr')
    await expectExit(0, 'uncordon w-1')
  }

  expect(await kubectl('get pods --no-headers')).toMatch(/^cache\S+ +1\/1 .*\n$/)
  expect(await kubectl('get events')).not.toMatch(/(Created|Started) +pod\/quorate-pull-test/)
})

it('fails a drain that preempts an application on another node', async () => {
  const container = { ports: [{ containerPort: 80, hostPort: 8099 }] }
  await deploy('victim', { on: 'w-2', container })
  await kubectl('create priorityclass urgent --value=1000')
  await deploy('urgent', { container, pod: { priorityClassName: 'urgent' } })

  expect(await expectExit(1, 'drain w-1')).toMatch(/Q4432.*default\/victim.*preempted/)
  await expectNoCordon()
  await kubectl('rollout status deployment/victim --timeout=60s')
})

it('fails a reboot, also in a second run, until the application works', async () => {
  await kubectl('create configmap till --from-literal=key=1')
  const env = [{ name: 'KEY', valueFrom: { configMapKeyRef: { name: 'till', key: 'key' } } }]
  await deploy('till', { container: { env } })
  await kubectl('patch configmap till -p {"data":{"key":null}}')

  for (let run = 0; run < 2; run++) {
    expect(await expectExit(1, 'reboot w-1')).toMatch(/Q4432.*default\/till.*find key/)
  }
  await expectNoCordon()

  await kubectl('patch configmap till -p {"data":{"key":"1"}}')
  await expectExit(0, 'reboot w-1')
  expect(await kubectl('get nodes -o yaml')).not.toContain('quorate.dev/applications')
})

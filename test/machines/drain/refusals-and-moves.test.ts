import { afterEach, beforeAll, expect, it, onTestFinished } from 'vitest'
import { clusters, machine } from '../../support/lab/clusters.js'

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
  await kubectl('delete deployments,daemonsets,pdb,pods --all')
  await kubectl('uncordon w-1 w-2')
})

const create = (apiVersion: string, kind: string, objectName: string, spec: object) => {
  const object = { apiVersion, kind, metadata: { name: objectName }, spec }
  return kubectl(`create -f ${lab.write(objectName, JSON.stringify(object))}`)
}

const buildPodSelection = (app: string, container = {}, pod = {}) => {
  const containers = [{ name: app, image, args: ['pause'], ...container }]
  const spec = { terminationGracePeriodSeconds: 1, containers, ...pod }

  return { selector: { matchLabels: { app } }, template: { metadata: { labels: { app } }, spec } }
}

const deploy = async (app: string, { on = 'w-1', replicas = 1, container = {}, pod = {} }) => {
  const otherNode = on === 'w-1' ? 'w-2' : 'w-1'

  await kubectl(`cordon ${otherNode}`)
  await create('apps/v1', 'Deployment', app, {
    replicas,
    ...buildPodSelection(app, container, pod),
  })

  const readPhases = () => kubectl(`get pods -l app=${app} -o jsonpath={..phase}`)
  await expect.poll(readPhases, { timeout: 60_000 }).toBe('Running '.repeat(replicas).trim())
  await kubectl(`uncordon ${otherNode}`)
}

/** The kubelet refuses a directory outside of the volume, which no dry run can foresee. */
const setDirectory = (app: string, directory: string) =>
  kubectl(`patch configmap ${app} -p ${JSON.stringify({ data: { directory } })}`)

const deployWithDirectory = async (app: string) => {
  const env = [{ name: 'DIR', valueFrom: { configMapKeyRef: { name: app, key: 'directory' } } }]
  const volumeMounts = [{ name: 'work', mountPath: '/work', subPathExpr: '$(DIR)' }]

  await kubectl(`create configmap ${app} --from-literal=directory=inside`)
  await deploy(app, {
    container: { env, volumeMounts },
    pod: { volumes: [{ name: 'work', emptyDir: {} }] },
  })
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

it('refuses a drain that would preempt an application on another node', async () => {
  const container = { ports: [{ containerPort: 80, hostPort: 8099 }] }
  await deploy('victim', { on: 'w-2', container })
  await kubectl('create priorityclass urgent --value=1000')
  await deploy('urgent', { container, pod: { priorityClassName: 'urgent' } })
  const pods = await kubectl('get pods -o name')

  for (const command of ['drain w-1 --dry-run', 'drain w-1']) {
    expect(await expectExit(1, command)).toMatch(/Q4307.*default\/victim.*default\/urgent/)
  }
  expect(await kubectl('get pods -o name')).toBe(pods)
  await expectNoCordon()
})

it('undoes a restart whose pod cannot start, and otherwise moves the only replica by one', async () => {
  await deployWithDirectory('shop')
  await kubectl('create service clusterip shop --tcp=80')
  const readState = () =>
    Promise.all(
      ['deployment shop -o jsonpath={.spec}', 'replicasets -o name'].map((query) =>
        kubectl(`get ${query}`),
      ),
    )
  const before = await readState()
  const [pod] = (await kubectl('get pods -o name')).split('\n')

  await setDirectory('shop', '../outside')
  expect(await expectExit(0, 'drain w-1 --dry-run')).toMatch(
    /default\/shop runs twice.*rejected or reverted/,
  )
  expect(await expectExit(1, 'drain w-1')).toMatch(/Q4421.*default\/shop.*on w-2.*undone/)
  expect(await readState()).toEqual(before)
  expect(await kubectl(`get ${pod} --no-headers`)).toMatch(/1\/1 +Running/)
  await expectNoCordon()

  await setDirectory('shop', 'inside')
  await expectExit(0, 'drain w-1')
  await expectExit(0, 'uncordon w-1')
  expect(await kubectl('get pods -o jsonpath={..nodeName}')).toBe('w-2')
  expect((await kubectl('get replicasets -o name')).trim().split('\n')).toHaveLength(1)
})

it('gives up a restart at the deadline of its Deployment, and evicts if it is rejected', async () => {
  const container = {
    args: ['netexec', '--http-port=$(PORT)'],
    envFrom: [{ configMapRef: { name: 'lock' } }],
    readinessProbe: { tcpSocket: { port: 8080 }, periodSeconds: 1 },
  }
  await kubectl('create configmap lock --from-literal=PORT=8080')
  await deploy('lock', { container })
  await kubectl('create service clusterip lock --tcp=80')
  await kubectl('rollout status deployment/lock')
  await kubectl('patch deployment lock -p {"spec":{"progressDeadlineSeconds":10}}')

  await kubectl('patch configmap lock -p {"data":{"PORT":"8082"}}')
  expect(await expectExit(1, 'drain w-1 --timeout 150')).toMatch(/Q4421.*not ready.*drain=evict/)
  expect(await kubectl('get pods -o jsonpath={..nodeName}')).toContain('w-1')

  const group = 'admissionregistration.k8s.io/v1'
  const rule = { apiGroups: ['apps'], apiVersions: ['v1'], resources: ['replicasets'] }
  await create(group, 'ValidatingAdmissionPolicy', 'freeze', {
    matchConstraints: { resourceRules: [{ ...rule, operations: ['CREATE'] }] },
    validations: [{ expression: 'false', message: 'no releases today' }],
  })
  await create(group, 'ValidatingAdmissionPolicyBinding', 'freeze', {
    policyName: 'freeze',
    validationActions: ['Deny'],
  })
  onTestFinished(async () => void (await kubectl('delete validatingadmissionpolicybinding freeze')))

  await kubectl('patch configmap lock -p {"data":{"PORT":"8080"}}')
  expect(await expectExit(0, 'drain w-1')).toMatch(/lock is down for its start.*no releases today/)
  expect(await kubectl('get deployment lock -o jsonpath={.spec}')).not.toContain('restarted-at')
  await expectExit(0, 'uncordon w-1')
})

it('leaves pods that would not return as they are on a rebooting node', async () => {
  const storage = { storageClassName: 'manual', accessModes: ['ReadWriteOnce'] }
  const size = { storage: '1Gi' }
  await create('v1', 'PersistentVolume', 'rows', {
    ...storage,
    capacity: size,
    hostPath: { path: '/srv/rows', type: 'DirectoryOrCreate' },
  })
  await create('v1', 'PersistentVolumeClaim', 'rows', { ...storage, resources: { requests: size } })

  // Without a longer toleration, Kubernetes would delete the pod as soon as the node is not ready.
  const tolerations = ['not-ready', 'unreachable'].map((name) => ({
    key: `node.kubernetes.io/${name}`,
    operator: 'Exists',
    effect: 'NoExecute',
    tolerationSeconds: 0,
  }))
  await deploy('db', {
    container: { volumeMounts: [{ name: 'rows', mountPath: '/data' }] },
    pod: { tolerations, volumes: [{ name: 'rows', persistentVolumeClaim: { claimName: 'rows' } }] },
  })

  await create('apps/v1', 'DaemonSet', 'agent', {
    ...buildPodSelection('agent'),
    updateStrategy: { type: 'OnDelete' },
  })
  await kubectl('wait daemonset/agent --for=jsonpath={.status.numberReady}=2')
  await kubectl('set image daemonset/agent agent=registry.invalid/agent:typo')

  const readPods = () => kubectl('get pods -o jsonpath={..metadata.uid}{..tolerationSeconds}')
  const before = await readPods()

  expect(await expectExit(1, 'reboot w-1')).toMatch(/Q4305.*default\/db.*hostPath \/srv\/rows/)
  expect(await expectExit(0, 'reboot w-1 --accept-loss')).toMatch(/default\/db is down until/)

  expect(await readPods()).toBe(before)
  await kubectl('wait pods --all --for=condition=Ready')
  expect(await kubectl('get pods -o yaml')).not.toContain('quorate.dev/toleration-seconds')
})

it('fails a reboot, also in a second run, until the application works', async () => {
  await deployWithDirectory('till')
  await setDirectory('till', '../outside')

  for (let run = 0; run < 2; run++) {
    expect(await expectExit(1, 'reboot w-1')).toMatch(/Q4432.*default\/till.*cannot create/)
  }
  await expectNoCordon()

  await setDirectory('till', 'inside')
  await expectExit(0, 'reboot w-1')
  expect(await kubectl('get nodes -o yaml')).not.toContain('quorate.dev/applications')
})

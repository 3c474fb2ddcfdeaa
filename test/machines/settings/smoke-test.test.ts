import { mkdtempSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, it } from 'vitest'
import { loadClusterFile } from '../../../src/config/load.js'
import { openLab } from '../../../src/lab/lab.js'
import { pauseImage } from '../../../src/render/containerd.js'
import { login, privateRegistry, registryConfig } from '../../image/support/private-registry.js'
import { clusters, machine } from '../../support/lab/clusters.js'

const name = 't-smoke'
const lab = clusters(name)
const controlPlane = machine('cp-1', 21, ['control-plane', 'etcd', 'balancer'])
const mirror = `${controlPlane.address}:5443`
const registry = await privateRegistry(
  mkdtempSync(join(lab.cwd, 'registry-')),
  `IP:${controlPlane.address}`,
  ['web:1'],
)

/** The worker starts with room for its system pods, and is filled later. */
const settings = { maxPods: 8 }

const fileWith = (config = {}, labels = {}) =>
  lab.file(name, {
    machines: [
      controlPlane,
      {
        ...machine('w-1', 31, ['worker']),
        labels,
        kubelet: { config: { ...settings, ...config } },
      },
    ],
    registries: {
      'images.test': { mirrors: [`https://${mirror}`], fallback: false },
      [mirror]: { caFile: registry.caFile, username: login.username, password: { env: 'LOGIN' } },
    },
  })

const path = fileWith()
const kubectl = async (...args) => (await lab.kubectl(path, ...args)).out
const get = (object, field) => kubectl('get', object, '-o', `jsonpath={${field}}`)
const readKubeletConfig = () => lab.ssh(path, 'w-1', 'cat /var/lib/kubelet/config.yaml')

const run = async (args, expectedExit, password = login.password) => {
  const { exit, out, err } = await lab.run(args, { env: { LOGIN: password } })
  expect(exit, out + err).toBe(expectedExit)
  return (out + err).replace(/\s+/g, ' ')
}

const create = (kind, metadata, spec) =>
  kubectl(
    'create',
    '-f',
    lab.write('object', JSON.stringify({ apiVersion: 'v1', kind, metadata, spec })),
  )

const createPod = (podName, container = {}, spec = {}) =>
  create(
    'Pod',
    { name: podName },
    {
      nodeName: 'w-1',
      containers: [{ name: 'c', image: pauseImage, imagePullPolicy: 'Never', ...container }],
      ...spec,
    },
  )

const startRegistry = async () => {
  const files = {
    ...registry.files,
    'registry.json': registryConfig(':5443'),
    registry: readFileSync('/usr/bin/docker-registry'),
  }
  const { fleet } = openLab((await loadClusterFile(path)).cluster, lab.state)
  await fleet.machine('cp-1').write(
    Object.entries(files).map(([file, content]) => ({
      path: `/srv/${file}`,
      content,
      mode: 0o700,
    })),
  )
  await fleet.close()

  await lab.ssh(
    path,
    'cp-1',
    'tar -xf /srv/data.tar -C /srv && systemd-run -q /srv/registry serve /srv/registry.json',
  )
}

beforeAll(async () => {
  await run(['up', path], 0)
  await startRegistry()

  // This quota admits only pods with requests and limits.
  const hard = { 'requests.cpu': '1', 'limits.cpu': '4', 'limits.memory': '1Gi' }
  await create('ResourceQuota', { name: 'compute', namespace: 'quorate-system' }, { hard })
  await kubectl('label', 'node', 'w-1', 'tier=db')
  await createPod(
    'db',
    { resources: { requests: { memory: '1Gi' } } },
    { nodeSelector: { tier: 'db' } },
  )
  await kubectl('wait', 'pod/db', '--for=condition=Ready', '--timeout=60s')
})

it('rolls back a registry password with which a node pulls no image, on all nodes', async () => {
  await createPod('web', { image: 'images.test/web:1', imagePullPolicy: 'IfNotPresent' })
  const readImageId = () => get('pod/web', '.status.containerStatuses[0].imageID')
  await expect.poll(readImageId, { timeout: 60_000, interval: 500 }).toContain('@')

  const search = 'grep -rs "^Authorization" /etc/quorate /var/lib/quorate/written | sort'
  const readPullFiles = () =>
    Promise.all(['cp-1', 'w-1'].map((host) => lab.ssh(path, host, search)))
  const before = await readPullFiles()

  expect(await run(['up', path], 1, 'wrong')).toMatch(/Q4334.*cannot pull the image images.test/)
  expect(await readPullFiles()).toEqual(before)
})

it('rolls back a setting that breaks DNS, although a quota requires requests and limits', async () => {
  const output = await run(['up', fileWith({ clusterDNS: ['10.96.0.11'] })], 1)

  expect(output).toMatch(/Q4334.*a new pod does not reach/)
  expect(await readKubeletConfig()).not.toContain('10.96.0.11')
})

it('names the pod for which reserved memory leaves no room', async () => {
  const capacityKi = Number.parseInt(await get('node/w-1', '.status.capacity.memory'), 10)
  fileWith({ systemReserved: { memory: `${capacityKi - 2 ** 20}Ki` } })

  expect(await run(['up', path], 1)).toMatch(/Q4511.*default\/db.*allocatable memory/)
})

it('refuses to change a node that has no room for the test pod', async () => {
  const pods = await kubectl(
    'get',
    'pods',
    '-A',
    '--field-selector=spec.nodeName=w-1',
    '-o',
    'name',
  )
  for (let count = pods.trim().split('\n').length; count < settings.maxPods; count++)
    await createPod(`filler-${count}`)

  expect(await run(['up', fileWith({ containerLogMaxFiles: 7 }), '--dry-run'], 1)).toContain(
    'Q4343',
  )
})

it('refuses every kubelet restart on a node that has lost the label of a pod', async () => {
  await kubectl('label', 'node', 'w-1', 'tier-')

  expect(await run(['certs', 'renew', fileWith()], 1)).toMatch(/Q4511.*default\/db.*tier=db/)
  expect(await run(['up', fileWith({ maxPods: 20 })], 1)).toMatch(/Q4511.*default\/db.*tier=db/)
})

it('applies and tests the change that restores the label and raises maxPods', async () => {
  const output = await run(['up', fileWith({ maxPods: 20 }, { tier: 'db' })], 0)

  expect(output).not.toContain('new pods is not tested')
  expect(await get('pod/db', '.status.phase')).toBe('Running')
  expect(await kubectl('get', 'pods', '-n', 'quorate-system')).not.toContain('trial')
})

import { join } from 'node:path'
import { beforeAll, expect, it, vi } from 'vitest'
import { clusters, machine } from '../../support/lab/clusters.js'
import { inOrder } from '../../support/lab/in-order.js'

inOrder()

const name = 't-volumes'
const lab = clusters(name)
const directory = '/opt/local-path-provisioner'
const machines = [
  machine('cp-1', 21, ['control-plane', 'etcd', 'balancer', 'worker']),
  machine('w-1', 31, ['worker']),
]

const fileWith = (addons = {}): string =>
  lab.file(name, { machines, addons: { localStorage: true, ...addons } })

const file = fileWith({ volumeReclaimPolicy: 'Delete' })
const kubectl = async (...args: string[]): Promise<string> => (await lab.kubectl(file, ...args)).out
const onWorker = (script: string): Promise<string> => lab.ssh(file, 'w-1', script)
const eventually = (check: () => Promise<unknown>) =>
  vi.waitFor(check, { timeout: 90_000, interval: 1000 })

const claimSpec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } }

/** Adds a line to its volume at each start, as a user without privileges. */
const podSpec = {
  nodeSelector: { 'kubernetes.io/hostname': 'w-1' },
  terminationGracePeriodSeconds: 0,
  securityContext: { runAsUser: 1000 },
  containers: [
    {
      name: 'writer',
      image: 'docker.io/rancher/local-path-provisioner:v0.0.37',
      command: ['/bin/sh', '-c', 'echo row >>/data/rows && exec sleep 9999'],
      volumeMounts: [{ name: 'data', mountPath: '/data' }],
    },
  ],
}

const database = (app: string, annotations = {}) => ({
  apiVersion: 'apps/v1',
  kind: 'StatefulSet',
  metadata: { name: app, namespace: 'shop' },
  spec: {
    selector: { matchLabels: { app } },
    template: { metadata: { labels: { app } }, spec: podSpec },
    volumeClaimTemplates: [{ metadata: { name: 'data', annotations }, spec: claimSpec }],
  },
})

const deploy = async (...objects: object[]): Promise<void> => {
  const items = [{ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'shop' } }, ...objects]
  const list = lab.write('objects', JSON.stringify({ apiVersion: 'v1', kind: 'List', items }))
  await eventually(() => kubectl('apply', '-f', list))
}

const waitForRows = (claim: string, count: number) =>
  eventually(async () =>
    expect(await onWorker(`cat ${directory}/*_shop_${claim}/rows`)).toBe('row\n'.repeat(count)),
  )

const listReleased = async () =>
  JSON.parse((await lab.ok(['set-aside', 'list', file, '-o', 'json'])).out).volumes

const findReleased = async (claim: string) =>
  (await listReleased()).find((volume) => volume.claim === `shop/${claim}`)

const prune = (...args: string[]) => lab.run(['set-aside', 'prune', file, '--yes', name, ...args])
const readPolicies = () =>
  kubectl('get', 'pv', '-o', 'jsonpath={.items[*].spec.persistentVolumeReclaimPolicy}')

let backup: string

beforeAll(async () => {
  await lab.ok(['up', file])
  await deploy(database('db'), database('lost'), database('path', { volumeType: 'hostPath' }))
  for (const app of ['db', 'lost', 'path']) await waitForRows(`data-${app}-0`, 1)

  const { out } = await lab.ok(['backup', 'create', file, '--to', lab.cwd, '-o', 'json'])
  backup = join(lab.cwd, JSON.parse(out).name)
})

it('the next up retains the volumes, and closes them to the users of the host', async () => {
  const readAsNobody = `setpriv --reuid 65534 --regid 65534 --clear-groups ls ${directory} 2>&1 || true`
  await onWorker(`chmod 755 ${directory}`)
  expect(await onWorker(readAsNobody)).toContain('data-db-0')

  await lab.ok(['up', fileWith()])

  expect(await readPolicies()).toBe('Retain Retain Retain')
  expect(await onWorker(readAsNobody)).toContain('Permission denied')
  await lab.settled(file)
})

it('an ephemeral volume ends with its pod, and the others outlive their namespace', async () => {
  const volumes = [{ name: 'data', ephemeral: { volumeClaimTemplate: { spec: claimSpec } } }]
  const metadata = { name: 'job', namespace: 'shop' }
  await deploy(database('new'), {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata,
    spec: { ...podSpec, volumes },
  })
  for (const claim of ['job-data', 'data-new-0']) await waitForRows(claim, 1)

  await kubectl('delete', 'namespace', 'shop')

  await eventually(async () => expect(await readPolicies()).toBe('Retain Retain Retain Retain'))
  expect(await onWorker(`ls ${directory}`)).not.toContain('job-data')
  expect((await lab.ok(['status', file])).out).toContain('4 released volumes')

  const removal = await lab.run(['machine', 'remove', 'w-1', '--file', file, '--dry-run'])
  expect(removal.out + removal.err).toMatch(/Q4556[\s\S]*shop\/data-db-0/)
})

it('a volume is pruned only by its name', async () => {
  expect((await prune()).exit).toBe(0)
  expect(await listReleased()).toHaveLength(4)

  const volumes = [await findReleased('data-lost-0'), await findReleased('data-path-0')]
  await onWorker(`mount --bind ${volumes[0].path} /mnt`)
  expect((await prune('--volume', volumes[0].name)).err).toMatch(/mounted\s+at\s+\/mnt/)
  await onWorker('umount /mnt')

  expect(await prune(...volumes.flatMap((volume) => ['--volume', volume.name]))).toMatchObject({
    exit: 0,
  })

  expect(await onWorker(`ls ${directory}`)).not.toMatch(/data-(lost|path)-0/)
  expect(await listReleased()).toHaveLength(2)
})

it('a restore finds the volumes again, and names the applications that lack theirs', async () => {
  const { exit, out, err } = await lab.run(['restore', backup, file, '--yes', name])
  const output = `${out}${err}`.replace(/\s+/g, ' ')

  expect(exit, output).toBe(4)
  expect(output).toContain('StatefulSet shop/lost cannot start')
  expect(output).toContain('StatefulSet shop/path starts without its data')
  expect(output).not.toContain('shop/db')

  await waitForRows('data-db-0', 2)
  expect(await readPolicies()).toBe('Retain Retain Retain Retain')
  expect(await listReleased()).toMatchObject([{ claim: 'shop/data-new-0', machine: 'w-1' }])
})

it('a released volume is bound to a new claim as the manual says, and then cannot be pruned', async () => {
  const volume = await findReleased('data-new-0')
  const claimRef = { namespace: 'shop', name: 'data-new-0', uid: null, resourceVersion: null }
  await kubectl('patch', 'pv', volume.name, '-p', JSON.stringify({ spec: { claimRef } }))
  await deploy(database('new'))

  await waitForRows('data-new-0', 2)
  expect(await prune('--volume', volume.name)).toMatchObject({
    exit: 1,
    err: expect.stringContaining('Q4555'),
  })
})

import { execFileSync } from 'node:child_process'
import { statfsSync } from 'node:fs'
import { expect, it } from 'vitest'
import { getTiming } from '../../../src/config/timing.js'
import { getMachineByName } from '../../../src/machine/ssh-fleet.js'
import { expandStages } from '../../../src/plan/expand.js'
import { planRollout } from '../../../src/plan/rollout.js'
import { clusterObjects } from '../../../src/render/addons.js'
import { machineFiles } from '../../../src/render/machine-files.js'
import { readEvictionThreshold } from '../../../src/steps/eviction-threshold.js'
import { declareNodes } from '../../../src/steps/nodes.js'
import { bootstrap } from '../../plan/support/bootstrap.js'
import { FakeMachine } from '../../support/fake-machine.js'
import { adopted, keep, released } from './support/clusters.js'

const renderWorkerFiles = (cluster): string =>
  machineFiles(cluster, getMachineByName(cluster.machines, 'w-1'), getTiming(cluster), {
    lab: false,
    isHost: true,
    iface: 'eth0',
  })
    .map(({ content }) => content)
    .join('\n')

it.each([/^PODS=/m, /^net\.bridge/m, /^shutdownGracePeriod: 30s/m])(
  'a node gets %s only with the binaries of quorate',
  (line) => {
    expect(renderWorkerFiles(adopted)).not.toMatch(line)
    expect(renderWorkerFiles(released)).toMatch(line)
  },
)

it('no pod is sent to the endpoint if pods bypass the load balancer', () => {
  const listKindsUsingEndpoint = (cluster): string[] =>
    clusterObjects(cluster).flatMap((object) =>
      JSON.stringify(object).includes(`"${cluster.endpoint.address}"`) ? [object.kind] : [],
    )

  expect(listKindsUsingEndpoint(adopted)).toEqual(['EndpointSlice', 'Endpoints', 'Deployment'])
  expect(listKindsUsingEndpoint({ ...adopted, keep: { podsBypassBalancer: true } })).toEqual([])
})

it('kube-proxy reaches a single control plane from a node that was left out', () => {
  const machines = adopted.machines.filter(({ name }) => ['cp-1', 'w-1'].includes(name))
  const endpoint = { address: getMachineByName(machines, 'cp-1').address, port: 6443 }
  const objects = clusterObjects({ ...adopted, balancer: 'node-local', endpoint, machines })

  expect(JSON.stringify(objects)).toContain(`server: https://${endpoint.address}:6443`)
})

it.each([
  [undefined, 15e9],
  [{ evictionHard: { 'imagefs.available': '5%' } }, 10e9],
  [
    { evictionHard: { 'nodefs.available': '2Gi' }, mergeDefaultEvictionSettings: false },
    2 * 1024 ** 3,
  ],
  [{ evictionSoft: { 'nodefs.available': '20%' } }, 20e9],
])('an upload leaves the space that the kubelet needs with %j', async (config, bytes) => {
  const machine = new FakeMachine('w-1', '10.99.0.31', () => ({ stdout: '100000000 1000\n' }))

  expect(
    await readEvictionThreshold(
      { ...adopted, kubelet: { config } },
      getMachineByName(adopted.machines, 'w-1'),
      machine,
      '/var',
    ),
  ).toBeCloseTo(bytes)
})

it('a directory that does not exist yet gets the threshold of the disk of its parent', async () => {
  const machine = new FakeMachine('w-1', '10.99.0.31', (script) => ({
    stdout: execFileSync('sh', ['-c', script], { encoding: 'utf8' }),
  }))
  const { blocks, bsize } = statfsSync(import.meta.dirname)

  const bytes = await readEvictionThreshold(
    adopted,
    getMachineByName(adopted.machines, 'w-1'),
    machine,
    `${import.meta.dirname}/not here/yet`,
  )

  expect(bytes / (blocks * bsize)).toBeCloseTo(0.15)
})

it('a disk whose size cannot be read is an error, and no threshold of zero', async () => {
  const machine = new FakeMachine('w-1', '10.99.0.31', () => ({
    exit: 1,
    stderr: 'stat: Input/output error',
  }))

  await expect(
    readEvictionThreshold(adopted, getMachineByName(adopted.machines, 'w-1'), machine, '/var'),
  ).rejects.toThrow('Input/output error')
})

it('the kubelets of many workers restart one after another', () => {
  const extraWorkers = Array.from({ length: 9 }, (_, i) => ({
    name: `x-${i}`,
    address: `10.99.0.${101 + i}`,
    roles: ['worker'],
    keep,
  }))

  const cluster = { ...adopted, machines: [...adopted.machines, ...extraWorkers] }
  const interrupts = new Set(extraWorkers.map(({ name }) => `machines/configure/${name}`))
  const { batches } = planRollout(cluster, expandStages(cluster, bootstrap), {
    interrupts,
    impaired: [],
    leaders: [],
    replacesEndpoint: false,
    etcdRoleChanges: [],
  })

  expect(batches.map(({ machines }) => machines)).toEqual(extraWorkers.map(({ name }) => [name]))
})

it('a control plane that announces the addresses of Services continues to do so', async () => {
  const items = [
    {
      metadata: { name: 'cp-1', labels: { 'node-role.kubernetes.io/control-plane': '' } },
      spec: {},
    },
  ]

  const client = {
    list: async (path) => ({ items: path.endsWith('/nodes') ? items : [] }),
    find: async () => undefined,
  }
  const describePlan = async (cluster) =>
    JSON.stringify(await declareNodes.observe({ cluster, api: async () => client }))

  expect(await describePlan(released)).toContain('exclude-from-external')
  expect(await describePlan(adopted)).not.toContain('exclude-from-external')
})

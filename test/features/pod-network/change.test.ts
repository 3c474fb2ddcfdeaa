import { writeFileSync } from 'node:fs'
import { expect, it, onTestFinished } from 'vitest'
import { getNodePodCidr } from '../../../src/config/pod-cidr.js'
import { contributePodNetworkChange } from '../../../src/features/pod-network/operate/change.js'
import { validateBackupPlugin } from '../../../src/features/pod-network/operate/refusals.js'
import { podNetworkStage } from '../../../src/features/pod-network/plan.js'
import { markNode } from '../../../src/features/pod-network/steps/nodes.js'
import { nodes } from '../../../src/model/cluster.js'
import { getProblemTexts } from '../../../src/model/codes.js'
import { recordIntended } from '../../../src/operate/state/applied.js'
import { expandStages } from '../../../src/plan/expand.js'
import { planRollout } from '../../../src/plan/rollout.js'
import { networkFiles } from '../../../src/render/routes.js'
import { adoptedStamp } from '../../../src/steps/stamp.js'
import { fakeWorld } from '../../operate/support/fake-world.js'
import { buildChangeRecord } from '../../operate/support/state-root.js'
import { bootstrap } from '../../plan/support/bootstrap.js'
import { stacked } from '../../render/support/clusters.js'

const routed = stacked()
const withNetwork = (network) => ({ ...routed, network: { ...routed.network, ...network } })
const vxlan = withNetwork({ encapsulation: 'vxlan' })
const ownPlugin = withNetwork({ plugin: { kind: 'none' } })

const createApi = (pods) => ({
  find: async () => undefined,
  list: async (path) => ({ items: path === '/api/v1/pods' ? pods : [] }),
})

const idleApi = createApi([])
const busyApi = createApi([{ metadata: { namespace: 'shop', name: 'web' } }])

/** `attempts` are unfinished changes. Without `applied`, the cluster has never served. */
const setUp = async (desired, { applied, attempts = [], installed = applied }) => {
  const world = fakeWorld(desired)
  onTestFinished(world.remove)
  const session = await world.session()

  if (applied) writeFileSync(session.state.cluster, JSON.stringify(buildChangeRecord(applied)))
  for (const cluster of attempts) await recordIntended({ ...session, cluster })
  for (const node of installed ? nodes(installed) : []) {
    const files = networkFiles(installed, node, (other) => getNodePodCidr(installed, other))
    await session.fleet.machine(node.name).write(files)
  }

  let nowMs = 0
  const clock = {
    nowMs: () => nowMs,
    sleep: async (ms) => {
      nowMs += ms
    },
  }

  const decide = (api, options = { addons: 'all' }): Promise<string> => {
    const ctx = { ...session.ctx, clock, api: async () => api, inService: async () => !!applied }
    return contributePodNetworkChange({ ...session, ctx }, options).then(
      ({ stages }) => (stages ? 'changes' : 'stays'),
      ({ problem }) => {
        const { message, remedy } = getProblemTexts(problem)
        return `${problem.code} ${message}; ${remedy}`
      },
    )
  }

  return { ...session, decide }
}

it.each([
  ['encapsulation .* from none to vxlan', routed, vxlan],
  ['encapsulation .* from vxlan to none', vxlan, routed],
  ['plugin .* from routed to none', vxlan, ownPlugin],
  ['plugin .* from none to routed', ownPlugin, routed],
])('changes the %s only in a cluster that is known to be idle', async (text, applied, desired) => {
  const { decide } = await setUp(desired, { applied })

  expect(await decide(idleApi)).toBe('changes')
  expect(await decide(busyApi)).toMatch(new RegExp(`Q4063 .*${text}: it has Pod shop/web; set`))
  expect(await decide(undefined)).toContain('no API server responds')
})

it.each([
  [routed, withNetwork({ encapsulation: 'none', mtu: 1400 })],
  [ownPlugin, withNetwork({ plugin: { kind: 'manifest', path: 'plugin.yaml', text: '' } })],
])('sees no change in the same network (%#)', async (applied, desired) => {
  const { decide } = await setUp(desired, { applied })
  expect(await decide(busyApi)).toBe('stays')
})

it('changes a first build that never had an API, also at the second attempt', async () => {
  const { decide } = await setUp(vxlan, { attempts: [routed, vxlan], installed: routed })

  expect(await decide(undefined)).toBe('changes')
  expect(await decide(busyApi)).toContain('Q4063')
})

it.each([routed, vxlan])('starts again only while a node is marked (%#)', async (desired) => {
  const history = { applied: routed, attempts: [vxlan, desired], installed: desired }
  const { decide, ctx } = await setUp(desired, history)
  expect(await decide(busyApi)).toBe('stays')

  await markNode(ctx, 'w-1')
  expect(await decide(idleApi)).toBe('changes')
  expect(await decide(undefined)).toBe('changes')
  expect(await decide(undefined, { addons: 'none' })).toBe('changes')
  expect(await decide(busyApi)).toContain('; to finish the change, delete')
})

it('refuses other commands, an unreachable node, and an adopted cluster', async () => {
  const { decide, fleet } = await setUp(vxlan, { applied: routed })
  for (const options of [{}, { addons: 'none', replacesData: true }]) {
    expect(await decide(idleApi, options)).toContain('this command does not change')
  }

  fleet.machine('w-2').read = () => Promise.reject(new Error('connection refused'))
  expect(await decide(idleApi)).toContain('no response from w-2')

  await fleet.machine('w-1').write([{ path: adoptedStamp, content: '' }])
  expect(await decide(idleApi)).toContain('quorate did not build it')
})

it.each([
  [[vxlan], 'changes'],
  [[], 'no response from'],
])('resumes in a stopped lab, but does not begin there (%#)', async (attempts, outcome) => {
  const { decide, fleet } = await setUp(vxlan, { applied: routed, attempts })
  fleet.isLab = true
  for (const { name } of nodes(vxlan)) {
    fleet.machine(name).read = () => Promise.reject(new Error('connection refused'))
  }

  expect(await decide(undefined)).toContain(outcome)
})

it('restores on empty hosts with another encapsulation, but not with another plugin', async () => {
  const { decide } = await setUp(vxlan, { applied: routed, installed: null })

  expect(await decide(undefined, { addons: 'none', replacesData: true })).toBe('stays')
  expect(validateBackupPlugin(routed, vxlan)).toEqual([])
  expect(validateBackupPlugin(ownPlugin, vxlan)).toMatchObject([{ code: 'Q4063' }])
})

it('marks all nodes before a rollout, and cleans them after it', () => {
  const slots = expandStages(ownPlugin, [...bootstrap, podNetworkStage])
  const interrupts = new Set(nodes(ownPlugin).map(({ name }) => `machines/configure/${name}`))
  const rollout = planRollout(ownPlugin, slots, { interrupts, impaired: [], leaders: [] })
  const phases = rollout.slots.map(({ phase }) => phase)

  expect(phases.lastIndexOf('pod-network/begin')).toBeLessThan(phases.indexOf('machines/configure'))
  expect(phases.lastIndexOf('machines/configure')).toBeLessThan(phases.indexOf('pod-network/clean'))
})

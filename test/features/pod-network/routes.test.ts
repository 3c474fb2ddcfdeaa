import { mkdirSync } from 'node:fs'
import { describe, expect, it, onTestFinished } from 'vitest'
import { contributeRoutesToNewNodes } from '../../../src/features/pod-network/operate/routes.js'
import { addRoutesToNewNodes } from '../../../src/features/pod-network/steps/routes.js'
import { openSession } from '../../../src/operate/access/session.js'
import { runTree } from '../../../src/operate/change/engine.js'
import { writeApplied } from '../../../src/operate/state/applied.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { expandStages } from '../../../src/plan/expand.js'
import { planRollout, withRunningNodes } from '../../../src/plan/rollout.js'
import { networkSettingsPath, networkUnit, podRoutesPath } from '../../../src/render/routes.js'
import { configureMachine } from '../../../src/steps/machines.js'
import { fakeWorld } from '../../operate/support/fake-world.js'
import { buildChangeRecord, newStateForEachTest } from '../../operate/support/state-root.js'
import { bootstrap } from '../../plan/support/bootstrap.js'
import { demo } from '../../support/demo.js'

newStateForEachTest()

const address = '10.99.0.99'
const withMachine = (roles, cluster = demo) => ({
  ...cluster,
  machines: [...cluster.machines, { name: 'new', address, roles }],
})

const withNetwork = (network) => ({ ...demo, network: { ...demo.network, ...network } })
const withVxlan = withNetwork({ encapsulation: 'vxlan' })
const withPlugin = withNetwork({ plugin: { kind: 'none' } })

const listStages = async (running, cluster) => {
  const state = getStateDir(demo.name, 'hosts')
  mkdirSync(state.dir, { recursive: true })
  await writeApplied(state, buildChangeRecord(running))

  return (await contributeRoutesToNewNodes({ cluster, state }, {})).stages ?? []
}

it.each([
  ['worker/start/new', ['worker']],
  ['control-plane/start/new', ['control-plane', 'etcd', 'worker']],
])('%s waits for the routes of the running nodes, which wait for no gate', async (id, roles) => {
  const cluster = withMachine(roles)
  const runningNodes = ['cp-1', 'cp-2', 'cp-3', 'w-1']
  const stages = [...bootstrap, ...(await listStages(demo, cluster))]

  const { slots } = planRollout(
    cluster,
    withRunningNodes(expandStages(cluster, stages), runningNodes),
    {
      interrupts: new Set(runningNodes.map((name) => `machines/configure/${name}`)),
      impaired: [],
      leaders: [],
      replacesEndpoint: false,
      etcdRoleChanges: [],
    },
  )
  const getNeeds = (step) => slots.find((slot) => slot.id === step).needs

  expect(getNeeds(id).filter((need) => need.startsWith('pod-network/'))).toEqual(
    runningNodes.map((name) => `pod-network/routes/${name}`),
  )
  expect(getNeeds('pod-network/routes/w-1')).toEqual(['machines/reach/w-1'])
})

it.each([
  ['no machine joins', demo, demo],
  ['the new machine is no node', demo, withMachine(['balancer'])],
  ['another plugin connects the pods', withPlugin, withMachine(['worker'], withPlugin)],
  ['the pod network changes', demo, withMachine(['worker'], withVxlan)],
])('there is no such phase if %s', async (_, running, cluster) => {
  expect(await listStages(running, cluster)).toEqual([])
})

describe('a running node', () => {
  const prepareChange = async (running, edits = {}) => {
    const world = fakeWorld(running)
    onTestFinished(world.remove)

    const session = await world.session()
    await runTree(session, world.tree)

    const { fleet, state } = session
    await fleet.machine('w-1').sh(`systemctl start ${networkUnit}`)

    const cluster = { ...withMachine(['worker'], running), ...edits }
    const options = { emit: () => {}, bundleDigest: 'bundle', readOnly: false }
    const { ctx } = await openSession({ cluster, fleet, state }, options)
    return { ctx, node: fleet.machine('w-1') }
  }

  it('gets only the lists of nodes, and not as a manual edit', async () => {
    const loadBalancer = { addressPool: ['10.99.0.200/29'] }
    const { ctx, node } = await prepareChange(
      { ...withVxlan, loadBalancer: undefined },
      { loadBalancer },
    )

    await addRoutesToNewNodes.run(ctx, 'w-1')

    for (const path of [podRoutesPath, '/etc/quorate/vxlan-nodes', networkSettingsPath]) {
      expect(await node.read(path)).toContain(address)
    }
    expect(await node.read(networkSettingsPath)).not.toContain('7946')
    expect(await addRoutesToNewNodes.observe(ctx, 'w-1')).toEqual({ state: 'done' })

    const { edits = [], differences } = await configureMachine.observe(ctx, 'w-1')
    expect(edits).toEqual([])
    expect(differences.find(({ of }) => of === networkSettingsPath).lines.join()).toContain('7946')
  })

  it('accepts the IPv6 address of the new node in its firewall', async () => {
    const withIpv6 = ({ machines }) => ({
      machines: machines.map((machine, i) => ({ ...machine, ipv6Address: `fd00:1::${i + 1}` })),
    })
    const running = { ...withNetwork({ ipv6: {} }), ...withIpv6(demo) }
    const { machines } = withIpv6(withMachine(['worker']))
    const { ctx, node } = await prepareChange(running, { machines })

    await addRoutesToNewNodes.run(ctx, 'w-1')

    expect(await node.read(networkSettingsPath)).toMatch(
      new RegExp(`^MACHINES6=.*,${machines.at(-1).ipv6Address}$`, 'm'),
    )
  })

  it('keeps a manual edit of its routes', async () => {
    const { ctx, node } = await prepareChange(demo)
    await node.write([{ path: podRoutesPath, content: 'edited\n' }])

    await addRoutesToNewNodes.run(ctx, 'w-1')

    expect(await node.read(podRoutesPath)).toBe('edited\n')
    expect(await node.read(networkSettingsPath)).toContain(address)
  })
})

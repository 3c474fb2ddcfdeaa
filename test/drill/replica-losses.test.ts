import { describe, expect, it } from 'vitest'
import { renderDrillWarning } from '../../src/cli/draw/drill-warning.js'
import { defaultCluster } from '../../src/config/init.js'
import { createPredictor } from '../../src/drill/outage-limits.js'
import { listReplicaLosses, planDrill } from '../../src/drill/plan-drill.js'
import * as objects from '../impact/support/objects.js'
import { buildApiState, toCluster } from './kubeconfig/support/api-state.js'

const quick = { profile: 'quick' }
const withSwitch = { hasPowerSwitch: true }
const anyCluster = toCluster(buildApiState('cp-1 cp-2 cp-3 w-1 w-2 w-3'))

/** `probed` and `others` have the nodes of each application, such as `{ web: 'w-1 w-2' }`. */
const place = (cluster, probed, others = {}) => {
  const pods = Object.entries({ ...probed, ...others }).flatMap(([app, names]) =>
    names.split(' ').map((name) => objects.pod(app, name)),
  )
  const applications = Object.entries(probed).map(([url, names]) => ({
    url,
    replicas: names.split(' ').map((machine) => ({ machine, ready: true })),
  }))
  const nodes = cluster.machines.map(({ name }) => objects.node(name))

  return { applications, objects: objects.cluster(pods, { nodes }) }
}

/** Without `hostsState`, the cluster is a lab. */
const plan = (cluster, select, hostsState, placement) =>
  planDrill(cluster, !hostsState, select, createPredictor(cluster, {}), {}, hostsState, placement)

const listAimedSteps = ({ steps }) =>
  steps
    .filter(({ replicaLoss }) => replicaLoss)
    .map(({ spec, replicaLoss }) => `${spec.id} ${replicaLoss.machine} ${replicaLoss.applications}`)

const listIds = ({ steps }) => steps.map(({ spec }) => spec.id)

describe('the quick drill with probes', () => {
  it.each([
    ['a node with a replica', { web: 'w-2 w-3' }, {}, ['worker-power w-2 web']],
    ['no other workload', { web: 'w-1 w-2' }, { db: 'w-1' }, ['worker-power w-2 web']],
    ['a shared node once', { a: 'w-1 w-3', b: 'w-2 w-3' }, {}, ['worker-power w-3 a,b']],
    ['the node of a single replica', { a: 'w-1 w-2', b: 'w-2' }, {}, ['worker-power w-2 b,a']],
    [
      'a node for each',
      { web: 'w-1 w-2', db: 'w-3' },
      {},
      ['worker-power w-3 db', 'worker-power w-1 web'],
    ],
    ['a worker before a control plane', { dns: 'cp-1 w-3' }, {}, ['worker-power w-3 dns']],
    ['a control plane if need be', { dns: 'cp-2 cp-3' }, {}, ['machine-power cp-2 dns']],
  ])('takes %s', (_, probed, others, expected) => {
    const placement = place(anyCluster, probed, others)
    const { steps } = plan(anyCluster, quick, withSwitch, placement)

    expect(listAimedSteps({ steps })).toEqual(expected)
    for (const { replicaLoss, allowedVictims } of steps.filter((step) => step.replicaLoss)) {
      expect(allowedVictims).toEqual([[replicaLoss.machine]])
    }
    expect(new Set(steps.map(({ planned }) => planned.id + planned.role)).size).toBe(steps.length)
  })

  it('drops no fault in a lab, and adds the loss to each round', () => {
    const cluster = defaultCluster()
    const select = { ...quick, repeat: 2 }
    const [first, ...faults] = listIds(plan(cluster, quick))
    const round = [...faults.slice(0, -1), 'worker-power']
    const probed = plan(cluster, select, undefined, place(cluster, { web: 'w-1 w-2' }))

    expect(listIds(probed)).toEqual([first, ...round, ...round, 'quorum-lost'])
    expect(listReplicaLosses(probed)).toEqual([{ machine: 'w-1', applications: ['web'] }])
  })

  it('takes a control plane of a lab with zones', () => {
    const cluster = defaultCluster()

    expect(
      listAimedSteps(plan(cluster, quick, undefined, place(cluster, { dns: 'cp-2 cp-3' }))),
    ).toEqual(['machine-power cp-2 dns'])
  })

  it('adds nothing for an address whose pods are unknown', () => {
    const cluster = defaultCluster()
    const placement = { applications: [{ url: 'https://shop.example/' }], objects: {} }

    expect(plan(cluster, quick, undefined, placement)).toEqual(plan(cluster, quick))
  })

  it.each([
    [defaultCluster(), {}, 'w-1', 'it needs --power-off and --power-on'],
    [defaultCluster(), { ...withSwitch, localMachines: ['w-1'] }, 'w-1', 'itself runs on w-1'],
    [toCluster(buildApiState('cp-1 w-1')), withSwitch, 'cp-1', 'only with --lose-quorum'],
    [
      defaultCluster(),
      { ...withSwitch, failing: [{ id: 'nodes/ready', evidence: 'w-2' }] },
      'w-1',
      'the check nodes/ready fails',
    ],
  ])('spares a host that must not be lost, and says why (%#)', (cluster, state, node, reason) => {
    const result = plan(cluster, quick, state, place(cluster, { web: node }))

    expect(listIds(result)).toEqual(listIds(plan(cluster, quick, state)))
    expect(listAimedSteps(result)).toEqual([])
    expect(result.leftOut.at(-1).because).toContain(reason)
  })
})

it.each([
  [{ only: ['worker-power'] }, ['worker-power w-1 a', 'worker-power w-3 b']],
  [{ ...quick, only: ['control-plane-power'] }, []],
  [{}, ['worker-power w-1 a']],
])('with %j, aims only the faults that are selected', (select, expected) => {
  const placement = place(anyCluster, { a: 'w-1', b: 'w-3', dns: 'cp-1' })

  expect(listAimedSteps(plan(anyCluster, select, withSwitch, placement))).toEqual(expected)
})

describe('the confirmation', () => {
  const preview = plan(anyCluster, quick, withSwitch, place(anyCluster, { web: 'w-2 w-3' }))
  const confirmedLosses = listReplicaLosses(preview)

  it('names the node, and how long it may stay off', () => {
    const text = renderDrillWarning(anyCluster, preview).join('\n')

    expect(text).toContain('To test web, it turns off w-2.')
    expect(text).toMatch(/worker-power +w-2 +2 min/)
    expect(text).not.toMatch(/w-[13]/)
  })

  it('binds the drill, although the replicas have moved', () => {
    const placement = { ...place(anyCluster, { web: 'w-1 w-3' }), confirmedLosses }

    expect(plan(anyCluster, quick, withSwitch, placement)).toEqual(preview)
  })

  it('lets no other worker take the place of one that has left', () => {
    const cluster = toCluster(buildApiState('cp-1 cp-2 cp-3 w-1 w-3'))
    const placement = { ...place(cluster, { web: 'w-1 w-3' }), confirmedLosses }
    const result = plan(cluster, quick, withSwitch, placement)

    expect(listIds(result)).not.toContain('worker-power')
    expect(result.leftOut.at(-1).because).toContain('w-2 is no longer a node')
  })
})

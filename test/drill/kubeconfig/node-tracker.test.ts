import { describe, expect, it } from 'vitest'
import { NodeTracker } from '../../../src/drill/kubeconfig/node-tracker.js'
import { createPredictor } from '../../../src/drill/outage-limits.js'
import { planDrill } from '../../../src/drill/plan-drill.js'
import { restrictStep } from '../../../src/drill/restrict-step.js'
import { buildApiState, toCluster } from './support/api-state.js'

/** `w-1'` is another Node with the name w-1, and `w-1!` is not ready. */
const buildState = (entries: string) => {
  const state = buildApiState(entries.replace(/['!]/g, ''))
  for (const [i, entry] of entries.split(' ').entries()) {
    state.nodes[i].metadata.uid = entry.replace('!', '')
    if (entry.includes('!')) state.nodes[i].status.conditions[0].status = 'False'
  }

  return state
}

const findFailure = (tracker: NodeTracker, entries: string) =>
  tracker.check(buildState(entries)).find(({ verdict }) => verdict !== 'True')?.evidence

describe('after the loss of w-1', () => {
  const gone = (name: string) => `Node ${name} is gone, and no node has replaced it`

  it.each([
    ['it returns', 'cp-1 w-1 w-2', undefined],
    ['it is replaced', 'cp-1 w-9 w-2', undefined],
    ['its name is given to another', "cp-1 w-1' w-2", undefined],
    ['an autoscaler removes another', 'cp-1 w-1', undefined],
    ['an autoscaler adds one', 'cp-1 w-1 w-2 w-3!', undefined],
    ['one of two new nodes is ready', 'cp-1 w-2 w-8! w-9', undefined],
    ['the control plane is replaced', 'cp-9 w-1 w-2', undefined],
    ['it is gone', 'cp-1 w-2', gone('w-1')],
    ['its replacement is not ready', 'cp-1 w-2 w-9!', 'w-9 is not ready'],
    ['it stays down beside a new node', 'cp-1 w-1! w-2 w-9', 'w-1 is not ready'],
    ['another one fails', 'cp-1 w-1 w-2!', 'w-2 is not ready'],
    ['a worker joins in place of the control plane', 'w-1 w-2 w-9', gone('cp-1')],
    ['a control plane is joining', 'cp-1 cp-2! w-1 w-2', 'cp-2 is not ready'],
  ])('the cluster is evaluated if %s', (_, entries, expected) => {
    const tracker = new NodeTracker(buildState('cp-1 w-1 w-2'))
    tracker.markLost(['w-1'])

    expect(findFailure(tracker, entries)).toBe(expected)
  })

  it('the next loss is compared with the new nodes', () => {
    const tracker = new NodeTracker(buildState('cp-1 w-1 w-2 w-3'))
    tracker.markLost(['w-1'])
    expect(tracker.advance(buildState('cp-1 w-2 w-3 w-9'))).toEqual([
      'Node w-1 has left the cluster',
      'Node w-9 has joined the cluster',
    ])

    tracker.markLost(['w-2'])
    expect(findFailure(tracker, 'cp-1 w-3 w-9')).toBe(gone('w-2'))
    expect(findFailure(tracker, 'cp-1 w-2 w-3 w-9!')).toBe('w-9 is not ready')
  })
})

it('misses the last worker', () => {
  expect(findFailure(new NodeTracker(buildState('cp-1 w-1')), 'cp-1')).toContain('w-1 is gone')
})

describe('a planned loss', () => {
  const planned = toCluster(buildApiState('cp-1@a cp-2@b cp-3@c w-1@a w-2@a'))

  const restrict = (id: string, entries: string, permissions = {}) => {
    const predict = createPredictor(planned, {})
    const { steps } = planDrill(planned, false, {}, predict, {}, { hasPowerSwitch: true })
    const step = steps.find(({ spec }) => spec.id === id)
    const current = toCluster(buildApiState(entries))
    const result = restrictStep(step, { planned, current }, permissions)

    return typeof result === 'string' ? result : result.allowedVictims.join(' or ')
  }

  it.each([
    ['worker-power', 'cp-1@a cp-2@b cp-3@c w-1@a w-2@a', 'w-1 or w-2'],
    ['worker-power', 'cp-1@a cp-2@b cp-3@c w-9@a w-2@a', 'w-2'],
    ['worker-power', 'cp-9@a cp-2@b cp-3@c w-1@a w-2@a', 'w-1 or w-2'],
    ['worker-power', 'cp-1@a cp-2@b cp-3@c w-9@a', /^w-1 left the cluster/],
    ['worker-power', 'cp-1@a cp-2@b cp-3@c w-2@a', /the other workers have left the cluster/],
    ['zone-power', 'cp-1@a cp-2@b cp-3@c w-2@a', 'cp-1,w-2'],
    ['zone-power', 'cp-1@a cp-2@b cp-3@c w-9@a w-2@a', /^w-9 joined the zone a/],
    ['control-plane-power', 'cp-9@a cp-2@b cp-3@c w-1@a', /cp-1 .* may still be a member of etcd/],
  ])('%s takes only confirmed nodes of %s', (id, entries, expected) => {
    expect(restrict(id, entries)).toEqual(
      expected instanceof RegExp ? expect.stringMatching(expected) : expected,
    )
  })

  it('takes a control plane after the replacement of another with --lose-quorum', () => {
    expect(restrict('control-plane-power', 'cp-9 cp-2 cp-3', { loseQuorum: true })).toBe(
      'cp-2 or cp-3',
    )
  })
})

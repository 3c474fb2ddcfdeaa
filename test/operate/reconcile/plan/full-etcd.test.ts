import { describe, expect, it } from 'vitest'
import { problem } from '../../../../src/model/problem.js'
import { isNoWorse } from '../../../../src/model/tolerated-failures.js'
import { findToleratedFailures } from '../../../../src/operate/change/tolerated-failures.js'
import { buildQuotaOnlyCluster } from '../../../../src/operate/reconcile/plan/full-etcd.js'
import { validateFullEtcd } from '../../../../src/operate/reconcile/validation/etcd-quota.js'
import { disarmNoSpace } from '../../../../src/steps/etcd-space.js'
import { demo } from '../../../support/demo.js'
import { buildBaseline, failingCheck, listProblemNames } from '../../support/baseline.js'

const gibibyte = 1024 ** 3
const alarm = { ...failingCheck('etcd/no-alarm', 'cp-1'), problem: problem('etcd-alarm') }
const memberDown = failingCheck('etcd/members', 'cp-2')
const raised = { ...demo, etcd: { extraArgs: { 'quota-backend-bytes': `${4.5 * gibibyte}` } } }
const edited = { ...raised, dns: { replicas: 5 } }

const underAlarm = (overrides, intent = {}) =>
  buildBaseline({ kind: 'apply', ...intent }, { checks: [alarm], ...overrides }, demo)

/** Members whose databases have 4 GiB. */
const fakeMembers = (...quotasGiB: number[]) => {
  const alarms = new Set(['NOSPACE', 'CORRUPT'].map((name) => ({ memberId: '1', alarm: name })))
  const etcd = quotasGiB.map((quota, i) => ({
    machine: `cp-${i + 1}`,
    client: {
      status: async () => ({
        dbSizeBytes: 4 * gibibyte,
        dbQuotaBytes: quota * gibibyte,
        alarms: [...alarms],
      }),
      range: async () => ({ kvs: [], more: false }),
      memberList: async () => [],
      alarms: async () => [...alarms],
      alarmDisarm: async (entry) => alarms.delete(entry),
    },
  }))

  return { cluster: demo, etcd, alarms }
}

describe('under the alarm NOSPACE', () => {
  it.each([
    ['the same quota is refused', underAlarm({}), ['etcd-alarm cp-1']],
    ['a slightly larger quota is accepted', underAlarm({ cluster: raised }), []],
    ['a stopped member is repaired', underAlarm({ checks: [alarm, memberDown] }), []],
    ['certificates are renewed', underAlarm({}, { onlyRenews: true }), []],
  ])('%s', async (_, baseline, expected) => {
    const refusals = await validateFullEtcd({
      baseline,
      target: { cluster: baseline.cluster },
      options: { toleratedFailures: findToleratedFailures(baseline) },
      session: async () => ({ ctx: fakeMembers(4) }),
    })

    expect(listProblemNames(refusals)).toEqual(expected)
  })

  it('only a change that ends the alarm waits for the leases that expire meanwhile', () => {
    const isTolerated = (intent): boolean =>
      isNoWorse(
        findToleratedFailures(underAlarm({}, intent)),
        failingCheck('leases/scheduler', 'cp-2', 'kube-scheduler'),
      )

    expect([{ onlyRenews: true }, { kind: 'maintenance' }, {}].map(isTolerated)).toEqual([
      true,
      true,
      false,
    ])
  })

  it('the quota changes before the other edits, also after an interruption', () => {
    for (const files of [[demo], [demo, raised]]) {
      expect(buildQuotaOnlyCluster(underAlarm({ cluster: edited, files }))).toMatchObject(raised)
    }
  })

  it.each([
    ['there is no other edit', { cluster: raised }],
    ['that would revert an unfinished change', { cluster: edited, files: [demo, edited] }],
    ['a member is down', { cluster: edited, checks: [alarm, memberDown] }],
  ])('the quota gets no round of its own if %s', (_, overrides) => {
    expect(buildQuotaOnlyCluster(underAlarm(overrides))).toBeUndefined()
  })

  it('only that alarm is disarmed, and only if every member has room', async () => {
    const halfway = fakeMembers(8, 8, 4)
    await expect(disarmNoSpace.run(halfway, '')).rejects.toMatchObject({
      problem: { machine: 'cp-3' },
    })
    expect(await disarmNoSpace.observe(halfway, '')).toMatchObject({ state: 'todo' })

    const complete = fakeMembers(8, 8, 8)
    await disarmNoSpace.run(complete, '')
    expect([...complete.alarms]).toMatchObject([{ alarm: 'CORRUPT' }])
  })
})

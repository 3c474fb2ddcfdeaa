import { expect, it } from 'vitest'
import type { StepContext } from '../../src/steps/context.js'
import { retireEtcd } from '../../src/steps/etcd.js'
import { buildLeaveWork, type LeavingMachines } from '../../src/steps/leave.js'
import { etcdClusterSpec, etcdMachine, MemberModel } from '../etcd/support/model.js'

/**
 * A cluster that no longer has m4 and m5. No member responds to the first request, as during an
 * election.
 */
const setUpElection = (): { model: MemberModel; ctx: StepContext } => {
  const model = new MemberModel(1, 2, 3, 4, 5)
  const access = model.access(etcdClusterSpec(1, 2, 3))
  for (const { client } of access.etcd) {
    const { memberList } = client
    client.memberList = async () => {
      client.memberList = memberList
      throw new Error('no leader')
    }
  }

  return { model, ctx: access as unknown as StepContext }
}

it('removes all previous members, even if none responds to the first request', async () => {
  const { model, ctx } = setUpElection()

  await retireEtcd.run(ctx, '')

  expect(model.done).toEqual(['remove m4', 'remove m5'])
})

it('never stops a machine with a vote because its member could not be found', async () => {
  const { model, ctx } = setUpElection()
  const work = buildLeaveWork({
    machines: [etcdMachine(4), etcdMachine(5)],
  } as unknown as LeavingMachines)['leave/retire']

  expect(await work?.observe(ctx, 'm4')).toMatchObject({ state: 'todo' })

  await work?.run(ctx, 'm4')
  expect(model.done).toEqual(['remove m4'])
})

it('reports a member that was in no recorded cluster file, and leaves it alone', async () => {
  const model = new MemberModel(1, 2, 3, 4, 5)
  const ctx = {
    ...model.access(etcdClusterSpec(1, 2, 3)),
    knownAddresses: new Set([etcdMachine(4).address]),
  } as unknown as StepContext

  await retireEtcd.run(ctx, '')

  expect(model.done).toEqual(['remove m4'])
  expect(await retireEtcd.observe(ctx, '')).toMatchObject({
    state: 'done',
    edits: [{ of: 'etcd member m5', kept: true }],
  })
})

import { describe, expect, it } from 'vitest'
import type { EtcdClient, EtcdStatus } from '../../src/client/etcd.js'
import { TransportError } from '../../src/client/transport.js'
import type { StepContext } from '../../src/steps/context.js'
import { checkUserEtcd } from '../../src/steps/user-etcd.js'

const healthy = (change: Partial<EtcdStatus> = {}): EtcdStatus => ({
  memberId: 'a',
  clusterId: 'c',
  leaderId: 'a',
  revision: 1,
  raftTerm: 2,
  raftIndex: 3,
  version: '3.6.14',
  dbSizeBytes: 1,
  dbSizeInUseBytes: 1,
  dbQuotaBytes: 1,
  isLearner: false,
  errors: [],
  alarms: [],
  ...change,
})

/**
 * Members with these statuses. An Error is thrown by the request. `quorum`: whether they can agree.
 */
const createContext = (statuses: (EtcdStatus | Error)[], { same = false, quorum = true } = {}) => {
  const members = statuses.map(() => ({
    id: 'a',
    name: 'a',
    peerUrls: [],
    clientUrls: [],
    isLearner: false,
  }))

  const etcd = statuses.map((status, i) => ({
    machine: `10.0.0.${i + 1}:2379`,
    client: {
      status: () => (status instanceof Error ? Promise.reject(status) : Promise.resolve(status)),
      memberList: async ({ linearizable = true } = {}) => {
        if (status instanceof Error) throw status
        if (linearizable && !quorum) throw new Error('etcdserver: request timed out')
        return members
      },
    } as unknown as EtcdClient,
  }))

  return { etcd, usesSameEtcd: same } as unknown as StepContext
}

const observe = async (...statuses: (EtcdStatus | Error)[]) => {
  const stepStatus = await checkUserEtcd.observe(createContext(statuses), '')
  return stepStatus.state === 'blocked' ? stepStatus.problem : stepStatus
}

const down = new TransportError('dial', '10.0.0.2:2379', 'connect ECONNREFUSED', 1)

const frozen = new TransportError('tls', '10.0.0.2:2379', 'no answer within 4000 ms', 4000, {
  timedOut: true,
})

const certificateError = new TransportError(
  'tls',
  '10.0.0.2:2379',
  'self-signed certificate in certificate chain',
  9,
)

describe('a user-managed etcd', () => {
  it('is used if every member is suitable', async () => {
    expect(await observe(healthy(), healthy(), healthy({ version: '3.5.24' }))).toEqual({
      state: 'done',
    })
  })

  it('is rejected before any change', async () => {
    expect(await observe(healthy(), certificateError)).toMatchObject({
      code: 'Q4024',
      data: { endpoint: '10.0.0.2:2379', reason: expect.stringMatching(/self-signed/) },
    })
    expect(await observe(healthy({ version: '3.4.23' }))).toMatchObject({
      code: 'Q4025',
      data: { version: '3.4.23', minimum: '3.5.24' },
    })
    expect(await observe(healthy({ alarms: [{ memberId: 'b', alarm: 'NOSPACE' }] }))).toMatchObject(
      {
        code: 'Q4026',
      },
    )
    expect(await observe(healthy({ leaderId: '0' }))).toMatchObject({
      code: 'Q4027',
      data: { quorum: 1 },
    })
    expect(await observe(healthy(), healthy({ clusterId: 'd' }))).toMatchObject({ code: 'Q4027' })
  })

  it('does not prevent a repair while one member is down and the others have a quorum', async () => {
    for (const connectionError of [down, frozen]) {
      const ctx = createContext([healthy(), connectionError, healthy()], { same: true })
      expect(await checkUserEtcd.observe(ctx, '')).toMatchObject({
        state: 'todo',
        reason: expect.stringContaining('10.0.0.2:2379'),
      })

      await checkUserEtcd.run(ctx, '')
    }
  })

  it('must respond at every endpoint for the first build and after a change of the endpoints', async () => {
    expect(await observe(healthy(), down, healthy())).toMatchObject({
      code: 'Q4024',
      data: { endpoint: '10.0.0.2:2379' },
    })
  })

  it('needs a quorum, and members that accept the certificate', async () => {
    const getBlockingCode = async (statuses: (EtcdStatus | Error)[], quorum = true) => {
      const ctx = createContext(statuses, { same: true, quorum })
      const stepStatus = await checkUserEtcd.observe(ctx, '')
      await expect(checkUserEtcd.run(ctx, '')).rejects.toThrow()
      return stepStatus.state === 'blocked' && stepStatus.problem.code
    }

    expect(await getBlockingCode([healthy(), down, down], false)).toBe('Q4027')
    expect(await getBlockingCode([down, down, down])).toBe('Q4024')
    expect(await getBlockingCode([healthy(), certificateError, healthy()])).toBe('Q4024')
  })
})

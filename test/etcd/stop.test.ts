import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { MemberClient } from '../../src/etcd/access.js'
import { transferEtcdLeadership } from '../../src/etcd/leader.js'
import { prepareToStopAfterApiServer, prepareToStopMember } from '../../src/etcd/stop.js'
import { quorumSize } from '../../src/model/cluster.js'
import { etcdClusterSpec, MemberModel } from './support/model.js'

const getErrorCode = (work: Promise<unknown>): Promise<string | undefined> =>
  work.then(
    () => undefined,
    (error: { problem?: { code: string } }) => error.problem?.code ?? String(error),
  )

describe('before a member is stopped', () => {
  it('the others must have a quorum without it, unless it has already stopped', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.constantFrom(1, 3, 5),
        fc.nat(),
        fc.nat(),
        async (size, mask, machineIndex) => {
          const numbers = Array.from({ length: size }, (_, i) => i + 1)
          const model = new MemberModel(...numbers)
          const machine = `m${(machineIndex % size) + 1}`
          for (const number of numbers) if (mask & (1 << number)) model.stop(`m${number}`)

          const otherVotersUp = model.voters.filter(
            (voter) => voter.up && voter.machine !== machine,
          ).length
          const mayStop = size === 1 || otherVotersUp >= quorumSize(size)
          expect(
            await getErrorCode(
              prepareToStopMember(model.access(etcdClusterSpec(...numbers)), machine),
            ),
          ).toBe(mayStop || !model.at(machine)?.up ? undefined : 'Q4020')

          if (!mayStop || size === 1) return

          expect(model.leaderId).not.toBe(model.at(machine)?.id)

          model.stop(machine)
          expect(model.hasQuorum).toBe(true)
        },
      ),
    )
  })

  it('its leadership is transferred if it is the leader', async () => {
    const model = new MemberModel(1, 2, 3)
    const access = model.access(etcdClusterSpec(1, 2, 3))

    await prepareToStopMember(access, 'm2')
    expect(model.done).toEqual([])

    await prepareToStopMember(access, 'm1')
    expect(model.done).toEqual(['lead m2'])
  })

  it.each([
    [
      'all members are healthy and colocated with their API servers',
      ['control-plane', 'etcd'],
      () => {},
      [],
    ],
    ['other API servers use it too', ['etcd'], () => {}, ['lead m2']],
    ['a member is down', ['control-plane', 'etcd'], (model) => model.stop('m2'), ['lead m3']],
    [
      'a member has an alarm',
      ['control-plane', 'etcd'],
      (model, access) => {
        for (const { client } of access.etcd) {
          const { status } = client
          client.status = async () => ({
            ...(await status()),
            alarms: [{ memberId: model.member('m2').id, alarm: 'CORRUPT' }],
          })
        }
      },
      ['lead m3'],
    ],
  ])(
    'after its API server, the transfer is left to etcd only where that is safe: %s',
    async (_, roles, injectFault, expectedChanges) => {
      const model = new MemberModel(1, 2, 3, 4, 5)
      const cluster = etcdClusterSpec(1, 2, 3, 4, 5)
      const access = model.access({
        ...cluster,
        machines: cluster.machines.map((machine) => ({ ...machine, roles })),
      })

      injectFault(model, access)
      await prepareToStopAfterApiServer(access, 'm1')

      expect(model.done).toEqual(expectedChanges)
    },
  )

  it('the follower with the longest log becomes the leader', async () => {
    const model = new MemberModel(1, 2, 3)
    model.member('m3').raftIndex = 200

    await transferEtcdLeadership(model.access(etcdClusterSpec(1, 2, 3)), model.member('m1'))

    expect(model.done).toEqual(['lead m3'])
  })

  it('a follower with an alarm does not become the leader while another one has none', async () => {
    const model = new MemberModel(1, 2, 3)
    model.member('m2').raftIndex = 200

    const access = model.access(etcdClusterSpec(1, 2, 3))
    for (const { client } of access.etcd) {
      const { status } = client
      client.status = async () => ({
        ...(await status()),
        alarms: [{ memberId: model.member('m2').id, alarm: 'CORRUPT' }],
      })
    }

    await transferEtcdLeadership(access, model.member('m1'))

    expect(model.done).toEqual(['lead m3'])
  })

  it('its leadership is transferred even if it misses the first request', async () => {
    const model = new MemberModel(1, 2, 3)
    const access = model.access(etcdClusterSpec(1, 2, 3))
    const client = access.etcd[0]?.client as MemberClient
    const { status } = client
    client.status = async () => {
      client.status = status
      throw new Error('no response within 2 s')
    }

    await transferEtcdLeadership(access, model.member('m1'))

    expect(model.done).toEqual(['lead m2'])
  })

  it('the next follower is tried if one rejects the leadership, and the leader is not stopped without a transfer', async () => {
    const model = new MemberModel(1, 2, 3)
    const access = model.access(etcdClusterSpec(1, 2, 3))
    const client = access.etcd[0]?.client as { moveLeader: (id: string) => Promise<void> }
    const { moveLeader } = client
    const transferTargets: string[] = []

    client.moveLeader = async (id) => {
      transferTargets.push(id)
      if (id === model.member('m2').id) {
        throw new Error('request timed out, leader transfer took too long')
      }
      return moveLeader(id)
    }

    await transferEtcdLeadership(access, model.member('m1'))
    expect(model.done).toEqual(['lead m3'])
    expect(transferTargets).toHaveLength(2)

    model.leaderId = model.member('m1').id
    client.moveLeader = async () => {
      throw new Error('leader transfer took too long')
    }

    await expect(transferEtcdLeadership(access, model.member('m1'))).rejects.toMatchObject({
      problem: { code: 'Q4028', data: { member: 'm1' } },
    })
  })

  it('members that are no longer in the file count for the quorum', async () => {
    const model = new MemberModel(1, 2, 3)
    const access = model.access(etcdClusterSpec(1))

    await prepareToStopMember(access, 'm1')
    expect(model.done).toEqual(['lead m2'])

    model.stop('m3')
    expect(await getErrorCode(prepareToStopMember(access, 'm1'))).toBe('Q4020')
  })

  it('it waits for a joining member; a learner may stop at any time', async () => {
    const model = new MemberModel(1, 2)
    const access = model.access(etcdClusterSpec(1, 2, 3))
    const learner = model.add('https://10.0.0.3:2380')
    await prepareToStopMember(access, 'm3')

    expect(model.done).toEqual(['add m3'])

    const { clock } = model

    const sleep = (ms: number): Promise<void> => {
      if (!model.done.includes('promote m3')) {
        model.data.set('m3', learner.id)
        model.start('m3')
        model.promote(learner.id)
      }

      return clock.sleep(ms)
    }

    access.clock = { ...clock, sleep }
    await prepareToStopMember(access, 'm1')
    expect(model.done).toEqual(['add m3', 'promote m3', 'lead m2'])
  })

  it('nothing is checked without a member, or before the cluster was in service', async () => {
    const model = new MemberModel(1, 2, 3)
    for (const machine of ['m1', 'm2']) model.stop(machine)

    await prepareToStopMember(model.access(etcdClusterSpec(1, 2, 3)), 'w1')
    await prepareToStopMember(
      { ...model.access(etcdClusterSpec(1, 2, 3)), inService: async () => false },
      'm3',
    )
  })
})

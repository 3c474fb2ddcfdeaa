import { describe, expect, it } from 'vitest'
import { defaultCluster } from '../../src/config/init.js'
import type { EtcdAccess, MemberClient } from '../../src/etcd/access.js'
import { inspectAlarms } from '../../src/etcd/alarms.js'

const mebibyte = 1024 ** 2

/** Three members with these sizes and hashes, and the alarms of etcd. */
const fakeEtcd = (
  alarms: { memberId: string; alarm: string }[],
  sizes = [100, 100, 100],
  hashes = ['a', 'a', 'a'],
) => {
  const members = sizes.map((_, i) => ({
    id: `${i}`,
    name: `m${i}`,
    peerUrls: [],
    clientUrls: [`https://10.0.0.${i}:2379`],
    isLearner: false,
  }))

  const clients = members.map(({ id }, i) => ({
    endpoint: `10.0.0.${i}:2379`,
    status: async () => ({
      memberId: id,
      revision: 7,
      dbSizeBytes: (sizes[i] ?? 0) * mebibyte,
      dbQuotaBytes: 1000 * mebibyte,
    }),
    memberList: async () => members,
    alarms: async () => [...alarms],
    alarmDisarm: async (alarm: object) => void alarms.splice(alarms.indexOf(alarm as never), 1),
    hashKv: async () => ({ hash: hashes[i], hashRevision: 7, compactRevision: 1 }),
    close: () => undefined,
  }))

  const access: EtcdAccess = {
    cluster: defaultCluster(),
    etcd: clients.map((client, i) => ({
      machine: `m${i}`,
      client: client as unknown as MemberClient,
    })),
  }

  return { alarms, access }
}

const noSpace = { memberId: '1', alarm: 'NOSPACE' }
const corrupt = { memberId: '2', alarm: 'CORRUPT' }

describe('an etcd alarm', () => {
  it('is disarmed only with `disarm`', async () => {
    const { alarms, access } = fakeEtcd([noSpace])

    expect(await inspectAlarms(access)).toEqual([{ member: 'm1', alarm: 'NOSPACE', ended: false }])
    expect(alarms).toEqual([noSpace])

    expect(await inspectAlarms(access, { disarm: true })).toMatchObject([{ ended: true }])
    expect(alarms).toEqual([])
  })

  it.each([
    ['a database is nearly full', noSpace, [100, 900, 100], undefined, '900 MiB'],
    ['the data of a member differs', corrupt, undefined, ['a', 'a', 'b'], 'differs'],
  ])('remains while %s', async (_, alarm, sizes, hashes, cause) => {
    const { alarms, access } = fakeEtcd([alarm], sizes, hashes)

    expect(await inspectAlarms(access, { disarm: true })).toMatchObject([
      { ended: false, cause: expect.stringContaining(cause) },
    ])
    expect(alarms).toEqual([alarm])
  })

  it('of a removed member is disarmed', async () => {
    const { alarms, access } = fakeEtcd([{ memberId: 'gone', alarm: 'CORRUPT' }], undefined, [
      'a',
      'a',
      'b',
    ])

    await inspectAlarms(access, { disarm: true })

    expect(alarms).toEqual([])
  })
})

import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { EtcdAccess } from '../../src/etcd/access.js'
import { estimateDataBytes } from '../../src/etcd/data-size.js'
import { describeSpaceRepair, readDatabases } from '../../src/etcd/no-space.js'
import { reclaimSpace } from '../../src/etcd/reclaim.js'
import { problemCodes } from '../../src/model/problem-codes.js'
import { EtcdCluster, etcdBinary } from '../client/support/etcd-cluster.js'
import { demo } from '../support/demo.js'

const binary = etcdBinary()
const value = Buffer.alloc(50_000, 'x')

describe.skipIf(!binary)('three real members with a small quota', () => {
  let cluster: EtcdCluster
  let access: EtcdAccess
  beforeAll(async () => {
    cluster = await EtcdCluster.start(binary ?? '', 3, [
      '--quota-backend-bytes',
      String(4 * 1024 ** 2),
    ])
    access = {
      cluster: demo,
      etcd: cluster.members.map(({ name }, i) => ({ machine: name, client: cluster.client(i) })),
    }
  })

  afterAll(() => cluster?.stop())

  const fill = async (getKey: (i: number) => string): Promise<void> => {
    const write = async (): Promise<void> => {
      for (let i = 0; i < 200; i++) await cluster.client(0).put(getKey(i), value)
    }

    await expect(write()).rejects.toMatchObject({ codeName: 'RESOURCE_EXHAUSTED' })
    await expect
      .poll(async () => (await cluster.client(1).status()).alarms.map((alarm) => alarm.alarm))
      .toContain('NOSPACE')
  }

  /** Estimates are cached for each client, so each test asks another member. */
  const readHint = async (member: number): Promise<string> =>
    describeSpaceRepair(
      demo,
      await readDatabases(access),
      await estimateDataBytes(cluster.client(member)),
    )

  it('accept writes again after one command, if their history filled them', async () => {
    await fill(() => 'one')
    expect(await readHint(0)).toBe('quorate etcd defrag')
    expect((await reclaimSpace(access)).map((result) => result.member).sort()).toEqual([
      'm1',
      'm2',
      'm3',
    ])

    await cluster.client(0).put('one', 'again')
    expect((await cluster.client(0).status()).alarms).toEqual([])
    expect(await reclaimSpace(access)).toEqual([])
  })

  it('are reported as full while their keys need the space', async () => {
    // A defragmented store has room for more.
    await fill((i) => `many/a${i}`)
    await reclaimSpace(access).catch(() => undefined)
    await fill((i) => `many/b${i}`)
    expect(await readHint(1)).toMatch(/^raise quota-backend-bytes/)

    const code = problemCodes['etcd-still-full']
    await expect(reclaimSpace(access)).rejects.toMatchObject({ problem: { code } })

    await cluster.client(0).txn({ compare: [], success: [{ remove: 'many/', prefix: true }] })
    expect(await reclaimSpace(access)).toHaveLength(3)

    for (let i = 0; i < 20; i++) await cluster.client(0).put('one', value)
  })
})

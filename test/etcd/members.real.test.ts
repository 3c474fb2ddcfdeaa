import { afterEach, describe, expect, it, vi } from 'vitest'
import { readDataClusterId } from '../../src/etcd/cluster-id.js'
import { readMemberList } from '../../src/etcd/members.js'
import { initialClusterId } from '../../src/render/etcd.js'
import { initialiseEtcd, promoteEtcd, retireEtcd } from '../../src/steps/etcd.js'
import { etcdBinary } from '../client/support/etcd-cluster.js'
import { HostCluster } from './support/host-cluster.js'
import { Writers } from './support/writer.js'

const binary = etcdBinary()

describe.skipIf(!binary)('real members on three hosts', () => {
  let hosts: HostCluster
  let writer: Writers | undefined
  afterEach(async () => {
    await writer?.stop()
    writer = undefined
    await hosts.stop()
  })

  const joinHost = async (name: string): Promise<void> => {
    await initialiseEtcd.run(hosts.ctx, name)
    await hosts.start(name)
    await promoteEtcd.run(hosts.ctx, name)
  }

  const listMemberNames = async (): Promise<string[]> =>
    ((await readMemberList(hosts.ctx))?.members ?? []).map(
      (member) => `${member.name}${member.isLearner ? '?' : ''}`,
    )

  /** Repeats the request, because a member rejects it until it has applied its own promotion. */
  const readKeys = (name: string): Promise<string[]> =>
    vi.waitFor(async () => {
      const { kvs } = await hosts
        .client(name)
        .range('written/', { prefix: true, keysOnly: true, deadlineMs: 5000 })
      return kvs.map((kv) => kv.key)
    }, 60_000)

  it('a member without its data is replaced during writes, and no acknowledged write is lost', async () => {
    hosts = await HostCluster.make(binary ?? '', 1, 2, 3)
    await hosts.begin()
    writer = new Writers(['m1', 'm2'].map((name) => hosts.client(name)))
    await hosts.end('m3')
    await hosts.wipe('m3')

    expect(await initialiseEtcd.observe(hosts.ctx, 'm3')).toMatchObject({
      state: 'blocked',
      problem: { code: 'Q4015' },
    })
    await expect(initialiseEtcd.run(hosts.ctx, 'm3')).rejects.toMatchObject({
      problem: { code: 'Q4015' },
    })
    expect((await listMemberNames()).sort()).toEqual(['m1', 'm2', 'm3'])

    hosts.dataLost.add('m3')
    expect(await initialiseEtcd.observe(hosts.ctx, 'm3')).toMatchObject({
      state: 'todo',
      reason: expect.stringContaining('lost'),
    })

    // The step polls the joining member for its status until it has the data.
    const statusSpy = vi.spyOn(hosts.client('m3'), 'status')
    await initialiseEtcd.run(hosts.ctx, 'm3')

    const joiningQuota = statusSpy.mock.settledResults.findLast(({ type }) => type === 'fulfilled')
      ?.value.dbQuotaBytes
    // With the default of 2 GiB, the joining member would stop the writes of the whole cluster.
    expect(joiningQuota).toBe((await hosts.client('m1').status()).dbQuotaBytes)

    await hosts.start('m3')
    await promoteEtcd.run(hosts.ctx, 'm3')
    expect((await listMemberNames()).sort()).toEqual(['m1', 'm2', 'm3'])
    // A serving member keeps its data, even with the confirmation.
    expect(await initialiseEtcd.observe(hosts.ctx, 'm3')).toEqual({ state: 'done' })

    await expect.poll(() => writer?.acknowledged.length).toBeGreaterThan(100)

    const acknowledged = await writer.stop()
    const storedKeys = new Set(await readKeys('m3'))
    expect(acknowledged.filter((key) => !storedKeys.has(key))).toEqual([])
  })

  it('a member of a new cluster that had not started when the others began to serve joins them', async () => {
    hosts = await HostCluster.make(binary ?? '', 1, 2, 3)
    for (const name of ['m1', 'm2']) {
      await initialiseEtcd.run(hosts.ctx, name)
      await hosts.start(name)
    }

    await vi.waitFor(() => hosts.client('m1').put('written/1', 'x'), 60_000)
    hosts.served = true
    expect(await initialiseEtcd.observe(hosts.ctx, 'm3')).toEqual({
      state: 'todo',
      reason: 'is joining',
    })

    await joinHost('m3')
    expect(await readKeys('m3')).toEqual(['written/1'])
    expect((await listMemberNames()).sort()).toEqual(['m1', 'm2', 'm3'])
  })

  it('a member with corrupt data is replaced, and the others accept requests again', async () => {
    hosts = await HostCluster.make(binary ?? '', 1, 2, 3)
    await hosts.begin()
    await hosts.client('m1').put('written/1', 'x')
    await hosts.raiseAlarm('m3', 'CORRUPT')

    await expect(hosts.client('m1').put('written/2', 'x')).rejects.toThrow(/corrupt/)
    expect(await initialiseEtcd.observe(hosts.ctx, 'm3')).toEqual({ state: 'done' })

    hosts.dataLost.add('m3')
    expect(await initialiseEtcd.observe(hosts.ctx, 'm3')).toMatchObject({
      state: 'todo',
      reason: expect.stringContaining('joins again'),
    })

    await joinHost('m3')
    await hosts.client('m1').put('written/3', 'x')
    expect(await readKeys('m3')).toEqual(['written/1', 'written/3'])
    expect((await listMemberNames()).sort()).toEqual(['m1', 'm2', 'm3'])
  })

  it('a dead member that is no longer in the file is removed for a new host', async () => {
    hosts = await HostCluster.make(binary ?? '', 1, 2, 3)
    await hosts.begin()
    await hosts.end('m3')
    await hosts.name(1, 2, 4)

    await joinHost('m4')

    expect((await listMemberNames()).sort()).toEqual(['m1', 'm2', 'm4'])
    expect(await retireEtcd.observe(hosts.ctx, '')).toEqual({ state: 'done' })
  })

  it('data of another cluster is rejected and kept; data of this cluster is accepted', async () => {
    hosts = await HostCluster.make(binary ?? '', 1)
    await hosts.begin()

    expect((await hosts.client('m1').status()).clusterId).toBe(initialClusterId(hosts.cluster))
    expect(await readDataClusterId(hosts.ctx.fleet.machine('m1'))).toBe(
      initialClusterId(hosts.cluster),
    )

    await hosts.end('m1')
    hosts.served = false

    const { name } = hosts.cluster
    hosts.cluster = { ...hosts.cluster, name: 'another' }
    expect(await initialiseEtcd.observe(hosts.ctx, 'm1')).toMatchObject({
      state: 'blocked',
      problem: { code: 'Q4029' },
    })

    hosts.cluster = { ...hosts.cluster, name }
    expect(await initialiseEtcd.observe(hosts.ctx, 'm1')).toEqual({ state: 'done' })
  })

  it('a removed member that returns with its old data joins again', async () => {
    hosts = await HostCluster.make(binary ?? '', 1, 2, 3)
    await hosts.begin()
    await hosts.name(1, 2)
    await retireEtcd.run(hosts.ctx, '')
    await hosts.end('m3')
    await hosts.name(1, 2, 3)

    expect(await initialiseEtcd.observe(hosts.ctx, 'm3')).toMatchObject({
      state: 'todo',
      reason: expect.stringContaining('removed'),
    })

    await joinHost('m3')
    expect((await listMemberNames()).sort()).toEqual(['m1', 'm2', 'm3'])
  })
})

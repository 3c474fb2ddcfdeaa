import { afterEach, describe, expect, it, vi } from 'vitest'
import { findMachineMember, readMemberList } from '../../src/etcd/members.js'
import { prepareToStopMember } from '../../src/etcd/stop.js'
import { etcdBinary } from '../client/support/etcd-cluster.js'
import { HostCluster, loopbackHost } from './support/host-cluster.js'
import { Writers } from './support/writer.js'

const binary = etcdBinary()

describe.skipIf(!binary)('the leader of real members', () => {
  let hosts: HostCluster
  let writer: Writers | undefined
  afterEach(async () => {
    await writer?.stop()
    await hosts.stop()
  })

  it('loses no write when it exits, and hands over its leadership before a planned stop', async () => {
    hosts = await HostCluster.make(binary ?? '', 1, 2, 3)
    await hosts.begin()
    writer = new Writers([...hosts.clients.values()])

    const { acknowledged } = writer

    const expectMoreWrites = () =>
      expect
        .poll(() => acknowledged.length, { timeout: 120_000 })
        .toBeGreaterThan(acknowledged.length + 5)

    for (const kind of ['killed', 'stopped', 'handedOver', 'killed', 'handedOver']) {
      await expectMoreWrites()
      const name = await hosts.leader()
      if (kind === 'handedOver') {
        await prepareToStopMember(hosts.ctx, name)
        expect(await hosts.leader()).not.toBe(name)
      }

      await hosts.end(name, kind === 'killed' ? 'SIGKILL' : 'SIGTERM')
      await expectMoreWrites()
      await hosts.start(name)
      await hosts.ready(name)

      // etcd rejects a transfer to a member that was connected only recently.
      await new Promise((resolve) => setTimeout(resolve, 1000))
    }

    await writer.stop()
    const readKeys = () =>
      hosts.client('m1').range('written/', { prefix: true, keysOnly: true, deadlineMs: 60_000 })

    const storedKeys = new Set((await vi.waitFor(readKeys, 120_000)).kvs.map((kv) => kv.key))
    expect(acknowledged.filter((key) => !storedKeys.has(key))).toEqual([])
    expect(
      findMachineMember((await readMemberList(hosts.ctx))?.members ?? [], loopbackHost(1)),
    ).toBeDefined()
  })
})

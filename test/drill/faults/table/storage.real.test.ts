import { afterEach, describe, expect, it } from 'vitest'
import { storageFaults } from '../../../../src/drill/faults/table/storage.js'
import { etcdBinary } from '../../../client/support/etcd-cluster.js'
import { HostCluster } from '../../../etcd/support/host-cluster.js'

const binary = etcdBinary()

describe.skipIf(!binary)('storage faults on a real etcd member', () => {
  let hosts: HostCluster
  afterEach(() => hosts.stop())

  /** Starts three members. Returns the fault and the state of its victim, m3. */
  const setUp = async (id: string) => {
    const spec = storageFaults.find((fault) => fault.id === id)
    if (!spec) throw new Error(`no fault ${id}`)

    hosts = await HostCluster.make(binary ?? '', 1, 2, 3)
    await hosts.begin()
    return { spec, before: await hosts.client('m3').status() }
  }

  it.each(['etcd-wiped', 'etcd-bit-flip'])(
    '%s is reverted by the machine itself: the member is replaced',
    async (id) => {
      const { spec, before } = await setUp(id)
      const run = (action: string) => hosts.runFault(spec, 'm3', action)

      expect(await run('undone')).toMatchObject({ exit: 0 })
      expect(await run('inject')).toMatchObject({ exit: 0 })
      await expect.poll(async () => (await run('effect')).exit, { timeout: 30_000 }).toBe(0)
      expect(await run('undo')).toMatchObject({ exit: 0 })
      await expect.poll(async () => (await run('undone')).exit, { timeout: 30_000 }).toBe(0)

      const after = await hosts.client('m3').status()
      expect(after.memberId).not.toBe(before.memberId)
      expect(after.clusterId).toBe(before.clusterId)

      // Repeating it without a fault does nothing.
      expect(await run('undo')).toMatchObject({ exit: 0 })
      expect((await hosts.client('m3').status()).memberId).toBe(after.memberId)
    },
  )

  it.each(['etcd-wiped', 'etcd-bit-flip'])(
    '%s: the member starts again if the injection stopped halfway',
    async (id) => {
      const { spec, before } = await setUp(id)

      // As if the process did not exit in time, for example because its disk is slow.
      expect(
        await hosts.runFault(spec, 'm3', 'inject', 'wait_for() { sleep 1; return 1; }'),
      ).toMatchObject({ exit: 1 })

      expect(await hosts.runFault(spec, 'm3', 'undo')).toMatchObject({ exit: 0 })
      await expect
        .poll(async () => (await hosts.runFault(spec, 'm3', 'undone')).exit, { timeout: 30_000 })
        .toBe(0)
      expect((await hosts.client('m3').status()).memberId).toBe(before.memberId)
    },
  )
})

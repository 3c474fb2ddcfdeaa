import { createHash } from 'node:crypto'
import { readdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { EtcdError } from '../../src/client/etcd-error.js'
import { TransportError } from '../../src/client/transport.js'
import { EtcdCluster, etcdBinary } from './support/etcd-cluster.js'

const binary = etcdBinary()

const expectEtcdError = async (work: Promise<unknown>): Promise<EtcdError> => {
  const error = await work.catch((thrown: unknown) => thrown)
  expect(error).toBeInstanceOf(EtcdError)
  return error as EtcdError
}

describe.skipIf(!binary)('three real members', () => {
  let cluster: EtcdCluster
  let leader = 0
  beforeAll(async () => {
    cluster = await EtcdCluster.start(binary ?? '', 3)
    const states = await Promise.all(cluster.clients.map((client) => client.status()))
    leader = states.findIndex((state) => state.memberId === state.leaderId)
  })

  afterAll(() => cluster?.stop())

  it('each report their own status', async () => {
    const states = await Promise.all(cluster.clients.map((client) => client.status()))
    expect(new Set(states.map((state) => state.clusterId)).size).toBe(1)
    expect(new Set(states.map((state) => state.memberId)).size).toBe(3)
    expect(new Set(states.map((state) => state.leaderId)).size).toBe(1)

    for (const state of states) {
      expect(state).toMatchObject({ isLearner: false, errors: [], alarms: [] })
      expect(state.memberId).toMatch(/^[0-9a-f]{1,16}$/)
      expect(state.version).toMatch(/^3\.\d+\.\d+$/)
      expect(state.dbSizeBytes).toBeGreaterThan(0)
      expect(state.dbQuotaBytes).toBeGreaterThan(0)
      expect(state.raftTerm).toBeGreaterThan(0)
    }
  })

  it('list the members with the same ids as the status', async () => {
    const members = await cluster.client(0).memberList()
    const local = await cluster.client(1).memberList({ linearizable: false })
    expect(local).toEqual(members)
    expect(members.map((member) => member.name).sort()).toEqual(['m1', 'm2', 'm3'])

    const ids = await Promise.all(
      cluster.clients.map(async (client) => (await client.status()).memberId),
    )
    expect(members.map((member) => member.id).sort()).toEqual(ids.sort())
  })

  it('write, read, delete and compare', async () => {
    const client = cluster.client(0)
    const first = await client.put('a/1', 'one')
    const second = await client.put('a/2', Buffer.from([0, 255, 1]))
    expect(second.revision).toBe(first.revision + 1)

    const range = await cluster.client(1).range('a/', { prefix: true })
    expect(range.kvs.map((kv) => [kv.key, kv.value])).toEqual([
      ['a/1', Buffer.from('one')],
      ['a/2', Buffer.from([0, 255, 1])],
    ])
    expect((await client.range('a/', { prefix: true, countOnly: true })).count).toBe(2)
    expect((await client.range('a/1', { revision: first.revision })).kvs[0]?.modRevision).toBe(
      first.revision,
    )

    const swap = (to: string) =>
      client.txn({
        compare: [{ key: 'a/1', target: 'value', to: 'one' }],
        success: [{ put: 'a/1', value: to }],
        failure: [{ range: 'a/1' }],
      })

    expect(await swap('two')).toMatchObject({ succeeded: true })

    const staleSwap = await swap('three')
    expect(staleSwap.succeeded).toBe(false)
    expect(staleSwap.ranges[0]?.[0]?.value.toString()).toBe('two')

    const deletion = await client.txn({
      compare: [{ key: 'a/', target: 'create', op: '=', to: 0 }],
      success: [{ remove: 'a/', prefix: true }],
    })

    expect(deletion.succeeded).toBe(true)
    expect((await client.range('a/', { prefix: true })).kvs).toEqual([])
  })

  it('have the same hash at the same revision', async () => {
    const { revision } = await cluster.client(0).put('hash', 'x')
    await Promise.all(cluster.clients.map((client) => client.range('hash')))

    const hashes = await Promise.all(cluster.clients.map((client) => client.hashKv(revision)))
    expect(new Set(hashes.map((result) => result.hash)).size).toBe(1)
    expect(hashes[0]?.hashRevision).toBe(revision)
    expect(await expectEtcdError(cluster.client(0).hashKv(revision + 1000))).toMatchObject({
      codeName: 'OUT_OF_RANGE',
      outcome: 'definite',
    })
  })

  it('watch from a revision on, in order, with previous values', async () => {
    const client = cluster.client(0)
    const { revision } = await client.put('w/1', 'a')
    const events: string[] = []

    const watching = (async () => {
      for await (const message of cluster
        .client(1)
        .watch('w/', { prefix: true, startRevision: revision, previous: true })) {
        for (const event of message.events) {
          events.push(
            `${event.type} ${event.kv.key} ${event.kv.value} was ${event.previous?.value ?? '-'} @${event.kv.modRevision - revision}`,
          )
        }

        if (events.length === 3) return
      }
    })()

    await client.put('w/1', 'b')
    await client.txn({ compare: [], success: [{ remove: 'w/1' }] })
    await watching
    expect(events).toEqual(['put w/1 a was - @0', 'put w/1 b was a @1', 'delete w/1  was b @2'])
  })

  it('report a watch whose history was compacted', async () => {
    const client = cluster.client(0)
    const { revision } = await client.put('c', '1')
    await client.put('c', '2')
    await client.put('c', '3')
    await client.compact(revision + 2, { physical: true })

    const messages = []
    for await (const message of client.watch('c', { startRevision: revision })) {
      messages.push(message)
    }
    expect(messages.at(-1)?.compactRevision).toBe(revision + 2)
    expect(await expectEtcdError(client.range('c', { revision }))).toMatchObject({
      codeName: 'OUT_OF_RANGE',
      outcome: 'definite',
    })
  })

  it('save a snapshot with a verified checksum', async () => {
    await cluster.client(0).put('big', Buffer.alloc(900_000, 7))
    const path = join(cluster.directory, 'saved.db')
    const progress: number[] = []
    const result = await cluster
      .client(1)
      .snapshot(path, { onProgress: (done, total) => progress.push(done / total) })
    const content = await readFile(path)

    expect(content.length).toBe(result.bytes)
    expect(createHash('sha256').update(content.subarray(0, -32)).digest('hex')).toBe(result.sha256)
    expect(content.subarray(-32).toString('hex')).toBe(result.sha256)
    expect((await stat(path)).mode & 0o777).toBe(0o600)
    expect(progress.at(-1)).toBe(1)
    expect((await readdir(cluster.directory)).filter((name) => name.includes('partial'))).toEqual(
      [],
    )
  })

  it('add a learner, reject its promotion before it runs, and remove it', async () => {
    const client = cluster.client(leader)
    // etcd rejects membership changes until its peers have been connected for 5 s.
    const deadline = Date.now() + 60_000
    const url = 'https://127.0.0.1:1'

    const add = async (): Promise<Awaited<ReturnType<typeof client.memberAdd>>> => {
      try {
        return await client.memberAdd([url])
      } catch (error) {
        expect(error).toMatchObject({ outcome: 'definite', text: 'unhealthy cluster' })
        if (Date.now() > deadline) throw error
        await new Promise((done) => setTimeout(done, 500))
        return await add()
      }
    }

    const { member, members } = await add()
    expect(member).toMatchObject({ name: '', isLearner: true, peerUrls: [url] })
    expect(members).toHaveLength(4)
    expect(await expectEtcdError(client.memberPromote(member.id))).toMatchObject({
      codeName: 'FAILED_PRECONDITION',
      outcome: 'definite',
    })
    // "Peer URLs already exists" or, within the same second, "member ID already exist", because the
    // id depends on URL and time.
    expect(await expectEtcdError(client.memberAdd([url]))).toMatchObject({
      codeName: 'FAILED_PRECONDITION',
      outcome: 'definite',
    })

    await client.memberRemove(member.id)
    expect(await client.memberList()).toHaveLength(3)
    expect(await expectEtcdError(client.memberRemove(member.id))).toMatchObject({
      codeName: 'NOT_FOUND',
      outcome: 'definite',
    })
  })

  it('move the leadership only if the request goes to the leader', async () => {
    const target = (leader + 1) % 3
    const { memberId } = await cluster.client(target).status()
    expect(await expectEtcdError(cluster.client(target).moveLeader(memberId))).toMatchObject({
      codeName: 'FAILED_PRECONDITION',
      text: 'not leader',
    })

    await cluster.client(leader).moveLeader(memberId)
    expect((await cluster.client(target).status()).leaderId).toBe(memberId)

    leader = target
  })

  it('defragment', async () => {
    await cluster.client(2).defragment()
    const { dbSizeBytes, dbSizeInUseBytes } = await cluster.client(2).status()
    expect(dbSizeInUseBytes).toBeLessThanOrEqual(dbSizeBytes)
  })

  it('return their own view without quorum; the outcome of a write is then unknown', async () => {
    const survivor = cluster.client(0)
    await cluster.kill(1)
    await cluster.kill(2)
    await expect.poll(async () => (await survivor.status()).leaderId).toBe('0')
    expect((await survivor.status()).errors).toContain('etcdserver: no leader')
    expect(await survivor.memberList({ linearizable: false })).toHaveLength(3)
    expect((await survivor.range('big', { serializable: true })).kvs).toHaveLength(1)

    const writeError = await survivor
      .put('x', '1', { deadlineMs: 500 })
      .catch((error: unknown) => error)
    expect(writeError).toBeInstanceOf(TransportError)
    expect(writeError).toMatchObject({ phase: 'first-byte', outcome: 'unknown' })

    const dialError = await cluster
      .client(1)
      .status()
      .catch((error: unknown) => error)

    expect(dialError).toMatchObject({ phase: 'dial', outcome: 'definite' })
  })
})

describe.skipIf(!binary)('one real member with a small quota', () => {
  let cluster: EtcdCluster
  beforeAll(async () => {
    cluster = await EtcdCluster.start(binary ?? '', 1, [
      '--quota-backend-bytes',
      String(2 * 1024 * 1024),
    ])
  })

  afterAll(() => cluster?.stop())

  it('raises NOSPACE, reports it in its status, and recovers after compact, defragment and disarm', async () => {
    const client = cluster.client(0)

    const fill = async (): Promise<EtcdError> => {
      for (let i = 0; i < 50; i++) {
        const error = await client
          .put('fill', Buffer.alloc(200_000, i))
          .catch((thrown: unknown) => thrown)
        if (error instanceof EtcdError) return error
      }

      throw new Error('the quota was never reached')
    }

    expect(await fill()).toMatchObject({ codeName: 'RESOURCE_EXHAUSTED', outcome: 'definite' })
    await expect
      .poll(async () => (await client.status()).alarms.map((entry) => entry.alarm))
      .toEqual(['NOSPACE'])

    const status = await client.status()
    expect(status.alarms).toEqual(await client.alarms())

    await client.compact(status.revision, { physical: true })
    await client.defragment()
    for (const alarm of status.alarms) await client.alarmDisarm(alarm)
    expect((await client.status()).alarms).toEqual([])

    await client.put('fill', 'again')
  })
})

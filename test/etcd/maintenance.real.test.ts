import { mkdir, mkdtemp, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { defragment, isFragmented } from '../../src/etcd/defragment.js'
import { areComparable, compareStores } from '../../src/etcd/hashes.js'
import { saveAndDescribeSnapshot } from '../../src/etcd/snapshot.js'
import type { Fleet } from '../../src/machine/fleet.js'
import { runProcess } from '../../src/machine/process.js'
import { problemCodes } from '../../src/model/problem-codes.js'
import { guestFile } from '../../src/package.js'
import { defragmentSettings } from '../../src/render/defragment.js'
import { etcdClientUrl } from '../../src/render/etcd.js'
import { etcdBinary } from '../client/support/etcd-cluster.js'
import { HostCluster } from './support/host-cluster.js'

const saveSnapshot = async (access, path) =>
  (await saveAndDescribeSnapshot(access, path, {}, async () => undefined)).saved

const binary = etcdBinary()
const mebibyte = 1024 ** 2

describe.skipIf(!binary)('maintenance of three real members', () => {
  let hosts: HostCluster
  let directory = ''
  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'quorate-maintenance-'))
    hosts = await HostCluster.make(binary ?? '', 1, 2, 3)
    await hosts.begin()
  })

  afterAll(async () => {
    await hosts.stop()
    await rm(directory, { recursive: true, force: true })
  })

  it('saves a snapshot of a follower that etcdutl can restore', async () => {
    const { revision } = await hosts.client('m1').put('kept', 'x')
    const path = join(directory, 'store.db')

    const snapshot = await saveSnapshot(hosts.ctx, path)

    expect(snapshot.machine).not.toBe(await hosts.leader())
    expect(snapshot.revision).toBeGreaterThanOrEqual(revision)
    expect((await stat(path)).mode & 0o777).toBe(0o600)

    const restoreResult = await runProcess([
      join(hosts.binDir, 'etcdutl'),
      'snapshot',
      'restore',
      path,
      '--data-dir',
      join(directory, 'restored'),
    ])

    expect(restoreResult.exit).toBe(0)
  })

  it('compares the stores of all members at the same revision', async () => {
    const hashes = await compareStores(hosts.ctx.etcd, { withinMs: 10_000, deadlineMs: 5000 })
    expect(hashes.map((hash) => hash.machine)).toEqual(['m1', 'm2', 'm3'])
    expect(areComparable(hashes)).toBe(true)
    expect(new Set(hashes.map((hash) => hash.hash)).size).toBe(1)
  })

  /** Writes and deletes so much that every member is fragmented. */
  const fragment = async (): Promise<void> => {
    const client = hosts.client('m1')
    const value = 'x'.repeat(mebibyte)
    for (let i = 0; i < 120; i++) await client.put(`ballast/${i % 10}`, value)

    const { revision } = await client.put('last', 'x')
    await client.compact(revision, { physical: true })

    // A member counts the pages that a compaction has freed only after the next write.
    await client.put('last', 'y')
    for (const { client: member } of hosts.ctx.etcd) {
      await expect
        .poll(async () => isFragmented(await member.status()), { timeout: 60_000 })
        .toBe(true)
    }
  }

  it('defragments the members in sequence, the leader last, and only if they are fragmented', async () => {
    expect(await defragment(hosts.ctx)).toEqual([])

    await fragment()
    const leader = await hosts.leader()
    const results = await defragment(hosts.ctx)

    expect(results.map((result) => result.member).sort()).toEqual(['m1', 'm2', 'm3'])
    expect(results.at(-1)?.member).toBe(leader)
    expect(await hosts.leader()).not.toBe(leader)
    for (const { fromBytes, toBytes } of results) expect(toBytes).toBeLessThan(fromBytes / 2)
  })

  it('defragments them without an operator, with the script on their machines', async () => {
    const pki = join(directory, 'pki')
    const { ca = '', cert = '', key = '' } = await hosts.authority.identity('control-plane')
    await mkdir(join(pki, 'etcd'), { recursive: true })

    const files = {
      'etcd/ca.crt': ca,
      'etcd/healthcheck-client.crt': cert,
      'etcd/healthcheck-client.key': key,
    }

    for (const [name, text] of Object.entries(files)) await writeFile(join(pki, name), text)

    const path = join(directory, 'defragment')
    await writeFile(path, guestFile('services/defragment.sh').replace('/etc/kubernetes/pki', pki), {
      mode: 0o755,
    })

    const { machines } = hosts.cluster

    /** Runs the scripts concurrently, so the members are protected only by the lock. */
    const runOnAllMachines = async (): Promise<string[]> => {
      const runs = machines.map((machine) => {
        const settings = Object.entries({
          ...defragmentSettings(machine, machines),
          DATA: directory,
        }).map((pair) => pair.join('='))

        return runProcess(['env', `PATH=${hosts.binDir}:${process.env.PATH}`, ...settings, path], {
          timeoutMs: 100_000,
        })
      })

      return (await Promise.all(runs)).map((result) => result.stdout)
    }

    expect((await runOnAllMachines()).join('')).toBe('')

    await fragment()
    const outputs = await runOnAllMachines()

    for (const [i, machine] of machines.entries()) {
      expect(outputs[i]).toContain(`Finished defragmenting etcd member[${etcdClientUrl(machine)}]`)
    }
  })

  it('does not fill a disk, because a member without room for its log stops', async () => {
    const fleet = {
      machine: () => ({ sh: async () => ({ stdout: 'space /var/lib/etcd 125829120 /dev/a /\n' }) }),
    } as unknown as Fleet
    const code = problemCodes['machine-disk-too-small']

    await expect(defragment({ ...hosts.ctx, fleet }, { always: true })).rejects.toMatchObject({
      problem: { code },
    })
  })

  it('saves a snapshot without a quorum, and refuses to defragment', async () => {
    await hosts.end('m1')
    await expect(defragment(hosts.ctx, { always: true })).rejects.toMatchObject({
      problem: { code: 'Q4020' },
    })

    await hosts.end('m2')
    expect((await saveSnapshot(hosts.ctx, join(directory, 'last.db'))).machine).toBe('m3')
    await expect(defragment(hosts.ctx, { always: true })).rejects.toMatchObject({
      problem: { code: 'Q4021' },
    })
  })
})

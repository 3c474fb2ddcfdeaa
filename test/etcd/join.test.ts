import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { parse } from 'yaml'
import { getTiming } from '../../src/config/timing.js'
import { parseWalClusterId } from '../../src/etcd/cluster-id.js'
import { buildJoinParameters } from '../../src/etcd/join.js'
import { guestScript } from '../../src/machine/guest-script.js'
import { runProcess } from '../../src/machine/process.js'
import { renderEtcdConfig } from '../../src/render/etcd.js'
import { etcdClusterSpec, etcdMachine } from './support/model.js'

describe('a joining member', () => {
  const cluster = etcdClusterSpec(1, 2, 3)
  const joinConfig = parse(
    buildJoinParameters(cluster, etcdMachine(3), getTiming(cluster)).join_config ?? '',
  ) as Record<string, unknown>
  const finalConfig = parse(
    renderEtcdConfig(cluster, etcdMachine(3), getTiming(cluster)),
  ) as Record<string, unknown>

  it('has its final settings: with a smaller quota, it would stop the writes of the whole cluster', () => {
    const differingKeys = Object.keys(finalConfig).filter(
      (key) => JSON.stringify(joinConfig[key]) !== JSON.stringify(finalConfig[key]),
    )

    expect(differingKeys.sort()).toEqual(['data-dir', 'listen-client-urls', 'listen-metrics-urls'])
    expect(joinConfig['quota-backend-bytes']).toBe(4 * 1024 ** 3)
  })

  it('does not listen on loopback, where the API server would use it', () => {
    expect(joinConfig['listen-client-urls']).toBe('https://10.0.0.3:2379')
  })

  it('restarts when it has received a snapshot, because it may have missed the reply to its first request', async () => {
    const dataDir = mkdtempSync(join(tmpdir(), 'quorate-join-'))
    const binDir = join(dataDir, 'bin')
    mkdirSync(binDir)

    const beginJoin = async (snapshot: string): Promise<string> => {
      const snapshots = join(dataDir, '.join/member/snap')
      writeFileSync(
        join(binDir, 'systemd-run'),
        `#!/bin/sh\nmkdir -p ${snapshots}; : >${snapshots}/${snapshot}`,
        { mode: 0o755 },
      )

      const functions = guestScript('etcd/join.sh', { data_dir: dataDir, join_config: 'x' })
      const script = `PATH=${binDir}:$PATH; sleep() { :; }; systemctl() { echo "$1"; }\n${functions}\nbegin_join a=b`
      return (await runProcess(['sh'], { stdin: script })).stdout
    }

    expect(await beginJoin('2-85.snap')).toContain('restart')
    expect(await beginJoin('db')).not.toContain('restart')

    rmSync(dataDir, { recursive: true })
  })

  it('keeps the data of each previous member in a directory of its own, if the disk has room for it', async () => {
    const dataDir = mkdtempSync(join(tmpdir(), 'quorate-join-'))

    const call = async (command: string) =>
      (
        await runProcess(['sh'], {
          stdin: `${guestScript('etcd/join.sh', { data_dir: dataDir, join_config: 'x' })}\n${command}`,
        })
      ).stdout.trim()

    const keptDirectories = []
    for (const content of ['first', 'second']) {
      mkdirSync(join(dataDir, 'member/wal'), { recursive: true })
      writeFileSync(join(dataDir, 'member/wal/0.wal'), content)
      expect(await call('df() { echo 5M; }; lack_of_room')).toBe('5 129')
      keptDirectories.push(await call('keep_former_data'))
    }

    expect(
      keptDirectories.map((directory) => readFileSync(join(directory, 'member/wal/0.wal'), 'utf8')),
    ).toEqual(['first', 'second'])
    expect(await call('df() { echo 5M; }; lack_of_room; keep_former_data')).toBe('')

    rmSync(dataDir, { recursive: true })
  })

  it('keeps its copy if kubelet has started etcd without data meanwhile, which creates an empty store', async () => {
    const dataDir = mkdtempSync(join(tmpdir(), 'quorate-join-'))
    for (const directory of ['member/snap', '.join/member/wal']) {
      mkdirSync(join(dataDir, directory), { recursive: true })
    }
    writeFileSync(join(dataDir, 'member/snap/db'), '')

    const script = `systemctl() { :; }\n${guestScript('etcd/join.sh', { data_dir: dataDir, join_config: 'x' })}\njoin_state; end_join; join_state`
    expect((await runProcess(['sh'], { stdin: script })).stdout).toBe('begun\njoined\n')
    expect(existsSync(join(dataDir, 'member/wal'))).toBe(true)

    rmSync(dataDir, { recursive: true })
  })
})

/** A frame of etcd's write-ahead log: length and padding in eight bytes, then the record. */
const frame = (record: readonly number[]): Buffer => {
  const padding = (8 - (record.length % 8)) % 8
  const head = Buffer.alloc(8)
  head.writeUInt32LE(record.length)
  if (padding) head[7] = 0x80 | padding

  return Buffer.concat([head, Buffer.from(record), Buffer.alloc(padding)])
}

describe('the cluster ID of a data directory', () => {
  // Member 1, cluster 0x1234 as protobuf varints: seven bits per byte.
  const metadata = [0x08, 0x01, 0x10, 0xb4, 0x24]
  const checksum = frame([0x08, 0x04, 0x10, 0x00])

  it('is read from the record after the checksum', () => {
    expect(
      parseWalClusterId(
        Buffer.concat([
          checksum,
          frame([0x08, 0x01, 0x10, 0x07, 0x1a, metadata.length, ...metadata]),
        ]),
      ),
    ).toBe('1234')
  })

  it('is unknown if the log is empty, incomplete or something else', () => {
    for (const log of [
      Buffer.alloc(0),
      Buffer.alloc(64),
      checksum,
      checksum.subarray(0, 10),
      Buffer.from('not a log at all, but some text'),
    ]) {
      expect(parseWalClusterId(log)).toBeUndefined()
    }
  })
})

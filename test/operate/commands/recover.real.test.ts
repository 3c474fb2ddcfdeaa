import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, describe, expect, it, onTestFinished } from 'vitest'
import { until } from '../../../src/base/until.js'
import { isUsableCopy, parseDataCopy } from '../../../src/etcd/data-copies.js'
import { runProcess } from '../../../src/machine/process.js'
import { buildRecoverScript } from '../../../src/operate/commands/recover.js'
import { EtcdCluster, etcdBinary } from '../../client/support/etcd-cluster.js'

const binary = etcdBinary()
const names = ['a', 'b', 'c']
/** Each member has its own address, with the default ports of etcd. */
const host = (name: string): string => `127.91.4.${names.indexOf(name) + 1}`
const peerUrl = (name: string): string => `http://${host(name)}:2380`
const clientUrl = (name: string): string => `http://${host(name)}:2379`

describe.skipIf(!binary)('data of the last member of three', () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-recover-'))
  const members: ChildProcess[] = []

  const killMembers = (): Promise<unknown> => {
    const running = members.splice(0)
    const exits = running.map((member) => once(member, 'exit'))
    for (const member of running) member.kill('SIGKILL')
    return Promise.all(exits)
  }

  afterAll(async () => {
    await killMembers()
    rmSync(directory, { recursive: true, force: true })
  })

  it('contains every acknowledged write, even if this member was not informed of the acknowledgement', async () => {
    for (const name of names) {
      const flags = {
        name,
        'data-dir': join(directory, name),
        'initial-cluster': names.map((peerName) => `${peerName}=${peerUrl(peerName)}`).join(','),
        'initial-advertise-peer-urls': peerUrl(name),
        'listen-peer-urls': peerUrl(name),
        'advertise-client-urls': clientUrl(name),
        'listen-client-urls': clientUrl(name),
        // A leader informs its followers of an acknowledgement with the next heartbeat. The
        // interval is so long that this does not happen here.
        'heartbeat-interval': '1000',
        'election-timeout': '5000',
      }

      const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`)
      members.push(spawn(binary ?? '', args, { stdio: 'ignore' }))
    }

    const isReady = async (): Promise<true | undefined> =>
      (await fetch(`${clientUrl('a')}/readyz`)).ok ? true : undefined

    await until({ everyMs: 200, withinMs: 60_000, isTransient: () => true }, isReady, () => {
      throw new Error('the members do not serve')
    })

    let acknowledgedRevision = 0
    for (let i = 0; i < 5; i++) {
      const key = Buffer.from(`/registry/${i}`).toString('base64')
      const response = await fetch(`${clientUrl('a')}/v3/kv/put`, {
        method: 'POST',
        body: JSON.stringify({ key, value: key }),
      })

      acknowledgedRevision = Number(
        ((await response.json()) as { header: { revision: string } }).header.revision,
      )
    }

    await killMembers()

    const setPath = `PATH=${dirname(binary ?? '')}:$PATH\n`
    for (const name of names) {
      const script = setPath + buildRecoverScript('examine', join(directory, name), 23794)
      const { stdout, stderr } = await runProcess(['sh'], { stdin: script })
      const copy = parseDataCopy(name, stdout)
      expect(copy && isUsableCopy(copy) ? copy.revision : copy, stderr).toBe(acknowledgedRevision)
      expect(existsSync(join(directory, name, '.recovery'))).toBe(false)
    }

    // A full disk is a typical reason for the loss of the quorum. It does not mean that the data is
    // damaged.
    const fullDiskScript = `df() { printf 'Avail\\n1M\\n'; }\nexamine`
    const { stdout } = await runProcess(['sh'], {
      stdin: setPath + buildRecoverScript(fullDiskScript, join(directory, 'a'), 23794),
    })

    expect(parseDataCopy('a', stdout)).toMatchObject({
      unexamined: true,
      reason: expect.stringContaining('only 1 MiB are free'),
    })

    // Starts a new cluster. Only the functions that need a real machine are stubbed.
    const buildRestartScript = (stubs = ''): string =>
      setPath +
      buildRecoverScript(
        `stop_control_plane() { :; }\nstart_control_plane() { :; }\n${stubs}\nbegin_again`,
        join(directory, 'a'),
        23794,
      )

    const interruptedRun = await runProcess(['sh'], {
      stdin: buildRestartScript('set_aside() { mv "$data_dir/member" "$data_dir/aside"; exit 9; }'),
      allowFailure: true,
    })

    expect(interruptedRun.exit, interruptedRun.stderr).toBe(9)

    const { stdout: outputAfter } = await runProcess(['sh'], {
      stdin: setPath + buildRecoverScript('examine', join(directory, 'a'), 23794),
    })
    expect(parseDataCopy('a', outputAfter)).toMatchObject({
      objects: 5,
      revision: expect.any(Number),
    })

    await runProcess(['sh'], { stdin: buildRestartScript() })
    const listenFlags = [
      `--listen-client-urls=${clientUrl('a')}`,
      `--advertise-client-urls=${clientUrl('a')}`,
      `--listen-peer-urls=${peerUrl('a')}`,
    ]

    members.push(
      spawn(binary ?? '', [`--data-dir=${join(directory, 'a')}`, ...listenFlags], {
        stdio: 'ignore',
      }),
    )
    await until({ everyMs: 200, withinMs: 60_000, isTransient: () => true }, isReady, () => {
      throw new Error('the new cluster does not serve')
    })

    const query = async (endpoint: string, body: object): Promise<string> =>
      (
        await fetch(`${clientUrl('a')}/v3/${endpoint}`, {
          method: 'POST',
          body: JSON.stringify(body),
        })
      ).text()

    const registryRange = {
      key: Buffer.from('/registry/').toString('base64'),
      range_end: Buffer.from('/registry0').toString('base64'),
    }
    const { header, count } = JSON.parse(await query('kv/range', registryRange)) as {
      header: { revision: string }
      count: string
    }

    // Another member may have had much newer data.
    expect(Number(header.revision)).toBeGreaterThan(Date.now() * 1000)
    expect(count).toBe('5')

    const record = await query('kv/range', {
      key: Buffer.from('quorate/recovery').toString('base64'),
    })
    expect(record).toContain(
      `"value":"${Buffer.from(String(acknowledgedRevision)).toString('base64')}"`,
    )
    // Clients may have seen revisions that this member did not have. They must notice, and not wait
    // for the revision to return.
    expect(
      await query('kv/range', {
        ...registryRange,
        revision: String(acknowledgedRevision + 100_000),
      }),
    ).toContain('compacted')

    const putResponse = JSON.parse(
      await query('kv/put', { key: registryRange.key, value: '' }),
    ) as {
      header: { revision: string }
    }
    expect(Number(putResponse.header.revision)).toBe(Number(header.revision) + 1)
  })
})

it.skipIf(!binary)(
  'a member whose cluster had reached its quota accepts writes after the recovery',
  async () => {
    const cluster = await EtcdCluster.start(binary ?? '', 1, [
      '--quota-backend-bytes',
      String(4 * 1024 ** 2),
    ])

    try {
      const fill = async (): Promise<void> => {
        for (let i = 0; i < 200; i++) {
          await cluster.client(0).put('/registry/a', Buffer.alloc(50_000, 'x'))
        }
      }

      await expect(fill()).rejects.toMatchObject({ codeName: 'RESOURCE_EXHAUSTED' })

      await cluster.kill(0)
      const commands = 'stop_control_plane() { :; }\nstart_control_plane() { :; }\nbegin_again'
      const script = buildRecoverScript(commands, join(cluster.directory, 'm1'), 23794)
      await runProcess(['sh'], { stdin: `PATH=${dirname(binary ?? '')}:$PATH\n${script}` })
      cluster.restart(0)

      const write = async (): Promise<unknown> => cluster.client(0).put('/registry/a', 'again')
      await until(
        { everyMs: 200, withinMs: 30_000, isTransient: () => true },
        write,
        (lastError) => {
          throw lastError
        },
      )
    } finally {
      await cluster.stop()
    }
  },
)

describe.skipIf(!binary)('a member that has crashed', { timeout: 180_000 }, () => {
  const startMembers = async () => {
    const cluster = await EtcdCluster.start(binary ?? '', 3)
    onTestFinished(() => cluster.stop())

    const dataDir = join(cluster.directory, 'm1')
    const write = (key: string, value: string | Buffer = key): Promise<unknown> =>
      until(
        { everyMs: 200, withinMs: 30_000, isTransient: () => true },
        () => cluster.client(0).put(`/registry/${key}`, value),
        (lastError) => {
          throw lastError
        },
      )

    const run = async (commands: string): Promise<string> => {
      const stubs = 'stop_control_plane() { :; }\nstart_control_plane() { :; }'
      const script = buildRecoverScript(`${stubs}\n${commands}`, dataDir, 23794)
      const stdin = `PATH=${dirname(binary ?? '')}:$PATH\n${script}`
      return (await runProcess(['sh'], { stdin, timeoutMs: 120_000 })).stdout
    }

    return {
      cluster,
      wal: join(dataDir, 'member/wal'),
      database: join(dataDir, 'member/snap/db'),
      write,
      run,
      examine: async () => parseDataCopy('m1', await run('examine')),
      crash: () => Promise.all([0, 1, 2].map((index) => cluster.kill(index))),
    }
  }

  it('is recovered with all its data if its database is ahead of its log', async () => {
    const { cluster, wal, write, run, examine, crash } = await startMembers()
    await write('in-log')
    cpSync(wal, `${wal}.earlier`, { recursive: true })

    for (const key of ['a', 'b', 'c']) await write(key)
    // It writes the database to disk.
    await cluster.client(0).defragment()
    await crash()
    cpSync(`${wal}.earlier`, wal, { recursive: true })

    expect(await examine()).toMatchObject({ objects: 4 })

    await run('begin_again')
    cluster.restart(0)
    await write('alone')
    await cluster.kill(0)
    expect(await examine()).toMatchObject({ objects: 5 })
  })

  it('keeps the writes before a torn record, also if it has not noted their commit', async () => {
    const { wal, database, write, examine, crash } = await startMembers()
    await write('first')
    cpSync(database, `${database}.earlier`)
    await write('acknowledged', 'acknowledged value')
    await write('torn', Buffer.alloc(4096, 'x'))
    await crash()
    cpSync(`${database}.earlier`, database)

    // The log ends with the acknowledged entry, and then the start of the next one.
    const path = join(wal, readdirSync(wal).find((name) => name.endsWith('.wal')) ?? '')
    const log = readFileSync(path)
    const findFrame = (text: string): [start: number, end: number] => {
      const target = log.indexOf(text)
      for (let start = 0; ; ) {
        const end = start + 8 + Math.ceil(log.readUInt32LE(start) / 8) * 8
        if (end > target) return [start, end]
        start = end
      }
    }

    const [, end] = findFrame('acknowledged value')
    const [tornStart] = findFrame('xxxxxxxx')
    const tornPart = Buffer.from(log.subarray(tornStart, tornStart + 1024))
    tornPart.copy(log.fill(0, end), end)
    writeFileSync(path, log)

    expect(await examine()).toMatchObject({ objects: 2 })
  })

  it('is damaged if its database is', async () => {
    const { database, write, examine, crash } = await startMembers()
    await write('first')
    await crash()
    writeFileSync(database, readFileSync(database).fill(0xff))

    expect(await examine()).toEqual({ machine: 'm1', reason: expect.any(String) })
  })
})

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { until } from '../../src/base/until.js'
import { isUsableCopy, parseDataCopy } from '../../src/etcd/data-copies.js'
import { runProcess } from '../../src/machine/process.js'
import { buildRecoverScript } from '../../src/operate/commands/recover.js'
import { EtcdCluster, etcdBinary } from '../client/support/etcd-cluster.js'

const binary = etcdBinary()
const names = ['a', 'b', 'c']
/** Each member has its own address, with the default ports of etcd. */
const host = (name: string): string => `127.91.4.${names.indexOf(name) + 1}`
const peer = (name: string): string => `http://${host(name)}:2380`
const client = (name: string): string => `http://${host(name)}:2379`

describe.skipIf(!binary)('data of the last member of three', () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-recover-'))
  const members: ChildProcess[] = []

  const kill = (): Promise<unknown> => {
    const running = members.splice(0)
    const ended = running.map((one) => once(one, 'exit'))
    for (const one of running) one.kill('SIGKILL')
    return Promise.all(ended)
  }

  afterAll(async () => {
    await kill()
    rmSync(directory, { recursive: true, force: true })
  })

  it('contains every acknowledged write, even if this member was not informed of the acknowledgement', async () => {
    for (const name of names) {
      const flags = {
        name,
        'data-dir': join(directory, name),
        'initial-cluster': names.map((one) => `${one}=${peer(one)}`).join(','),
        'initial-advertise-peer-urls': peer(name),
        'listen-peer-urls': peer(name),
        'advertise-client-urls': client(name),
        'listen-client-urls': client(name),
        // A leader informs its followers of an acknowledgement with the next heartbeat. The
        // interval is so long that this does not happen here.
        'heartbeat-interval': '1000',
        'election-timeout': '5000',
      }

      const words = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`)
      members.push(spawn(binary ?? '', words, { stdio: 'ignore' }))
    }

    const isReady = async (): Promise<true | undefined> =>
      (await fetch(`${client('a')}/readyz`)).ok ? true : undefined

    await until({ everyMs: 200, withinMs: 60_000, isTransient: () => true }, isReady, () => {
      throw new Error('the members do not serve')
    })

    let acknowledged = 0
    for (let n = 0; n < 5; n++) {
      const key = Buffer.from(`/registry/${n}`).toString('base64')
      const response = await fetch(`${client('a')}/v3/kv/put`, {
        method: 'POST',
        body: JSON.stringify({ key, value: key }),
      })

      acknowledged = Number(
        ((await response.json()) as { header: { revision: string } }).header.revision,
      )
    }

    await kill()
    const path = `PATH=${dirname(binary ?? '')}:$PATH\n`
    for (const name of names) {
      const script = path + buildRecoverScript('examine', join(directory, name), 23794)
      const { stdout, stderr } = await runProcess(['sh'], { stdin: script })
      const copy = parseDataCopy(name, stdout)
      expect(copy && isUsableCopy(copy) ? copy.revision : copy, stderr).toBe(acknowledged)
      expect(existsSync(join(directory, name, '.recovery'))).toBe(false)
    }

    // A full disk is a typical reason for the loss of the quorum. It does not mean that the data is
    // damaged.
    const full = `df() { printf 'Avail\\n1M\\n'; }\nexamine`
    const { stdout } = await runProcess(['sh'], {
      stdin: path + buildRecoverScript(full, join(directory, 'a'), 23794),
    })

    expect(parseDataCopy('a', stdout)).toMatchObject({
      unexamined: true,
      reason: expect.stringContaining('only 1 MiB are free'),
    })

    // Begins a new cluster. Only functions of a real machine are replaced.
    const begin = (more = ''): string =>
      path +
      buildRecoverScript(
        `stop_control_plane() { :; }\nstart_control_plane() { :; }\n${more}\nbegin_again`,
        join(directory, 'a'),
        23794,
      )

    const cut = await runProcess(['sh'], {
      stdin: begin('set_aside() { mv "$data_dir/member" "$data_dir/aside"; exit 9; }'),
      allowFailure: true,
    })

    expect(cut.exit, cut.stderr).toBe(9)

    const { stdout: after } = await runProcess(['sh'], {
      stdin: path + buildRecoverScript('examine', join(directory, 'a'), 23794),
    })
    expect(parseDataCopy('a', after)).toMatchObject({ objects: 5, revision: expect.any(Number) })

    await runProcess(['sh'], { stdin: begin() })
    const listen = [
      `--listen-client-urls=${client('a')}`,
      `--advertise-client-urls=${client('a')}`,
      `--listen-peer-urls=${peer('a')}`,
    ]

    members.push(
      spawn(binary ?? '', [`--data-dir=${join(directory, 'a')}`, ...listen], { stdio: 'ignore' }),
    )
    await until({ everyMs: 200, withinMs: 60_000, isTransient: () => true }, isReady, () => {
      throw new Error('the new cluster does not serve')
    })

    const query = async (what: string, body: object): Promise<string> =>
      (
        await fetch(`${client('a')}/v3/${what}`, { method: 'POST', body: JSON.stringify(body) })
      ).text()

    const all = {
      key: Buffer.from('/registry/').toString('base64'),
      range_end: Buffer.from('/registry0').toString('base64'),
    }
    const { header, count } = JSON.parse(await query('kv/range', all)) as {
      header: { revision: string }
      count: string
    }

    // Another member may have had much newer data.
    expect(Number(header.revision)).toBeGreaterThan(Date.now() * 1000)
    expect(count).toBe('5')

    const record = await query('kv/range', {
      key: Buffer.from('quorate/recovery').toString('base64'),
    })
    expect(record).toContain(`"value":"${Buffer.from(String(acknowledged)).toString('base64')}"`)
    // Clients may have seen revisions that this member did not have. They must notice, and not wait
    // for the revision to return.
    expect(await query('kv/range', { ...all, revision: String(acknowledged + 100_000) })).toContain(
      'compacted',
    )

    const next = JSON.parse(await query('kv/put', { key: all.key, value: '' })) as {
      header: { revision: string }
    }
    expect(Number(next.header.revision)).toBe(Number(header.revision) + 1)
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
        for (let n = 0; n < 200; n++) {
          await cluster.client(0).put('/registry/a', Buffer.alloc(50_000, 'x'))
        }
      }

      await expect(fill()).rejects.toMatchObject({ codeName: 'RESOURCE_EXHAUSTED' })

      await cluster.kill(0)
      const begin = 'stop_control_plane() { :; }\nstart_control_plane() { :; }\nbegin_again'
      const script = buildRecoverScript(begin, join(cluster.directory, 'm1'), 23794)
      await runProcess(['sh'], { stdin: `PATH=${dirname(binary ?? '')}:$PATH\n${script}` })
      cluster.restart(0)
      const write = async (): Promise<unknown> => cluster.client(0).put('/registry/a', 'again')
      await until({ everyMs: 200, withinMs: 30_000, isTransient: () => true }, write, (last) => {
        throw last
      })
    } finally {
      await cluster.stop()
    }
  },
)

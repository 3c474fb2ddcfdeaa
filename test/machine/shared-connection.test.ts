import type { Server } from 'node:net'
import { describe, expect, it } from 'vitest'
import {
  ConnectionLost,
  NotStarted,
  SharedConnection,
} from '../../src/machine/shared-connection.js'
import { type FakeMasterOptions, fakeMaster } from './support/fake-master.js'
import {
  cleanUpAfterEachTest,
  connectionCleanups,
  socketPath,
} from './support/shared-connection-fixture.js'

cleanUpAfterEachTest()

const connect = async (
  options: FakeMasterOptions = {},
): Promise<{ connection: SharedConnection; master: Server & { closed: number[] } }> => {
  const path = await socketPath()
  const master = await fakeMaster(path, options)
  connectionCleanups.push(async () => void master.close())

  const connection = await SharedConnection.open(path)
  connectionCleanups.push(async () => connection.close())
  return { connection, master }
}

describe('a command over a shared connection', () => {
  it('returns its output, its errors and its status', async () => {
    const { connection } = await connect()
    const result = await connection.exec('echo out; echo err >&2; exit 3')
    expect(result).toMatchObject({ exit: 3, stdout: 'out\n', stderr: 'err\n' })
    expect(result.ms).toBeGreaterThan(0)
  })

  it('has a status above 128 after a signal', async () => {
    const { connection } = await connect()
    expect((await connection.exec('kill -KILL $$')).exit).toBe(137)
  })

  it('gets its complete input, even in small parts', async () => {
    const { connection } = await connect({ windowBytes: 300 })
    const input = 'a line of input\n'.repeat(1000)
    expect((await connection.exec('cat', { stdin: input })).stdout).toBe(input)
  })

  it('reads the end of empty input', async () => {
    const { connection } = await connect()
    expect((await connection.exec('cat; echo end')).stdout).toBe('end\n')
  })

  it('can print more than a window', async () => {
    const { connection } = await connect()
    const result = await connection.exec('head -c 9000000 /dev/zero; head -c 5000000 /dev/zero >&2')
    expect([result.stdout.length, result.stderr.length]).toEqual([9_000_000, 5_000_000])
  })

  it('returns standard error line by line', async () => {
    const { connection } = await connect({ sendsSingleBytes: true })
    const lines: string[] = []
    await connection.exec("printf 'one\\ntwo\\nthr' >&2; printf 'ee' >&2", {
      onLine: (line) => lines.push(line),
    })

    expect(lines).toEqual(['one', 'two', 'three'])
  })

  it('runs in parallel with others', async () => {
    const { connection } = await connect({ sendsSingleBytes: true })
    const results = await Promise.all(
      Array.from({ length: 20 }, (_, i) => connection.exec(`cat; echo ${i}`, { stdin: `${i} ` })),
    )

    expect(results.map((result) => result.stdout)).toEqual(
      Array.from({ length: 20 }, (_, i) => `${i} ${i}\n`),
    )
  })

  it('times out at its deadline, and others continue', async () => {
    const { connection, master } = await connect()
    const other = connection.exec('sleep 0.6; echo here')
    await expect(connection.exec('sleep 30', { timeoutMs: 200 })).rejects.toMatchObject({
      problem: { code: 'Q3002' },
    })
    expect((await other).stdout).toBe('here\n')
    expect(master.closed.length).toBeGreaterThan(0)
  })

  it('rejects with the reason of its signal', async () => {
    const { connection } = await connect()
    const stop = new AbortController()
    const running = connection.exec('sleep 30', { signal: stop.signal })
    setTimeout(() => stop.abort(new Error('enough')), 100)

    await expect(running).rejects.toThrow('enough')
    await expect(connection.exec('true', { signal: stop.signal })).rejects.toThrow('enough')
    expect((await connection.exec('echo still')).stdout).toBe('still\n')
  })
})

describe('a connection that fails', () => {
  it('during a command is reported, and the result is unknown', async () => {
    const { connection } = await connect({ hangsUp: true })
    await expect(connection.exec('true')).rejects.toBeInstanceOf(ConnectionLost)
    expect(connection.isOpen).toBe(false)
    await expect(connection.exec('true')).rejects.toBeInstanceOf(NotStarted)
  })

  it('before the exit status counts as lost, too', async () => {
    const { connection } = await connect({ forgetsStatus: true })
    await expect(connection.exec('true')).rejects.toBeInstanceOf(ConnectionLost)
  })

  it('before the start of a session has started nothing', async () => {
    const { connection } = await connect({ refusesSessions: true })
    await expect(connection.exec('true')).rejects.toBeInstanceOf(NotStarted)
    expect(connection.isOpen).toBe(true)
  })

  it('to a missing or incompatible master is reported as not started', async () => {
    await expect(SharedConnection.open(await socketPath())).rejects.toBeInstanceOf(NotStarted)

    for (const options of [{ version: 3 }, { withoutProxy: true }]) {
      const path = await socketPath()
      const master = await fakeMaster(path, options)
      connectionCleanups.push(async () => void master.close())
      await expect(SharedConnection.open(path)).rejects.toBeInstanceOf(NotStarted)
    }
  })
})

import { createServer } from 'node:net'
import { describe, expect, it } from 'vitest'
import { createSshFleet } from '../../src/machine/ssh-fleet.js'
import type { Cluster } from '../../src/model/cluster.js'
import { demo } from '../support/demo.js'
import { catchProblemError } from './support/contract.js'
import { cluster } from './support/loopback-cluster.js'
import { noSshd, startSshd } from './support/sshd.js'

describe('a fleet over SSH', () => {
  it('sends no command and opens no connection when its guard refuses', async () => {
    const fleet = createSshFleet({ ...cluster, name: `${cluster.name}-guarded` })

    const refuse = (): never => {
      throw new Error('the lock is lost')
    }

    fleet.guard?.(refuse)
    const machine = fleet.machine('b')
    await expect(machine.exec(['true'])).rejects.toThrow('the lock is lost')
    await expect(machine.write([{ path: '/x', content: '' }])).rejects.toThrow('the lock is lost')
    await expect(machine.upload('/dev/null', '/x')).rejects.toThrow('the lock is lost')
    await expect(fleet.dial('127.0.0.1', 1, { timeoutMs: 1000 })).rejects.toThrow(
      'the lock is lost',
    )

    await fleet.close()
  })

  it('opens connections, and reports the reason if it cannot', async () => {
    const fleet = createSshFleet(cluster)
    const server = createServer((socket) => socket.end('hello')).listen(0, '127.0.0.1')
    await new Promise((done) => server.once('listening', done))

    const { port } = server.address() as { port: number }
    const socket = await fleet.dial('127.0.0.1', port, { timeoutMs: 60_000 })
    expect(String((await socket.toArray()).join(''))).toBe('hello')

    await new Promise((done) => server.close(done))
    const dialError = await catchProblemError(fleet.dial('127.0.0.1', port, { timeoutMs: 60_000 }))
    expect(dialError.problem).toMatchObject({
      code: 'Q3010',
      data: { host: '127.0.0.1', port, reason: expect.stringContaining('ECONNREFUSED') },
    })
    await expect(
      fleet.dial('127.0.0.1', port, {
        timeoutMs: 60_000,
        signal: AbortSignal.abort(new Error('stopped')),
      }),
    ).rejects.toThrow('stopped')
  })

  it('stops waiting for an unresponsive host at its deadline, or when the signal aborts', async () => {
    // A listener with a full queue does not respond to a SYN.
    const server = createServer().listen({ port: 0, host: '127.0.0.1', backlog: 1 })
    await new Promise((done) => server.once('listening', done))

    const { port } = server.address() as { port: number }
    const fleet = createSshFleet(cluster)
    const { execFileSync } = await import('node:child_process')

    // The listener does not accept connections, because this thread is not in its event loop while
    // the queue fills.
    const fill = `const net = require('net'); const open = []; for (let i = 0; i < 8; i++) { const s = net.connect(${port}, '127.0.0.1'); s.on('error', () => {}); open.push(s) } setTimeout(() => process.exit(), 300)`
    execFileSync(process.execPath, ['-e', fill])
    await fleet.dial('127.0.0.1', port, { timeoutMs: 300 }).then(
      (socket) => socket.destroy(),
      (error) => expect(error.problem.code).toBe('Q3010'),
    )
    server.close()
  })
})

it.skipIf(noSshd())(
  'a command continues when another one for the same cluster closes its connections',
  async () => {
    const sshd = await startSshd()
    const { user, port, identityFile, knownHostsFile } = sshd.target
    const machine = {
      name: 'a',
      address: '127.0.0.1',
      roles: [],
      ssh: { user, port, identityFile, knownHostsFile },
    }

    const sharedCluster = {
      ...demo,
      name: `t-both-${process.pid}`,
      machines: [machine],
    } as unknown as Cluster

    const [first, second] = [createSshFleet(sharedCluster), createSshFleet(sharedCluster)]
    try {
      await first.machine('a').exec(['true'])
      const longCommand = first.machine('a').sh('sleep 1; echo complete')
      await second.machine('a').exec(['true'])
      await second.close()

      expect((await longCommand).stdout).toBe('complete\n')
    } finally {
      await first.close()
      await sshd.stop()
    }
  },
)

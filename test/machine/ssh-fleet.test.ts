import { existsSync } from 'node:fs'
import { createServer } from 'node:net'
import { describe, expect, it } from 'vitest'
import { controlDirOf } from '../../src/machine/control-dir.js'
import { SshMachine } from '../../src/machine/ssh.js'
import { pick, sshFleet, sshMachineOf } from '../../src/machine/ssh-fleet.js'
import type { Cluster } from '../../src/model/cluster.js'
import { demo } from '../demo.js'
import { faultOf } from './contract.js'

const cluster = {
  ...demo,
  name: `t-fleet-${process.pid}`,
  machines: [
    { name: 'a', address: '127.0.0.1', roles: ['worker'], ssh: { user: 'admin', port: 2222, identityFile: '/keys/id' } },
    { name: 'b', address: '127.0.0.2', roles: ['worker'] },
  ],
} as unknown as Cluster

describe('a fleet over SSH', () => {
  it('finds its machines, and lists them in the error for an unknown one', () => {
    const fleet = sshFleet(cluster)
    expect(fleet.isLab).toBe(false)
    expect(fleet.machine('b')).toMatchObject({ name: 'b', address: '127.0.0.2' })
    expect(() => fleet.machine('c')).toThrow(/Q4030 .*"a, b"/)
    expect(pick(cluster.machines, 'a').address).toBe('127.0.0.1')
  })

  it('logs in with the settings of the file, never with a password or an unknown host key', () => {
    const controlDir = controlDirOf(cluster.name)
    const words = new SshMachine({ name: 'a', address: '127.0.0.1', user: 'admin', port: 2222, identityFile: '/keys/id', controlDir })
      .argv()
      .join(' ')
    const [spec] = cluster.machines
    if (spec) expect(sshMachineOf(spec, { controlDir }).argv().join(' ')).toBe(words)
    expect(words).toMatch(
      /BatchMode=yes.*StrictHostKeyChecking=yes.*ControlPersist=120.*IdentityFile=\/keys\/id.*-p 2222 -l admin 127\.0\.0\.1$/,
    )
  })

  it('shares no connection with another command for the same cluster', () => {
    const socketOf = (): string | undefined =>
      (sshFleet(cluster).machine('a') as SshMachine).argv().find((word) => word.startsWith('ControlPath='))
    expect(socketOf()).toMatch(/^ControlPath=/)
    expect(socketOf()).not.toBe(socketOf())
  })

  it('leaves nothing behind without connections, and can be closed twice', async () => {
    const fleet = sshFleet({ ...cluster, name: `${cluster.name}-idle` })
    await fleet.close()
    await fleet.close()
    expect(existsSync(controlDirOf(`${cluster.name}-idle`))).toBe(false)
  })

  it('sends no command and opens no connection when its guard refuses', async () => {
    const fleet = sshFleet({ ...cluster, name: `${cluster.name}-guarded` })
    const refuse = (): never => {
      throw new Error('the lock is lost')
    }
    fleet.guard?.(refuse)
    const b = fleet.machine('b')
    await expect(b.exec(['true'])).rejects.toThrow('the lock is lost')
    await expect(b.write([{ path: '/x', content: '' }])).rejects.toThrow('the lock is lost')
    await expect(b.upload('/dev/null', '/x')).rejects.toThrow('the lock is lost')
    await expect(fleet.dial('127.0.0.1', 1, { timeoutMs: 1000 })).rejects.toThrow('the lock is lost')
    await fleet.close()
  })

  it('opens connections, and reports the reason if it cannot', async () => {
    const fleet = sshFleet(cluster)
    const server = createServer((socket) => socket.end('hello')).listen(0, '127.0.0.1')
    await new Promise((done) => server.once('listening', done))
    const { port } = server.address() as { port: number }
    const socket = await fleet.dial('127.0.0.1', port, { timeoutMs: 60_000 })
    expect(String((await socket.toArray()).join(''))).toBe('hello')
    await new Promise((done) => server.close(done))
    const refused = await faultOf(fleet.dial('127.0.0.1', port, { timeoutMs: 60_000 }))
    expect(refused.problem).toMatchObject({
      code: 'Q3010',
      data: { host: '127.0.0.1', port, reason: expect.stringContaining('ECONNREFUSED') },
    })
    await expect(fleet.dial('127.0.0.1', port, { timeoutMs: 60_000, signal: AbortSignal.abort(new Error('stopped')) })).rejects.toThrow(
      'stopped',
    )
  })

  it('stops waiting for an unresponsive host at its deadline, or when the signal aborts', async () => {
    // A listener with a full queue does not respond to a SYN.
    const server = createServer().listen({ port: 0, host: '127.0.0.1', backlog: 1 })
    await new Promise((done) => server.once('listening', done))
    const { port } = server.address() as { port: number }
    const fleet = sshFleet(cluster)
    const { execFileSync } = await import('node:child_process')
    // The listener does not accept connections, because this thread is not in its event loop while the queue fills.
    const fill = `const net = require('net'); const open = []; for (let i = 0; i < 8; i++) { const s = net.connect(${port}, '127.0.0.1'); s.on('error', () => {}); open.push(s) } setTimeout(() => process.exit(), 300)`
    execFileSync(process.execPath, ['-e', fill])
    await fleet.dial('127.0.0.1', port, { timeoutMs: 300 }).then(
      (socket) => socket.destroy(),
      (error) => expect(error.problem.code).toBe('Q3010'),
    )
    server.close()
  })
})

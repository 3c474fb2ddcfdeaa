import { readFileSync, readlinkSync } from 'node:fs'
import { connect, createServer, type Server } from 'node:net'
import { sha256 } from '../base/sha256.js'

export interface ProcessLock {
  release(): Promise<void>
}

const socketOf = (key: string): string => `\0quorate-lock-${sha256(key).slice(0, 40)}`

/**
 * A lock that exists exactly as long as its process: a listening socket with an abstract name (unix(7)). Binding it is atomic, and the
 * kernel releases it when the process dies for any reason, so there are no stale locks. Undefined if another process holds it.
 */
export const tryProcessLock = async (key: string): Promise<ProcessLock | undefined> => {
  const server = await bind(socketOf(key))
  return server && { release: () => new Promise<void>((done) => server.close(() => done())) }
}

/** Whether a process holds the lock. It does not take the lock, so it never makes another command fail. */
export const isProcessLockHeld = (key: string): Promise<boolean> =>
  new Promise((done) => {
    const socket = connect(socketOf(key), () => {
      socket.destroy()
      done(true)
    })
    // The queue of a stopped process fills up. That is another error.
    socket.on('error', (error: NodeJS.ErrnoException) => done(error.code !== 'ECONNREFUSED'))
  })

/** Identifies such a lock among those of all computers, until a restart. The kernel keeps the names per network namespace. */
export const processLockId = (key: string): string =>
  sha256([readFileSync('/proc/sys/kernel/random/boot_id', 'utf8'), readlinkSync('/proc/self/ns/net'), key].join()).slice(0, 40)

const bind = (name: string): Promise<Server | undefined> =>
  new Promise((done, reject) => {
    const server = createServer((socket) => socket.destroy())
    server.unref()
    server.once('error', (error: NodeJS.ErrnoException) => (error.code === 'EADDRINUSE' ? done(undefined) : reject(error)))
    server.listen(name, () => done(server))
  })

import { randomUUID } from 'node:crypto'
import { existsSync, readFileSync, readlinkSync } from 'node:fs'
import { connect, createServer, type Server } from 'node:net'
import { hostname, tmpdir } from 'node:os'
import { join } from 'node:path'
import { isLinux } from '../base/architecture.js'
import { createFile } from '../base/atomic-file.js'
import { sha256 } from '../base/sha256.js'
import { discardError } from '../base/trace.js'
import { isFileLockHeld, tryFileLock } from './file-lock.js'

export interface ProcessLock {
  release(): Promise<void>
}

const getLockName = (key: string): string => `quorate-lock-${sha256(key).slice(0, 40)}`
const getSocketName = (key: string): string => `\0${getLockName(key)}`

/**
 * A lock that exists exactly as long as its process: a listening socket with an abstract name
 * (unix(7)). Binding it is atomic, and the kernel releases it when the process dies for any reason,
 * so there are no stale locks. Undefined if another process holds it.
 */
export const tryProcessLock = async (key: string): Promise<ProcessLock | undefined> => {
  if (!isLinux()) return tryFileLock(getLockName(key)).then((release) => release && { release })

  const server = await bind(getSocketName(key))
  return server && { release: () => new Promise<void>((resolve) => server.close(() => resolve())) }
}

/**
 * Whether a process holds the lock. It does not take the lock, so it never makes another command
 * fail.
 */
export const isProcessLockHeld = (key: string): Promise<boolean> =>
  isLinux() ? isListening(key) : isFileLockHeld(getLockName(key))

const isListening = (key: string): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect(getSocketName(key), () => {
      socket.destroy()
      resolve(true)
    })

    // A suspended holder causes a different error once its listen queue is full.
    socket.on('error', (error: NodeJS.ErrnoException) => {
      discardError(error)
      resolve(error.code !== 'ECONNREFUSED')
    })
  })

const bootIdPath = '/proc/sys/kernel/random/boot_id'

/**
 * Identifies the scope in which processes share locks, at least until a reboot. On Linux, abstract
 * socket names are scoped to a network namespace.
 */
const readLockScope = async (): Promise<string[]> => {
  if (existsSync(bootIdPath)) {
    return [readFileSync(bootIdPath, 'utf8'), readlinkSync('/proc/self/ns/net')]
  }

  const path = join(tmpdir(), `quorate-computer-${process.getuid?.()}`)
  await createFile(path, randomUUID())
  return [hostname(), readFileSync(path, 'utf8')]
}

/** Identifies such a lock among those of all computers. */
export const processLockId = async (key: string): Promise<string> =>
  sha256([...(await readLockScope()), key].join()).slice(0, 40)

const bind = (name: string): Promise<Server | undefined> =>
  new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy())
    server.unref()
    server.once('error', (error: NodeJS.ErrnoException) =>
      error.code === 'EADDRINUSE' ? resolve(undefined) : reject(error),
    )
    server.listen(name, () => resolve(server))
  })

// Opens TCP connections. If a name has several addresses, Node cancels each attempt but the last
// after 250 ms, so a distant server can be unreachable (nodejs/node#54359). Here the attempts
// overlap, as in RFC 8305.

import { ADDRCONFIG } from 'node:dns'
import { lookup } from 'node:dns/promises'
import { connect, isIP, type Socket } from 'node:net'

/** The head start of each address (RFC 8305, section 5). */
const attemptDelayMs = 250

/** Alternates between IPv4 and IPv6, so that a broken family causes only one delay. */
const resolveAddresses = async (host: string): Promise<string[]> => {
  const records = await lookup(host, { all: true, hints: ADDRCONFIG })
  const preferred = records.filter(({ family }) => family === records[0]?.family)
  const others = records.filter((record) => !preferred.includes(record))

  return records
    .flatMap((_, i) => [preferred[i], others[i]])
    .flatMap((record) => record?.address ?? [])
}

/** An address family that this computer lacks says nothing about the server. */
const chooseError = (errors: readonly NodeJS.ErrnoException[]): unknown =>
  errors.find(({ code }) => code !== 'ENETUNREACH' && code !== 'EADDRNOTAVAIL') ?? errors[0]

/**
 * Connects to the address of `host` that responds first. Rejects with the error of the lookup or of
 * a socket, with the reason of `signal`, or after `timeoutMs` with a ConnectTimeoutError. Neither
 * limit affects the open connection.
 */
export const connectTcp = (
  host: string,
  port: number,
  { timeoutMs, signal }: { timeoutMs?: number; signal?: AbortSignal | undefined },
): Promise<Socket> =>
  new Promise((resolve, reject) => {
    signal?.throwIfAborted()

    const attempts = new Set<Socket>()
    const errors: Error[] = []
    let untried: string[] = []
    let isFinished = false
    let attemptTimer: NodeJS.Timeout | undefined

    const finish = (): void => {
      isFinished = true
      clearTimeout(attemptTimer)
      clearTimeout(deadlineTimer)
      signal?.removeEventListener('abort', onAbort)
      for (const socket of attempts) socket.destroy()
    }

    const fail = (error: unknown): void => {
      finish()
      reject(error)
    }

    const startAttempt = (address: string): void => {
      const socket = connect({ host: address, port, noDelay: true })
      attempts.add(socket)
      attemptTimer = setTimeout(advance, attemptDelayMs)

      socket.once('error', (error) => {
        attempts.delete(socket)
        errors.push(error)
        advance()
      })

      socket.once('connect', () => {
        attempts.delete(socket)
        finish()
        resolve(socket.removeAllListeners('error'))
      })
    }

    const advance = (): void => {
      clearTimeout(attemptTimer)
      if (isFinished) return

      const address = untried.shift()
      if (address !== undefined) startAttempt(address)
      else if (attempts.size === 0) fail(chooseError(errors))
    }

    const start = async (): Promise<void> => {
      untried = isIP(host) ? [host] : await resolveAddresses(host)
      advance()
    }

    const onAbort = (): void => fail(signal?.reason)
    const deadlineTimer =
      timeoutMs === undefined
        ? undefined
        : setTimeout(() => fail(new ConnectTimeoutError(timeoutMs)), timeoutMs)

    signal?.addEventListener('abort', onAbort)
    start().catch(fail)
  })

export class ConnectTimeoutError extends Error {
  constructor(timeoutMs: number) {
    super(`no connection within ${Math.round(timeoutMs)} ms`)
  }
}

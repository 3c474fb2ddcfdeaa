import { connect, type Socket } from 'node:net'
import type { Dial } from '../client/transport.js'

/**
 * Opens a TCP connection from this machine. The timeout includes the DNS lookup. Rejects with the
 * socket's error.
 */
export const dialTcp: Dial = (host, port, { timeoutMs, signal }) =>
  new Promise<Socket>((resolve, reject) => {
    const socket = connect({ host, port, noDelay: true })
    const timer = setTimeout(
      () => socket.destroy(new Error(`no connection within ${Math.round(timeoutMs)} ms`)),
      timeoutMs,
    )

    const onAbort = () => socket.destroy(signal?.reason as Error)
    signal?.addEventListener('abort', onAbort, { once: true })

    const cleanUp = () => {
      clearTimeout(timer)
      signal?.removeEventListener('abort', onAbort)
    }

    socket.once('connect', () => {
      cleanUp()
      socket.removeListener('error', onError)
      resolve(socket)
    })

    const onError = (error: Error) => {
      cleanUp()
      reject(error)
    }

    socket.once('error', onError)
  })

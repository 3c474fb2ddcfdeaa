import { discardError, fallBackTo } from '../base/trace.js'
import type { Fleet } from './fleet.js'

/**
 * `greets`: sshd sent its banner. `silent`: the kernel accepted the connection, but sshd did not
 * respond. `none`: no connection.
 */
export type SshPortState = 'greets' | 'silent' | 'none'

/** Tests a machine's SSH port with a new connection. */
export const probeSshPort = async (
  fleet: Pick<Fleet, 'dial'>,
  address: string,
  port: number,
  timeoutMs: number,
): Promise<SshPortState> => {
  const socket = await fleet.dial(address, port, { timeoutMs }).catch(fallBackTo(undefined))
  if (!socket) return 'none'

  return await new Promise((resolve) => {
    const finish = (state: SshPortState): void => {
      clearTimeout(timer)
      socket.on('error', fallBackTo(undefined))
      socket.destroy()
      resolve(state)
    }

    const timer = setTimeout(() => finish('silent'), timeoutMs)
    socket.once('data', () => finish('greets'))
    socket.once('error', (error: unknown) => {
      discardError(error)
      finish('none')
    })
    socket.once('close', () => finish('none'))
    socket.resume()
  })
}

import { pause } from '../base/clock.js'
import { describeError } from '../base/describe-error.js'
import type { ApiCredentials } from '../client/transport.js'
import type { Kubeconfig } from './load-kubeconfig.js'

/** The credentials of a kubeconfig, for a command that can outlast them. */
export interface RenewingLogin {
  getCredentials(): ApiCredentials
  onRenewed(listener: (credentials: ApiCredentials) => void): void
  stop(): void
}

const minPauseMs = 1000
const maxPauseMs = 3_600_000
const retryMs = 10_000

/**
 * Logs in, and again whenever half of the remaining lifetime has passed. Some plugins return their
 * cached token until it expires, so the attempts become more frequent towards that time. Throws the
 * errors of the first login, and warns of later ones.
 */
export const startRenewingLogin = async (
  { logIn }: Pick<Kubeconfig, 'logIn'>,
  warn: (text: string) => void,
  signal?: AbortSignal,
): Promise<RenewingLogin> => {
  const stopped = new AbortController()
  const listeners: ((credentials: ApiCredentials) => void)[] = []
  let credentials = await logIn(signal)

  const renew = async (): Promise<void> => {
    try {
      credentials = await logIn(stopped.signal)
      for (const listener of listeners) listener(credentials)
    } catch (error) {
      if (stopped.signal.aborted) return

      warn(`the login of the kubeconfig was not renewed: ${describeError(error)}`)
      await pause(retryMs, stopped.signal)
    }
  }

  const renewUntilStopped = async (): Promise<void> => {
    while (credentials.expiresAtMs !== undefined) {
      const halfLifeMs = (credentials.expiresAtMs - Date.now()) / 2
      await pause(Math.min(maxPauseMs, Math.max(minPauseMs, halfLifeMs)), stopped.signal)
      if (stopped.signal.aborted) return

      await renew()
    }
  }

  void renewUntilStopped()

  return {
    getCredentials: () => credentials,
    onRenewed: (listener) => listeners.push(listener),
    stop: () => stopped.abort(),
  }
}

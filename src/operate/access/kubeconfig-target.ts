// A cluster that quorate knows only from the user's kubeconfig.

import { sha256 } from '../../base/sha256.js'
import { fallBackTo } from '../../base/trace.js'
import { KubernetesClient } from '../../client/kubernetes.js'
import {
  type Kubeconfig,
  loadKubeconfig,
  rejectKubeconfig,
} from '../../discover/load-kubeconfig.js'
import { startRenewingLogin } from '../../discover/renewing-login.js'
import { getKubeconfigClusterName } from '../../drill/kubeconfig/cluster.js'
import type { ApiSession } from '../../drill/kubeconfig/environment.js'
import type { ClusterToLock } from '../change/locks.js'
import type { CommandOptions } from '../options.js'

export interface KubeconfigSource {
  path: string
  context?: string | undefined
}

export interface KubeconfigTarget extends Required<ClusterToLock> {
  /** Logs in, unless an earlier call has. Throws kubeconfig-not-usable. */
  getSession(): Promise<ApiSession>
}

/** The flags that select this cluster, in quorate and in kubectl. */
export const listKubeconfigFlags = ({ path, context }: KubeconfigSource): string[] => [
  ...['--kubeconfig', path],
  ...(context === undefined ? [] : ['--context', context]),
]

const openApiSession = async (
  kubeconfig: Kubeconfig,
  { emit, signal }: CommandOptions,
): Promise<ApiSession> => {
  if (!kubeconfig.origin.startsWith('https:'))
    throw new Error('its server is not an https:// address')

  const warn = (text: string): void => emit({ type: 'note', level: 'warning', text })
  const login = await startRenewingLogin(kubeconfig, warn, signal)
  const { getCredentials } = login
  const client = new KubernetesClient({
    ...kubeconfig.server,
    tls: getCredentials().tls,
    getCredentials,
  })

  return { kubeconfig, login, client }
}

/** Needs neither the API nor a login until `work` asks for the session. */
export const withKubeconfigTarget = async <T>(
  { path, context }: KubeconfigSource,
  options: CommandOptions,
  work: (target: KubeconfigTarget) => Promise<T>,
): Promise<T> => {
  const throwNotUsable = rejectKubeconfig(path, options.signal)
  const kubeconfig = await loadKubeconfig(path, context).catch(throwNotUsable)

  // Many clusters are called `kubernetes` or `default`, and one can have several servers.
  const stateName = `kubeconfig.${sha256(kubeconfig.ca?.trim() ?? kubeconfig.origin).slice(0, 12)}`
  let session: Promise<ApiSession> | undefined

  try {
    return await work({
      cluster: { name: getKubeconfigClusterName(kubeconfig) },
      state: { providerName: 'hosts' },
      stateName,
      getSession: () => {
        session ??= openApiSession(kubeconfig, options).catch((error: unknown) => {
          // The identity provider may run on a machine that is about to be turned on.
          session = undefined
          return throwNotUsable(error)
        })
        return session
      },
    })
  } finally {
    // If the login failed, the caller of `getSession` has already received the error.
    const openSession = await session?.catch(fallBackTo(undefined))
    openSession?.login.stop()
    openSession?.client.close()
  }
}

// A cluster that quorate knows only from the user's kubeconfig.

import { fallBackTo } from '../../base/trace.js'
import type { KubeconfigSource } from '../../client/kubeconfig-files.js'
import { KubernetesClient } from '../../client/kubernetes.js'
import { getNamespacePath } from '../../client/kubernetes-object.js'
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
import { findKubeconfigState, type KubeconfigState } from '../state/kubeconfig-state.js'

export interface KubeconfigTarget extends Required<ClusterToLock>, KubeconfigState {
  /** Logs in, unless an earlier call has. Throws kubeconfig-not-usable. */
  getSession(): Promise<ApiSession>
}

/** The flags that select this cluster in quorate. */
export const listKubeconfigFlags = ({ path, context }: KubeconfigSource): string[] => [
  ...['--kubeconfig', path],
  ...(context === undefined ? [] : ['--context', context]),
]

const openApiSession = async (
  kubeconfig: Kubeconfig,
  { emit, signal }: CommandOptions,
): Promise<ApiSession> => {
  if (!kubeconfig.url.startsWith('https:')) throw new Error('its server is not an https:// address')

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

/** Undefined if the API or the login fails. A later request reports why. */
const readClusterUid = (session: Promise<ApiSession>): Promise<string | undefined> =>
  session
    .then(({ client }) => client.get(getNamespacePath('kube-system')))
    .then(({ metadata }) => metadata.uid, fallBackTo(undefined))

/** Runs `work` even if the API or the login fails. */
export const withKubeconfigTarget = async <T>(
  source: KubeconfigSource,
  options: CommandOptions,
  work: (target: KubeconfigTarget) => Promise<T>,
): Promise<T> => {
  const throwNotUsable = rejectKubeconfig(source, options.signal)
  const kubeconfig = await loadKubeconfig(source).catch(throwNotUsable)
  for (const text of kubeconfig.warnings) options.emit({ type: 'note', level: 'warning', text })

  let session: Promise<ApiSession> | undefined

  const getSession = (): Promise<ApiSession> => {
    session ??= openApiSession(kubeconfig, options).catch((error: unknown) => {
      // The identity provider may run on a machine that is about to be turned on.
      session = undefined
      return throwNotUsable(error)
    })
    return session
  }

  try {
    const uid = await readClusterUid(getSession())
    options.signal.throwIfAborted()

    return await work({
      cluster: { name: getKubeconfigClusterName(kubeconfig) },
      state: { providerName: 'hosts' },
      ...(await findKubeconfigState(kubeconfig, uid)),
      getSession,
    })
  } finally {
    // If the login failed, the caller of `getSession` has already received the error.
    const openSession = await session?.catch(fallBackTo(undefined))
    openSession?.login.stop()
    openSession?.client.close()
  }
}

// Reads client credentials from a host. They are never part of a discovery result.

import { posix } from 'node:path'
import { findKubeconfigServer, parseKubeconfigContext, readPemField } from '../client/kubeconfig.js'
import type { TlsIdentity } from '../client/transport.js'
import type { Machine } from '../machine/machine.js'
import { type DiscoveredHost, findConfiguredProcess, findHostFileText } from '../model/discovery.js'
import type { TlsFiles } from '../model/observation.js'
import { rootKubeconfig } from './host.js'

export const adminKubeconfig = '/etc/kubernetes/admin.conf'

/**
 * The kubeconfigs of a host, ranked by privilege (0 is the highest). The controller manager may
 * list everything, a kubelet very little.
 */
export const listHostKubeconfigs = (host: DiscoveredHost): { path: string; rank: number }[] =>
  [
    adminKubeconfig,
    findConfiguredProcess(host, 'kube-controller-manager')?.paths.kubeconfig,
    rootKubeconfig,
    findConfiguredProcess(host, 'kubelet')?.paths.kubeconfig,
  ].flatMap((path, rank) =>
    path && findKubeconfigServer(findHostFileText(host, path)) ? [{ path, rank }] : [],
  )

const readRequiredFile = async (machine: Machine, path: string): Promise<string> => {
  const text = await machine.read(path)
  if (text === undefined) throw new Error(`there is no ${path}`)
  return text
}

/** Never runs a host's credential plugin. Throws an Error if the kubeconfig has no CA. */
export const readHostApiCredentials = async (
  machine: Machine,
  path: string,
): Promise<{ tls: TlsIdentity; token?: string }> => {
  const { cluster, user } = parseKubeconfigContext(await readRequiredFile(machine, path))

  const readPemFile = (file: string): Promise<string> =>
    readRequiredFile(machine, posix.resolve(posix.dirname(path), file))

  const [ca, cert, key] = await Promise.all([
    readPemField(cluster, 'certificate-authority', readPemFile),
    readPemField(user, 'client-certificate', readPemFile),
    readPemField(user, 'client-key', readPemFile),
  ])
  if (!ca) throw new Error(`${path} has no certificate authority`)

  return {
    tls: { ca, ...(cert && key ? { cert, key } : {}) },
    ...(typeof user.token === 'string' ? { token: user.token } : {}),
  }
}

/** The files with which the API server of a host authenticates to etcd. Undefined without TLS. */
export const findEtcdClientFiles = (host: DiscoveredHost): TlsFiles | undefined => {
  const {
    'etcd-cafile': ca,
    'etcd-certfile': cert,
    'etcd-keyfile': key,
  } = findConfiguredProcess(host, 'kube-apiserver')?.paths ?? {}

  return ca && cert && key ? { ca, cert, key } : undefined
}

export const readHostEtcdCredentials = async (
  machine: Machine,
  host: DiscoveredHost,
): Promise<TlsIdentity | undefined> => {
  const files = findEtcdClientFiles(host)
  if (!files) return undefined

  const [ca, cert, key] = await Promise.all([
    readRequiredFile(machine, files.ca),
    readRequiredFile(machine, files.cert),
    readRequiredFile(machine, files.key),
  ])

  return { ca, cert, key }
}

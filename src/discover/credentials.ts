/** Reads client credentials from a host. They stay outside of a survey. */

import { posix } from 'node:path'
import { contextIn, type KubeconfigFields, pemField, serverIn } from '../client/kubeconfig.js'
import type { TlsIdentity } from '../client/transport.js'
import type { Machine } from '../machine/machine.js'
import type { TlsFiles } from '../model/observation.js'
import { type DiscoveredHost, programOf, textOf } from '../model/survey.js'
import { rootKubeconfig } from './survey-host.js'

export const adminKubeconfig = '/etc/kubernetes/admin.conf'

/**
 * The kubeconfigs of a host, with the lowest rank for the most rights. The controller manager may
 * list everything, a kubelet very little.
 */
export const kubeconfigsOn = (host: DiscoveredHost): { path: string; rank: number }[] =>
  [
    adminKubeconfig,
    programOf(host, 'kube-controller-manager')?.paths.kubeconfig,
    rootKubeconfig,
    programOf(host, 'kubelet')?.paths.kubeconfig,
  ].flatMap((path, rank) => (path && serverIn(textOf(host, path)) ? [{ path, rank }] : []))

const required = async (machine: Machine, path: string): Promise<string> => {
  const text = await machine.read(path)
  if (text === undefined) throw new Error(`there is no ${path}`)
  return text
}

/** Never runs a login program of a host. Throws an Error if the kubeconfig has no CA. */
export const readApiLogin = async (
  machine: Machine,
  path: string,
): Promise<{ tls: TlsIdentity; token?: string }> => {
  const { cluster, user } = contextIn(await required(machine, path))

  const pem = async (fields: KubeconfigFields, name: string): Promise<string | undefined> => {
    const field = pemField(fields, name)
    return field.path === undefined
      ? field.text
      : required(machine, posix.resolve(posix.dirname(path), field.path))
  }

  const [ca, cert, key] = await Promise.all([
    pem(cluster, 'certificate-authority'),
    pem(user, 'client-certificate'),
    pem(user, 'client-key'),
  ])
  if (!ca) throw new Error(`${path} has no certificate authority`)

  return {
    tls: { ca, ...(cert && key ? { cert, key } : {}) },
    ...(typeof user.token === 'string' ? { token: user.token } : {}),
  }
}

/** The files with which the API server of a host logs in to etcd. Undefined without TLS. */
export const etcdFilesOn = (host: DiscoveredHost): TlsFiles | undefined => {
  const {
    'etcd-cafile': ca,
    'etcd-certfile': cert,
    'etcd-keyfile': key,
  } = programOf(host, 'kube-apiserver')?.paths ?? {}

  return ca && cert && key ? { ca, cert, key } : undefined
}

export const readEtcdLogin = async (
  machine: Machine,
  host: DiscoveredHost,
): Promise<TlsIdentity | undefined> => {
  const files = etcdFilesOn(host)
  if (!files) return undefined

  const [ca, cert, key] = await Promise.all([
    required(machine, files.ca),
    required(machine, files.cert),
    required(machine, files.key),
  ])

  return { ca, cert, key }
}

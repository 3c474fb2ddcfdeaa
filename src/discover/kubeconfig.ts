// Discovers a cluster with only the user's kubeconfig, without SSH access to its hosts.

import { stringify } from 'yaml'
import { groupBy } from '../base/group-by.js'
import type { KubeconfigSource } from '../client/kubeconfig-files.js'
import { listMirrorPods } from '../doctor/live/topology.js'
import type { DiscoveredApi, DiscoveredHost, Discovery } from '../model/discovery.js'
import type { Emit } from '../model/event.js'
import { discoverApi } from './api.js'
import type { ApiTarget } from './api-client.js'
import { discoverEndpoint } from './endpoint.js'
import { loadKubeconfig, rejectKubeconfig } from './load-kubeconfig.js'

interface DiscoveryOptions extends Omit<KubeconfigSource, 'path'> {
  /** Gets notes: which context it uses, and the warnings about the kubeconfig. */
  emit?: Emit | undefined
  signal?: AbortSignal | undefined
}

type ApiDiscovery = Awaited<ReturnType<typeof discoverApi>>

/** Rebuilds static pod manifests from their mirror pods, so that the manifest rules apply. */
const reconstructManifests = (api: DiscoveredApi): DiscoveredHost[] => {
  const components = [
    'kube-apiserver',
    'kube-controller-manager',
    'kube-scheduler',
    'etcd',
  ] as const
  const pods = components.flatMap((component) => listMirrorPods({ hosts: [], api }, component))
  return [...groupBy(pods, ({ spec }) => String(spec.nodeName))].map(([name, nodePods]) => ({
    name,
    files: nodePods.map(({ metadata, spec }) => ({
      path: `pod/${metadata.name}.yaml`,
      text: stringify({ apiVersion: 'v1', kind: 'Pod', metadata, spec }, { lineWidth: 0 }),
    })),
  }))
}

/** A proxy presents its own certificate, which says nothing about the cluster. */
const withoutProxyCertificate = ({ api, unexamined }: ApiDiscovery): ApiDiscovery => {
  const { certificate: _, ...objects } = api
  const skipped = {
    what: 'the certificate of the API server',
    reason: 'the server of the kubeconfig is a proxy',
  }

  return { api: objects, unexamined: [...unexamined, skipped] }
}

/**
 * Reads a cluster through its API alone. `apiTarget` serves further requests, without running a
 * credential plugin again. Throws kubeconfig-not-usable.
 */
export const discoverKubeconfig = async (
  path: string,
  { context, cwd, emit, signal }: DiscoveryOptions = {},
): Promise<{ discovery: Discovery; apiTarget: ApiTarget; contextName: string }> => {
  const source = { path, context, cwd }
  const throwNotUsable = rejectKubeconfig(source, signal)
  const { url, contextName, server, warnings, logIn } =
    await loadKubeconfig(source).catch(throwNotUsable)

  const choice = `inspecting the context ${contextName} of ${path}, at ${url}`
  emit?.({ type: 'note', level: 'info', text: choice })
  for (const text of warnings) emit?.({ type: 'note', level: 'warning', text })

  const { tls, token } = await logIn(signal).catch(throwNotUsable)
  const apiTarget = url.startsWith('https:') ? { ...server, tls, token } : server
  const found = await discoverApi(url, apiTarget, signal).catch(throwNotUsable)

  const isProxy = server.basePath !== ''
  const { api, unexamined } = isProxy ? withoutProxyCertificate(found) : found
  const hosts = reconstructManifests(api)
  // The address of a proxy is not the endpoint of the cluster.
  const endpoint = discoverEndpoint({ hosts: [], api: isProxy ? { ...api, server: '' } : api })

  const discovery = { hosts, api, ...(endpoint ? { endpoint } : {}), unexamined }
  return { discovery, apiTarget, contextName }
}

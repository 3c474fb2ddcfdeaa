// Discovers a cluster with only the user's kubeconfig, without SSH access to its hosts.

import { stringify } from 'yaml'
import { groupBy } from '../base/group-by.js'
import { listMirrorPods } from '../doctor/live/topology.js'
import type { DiscoveredApi, DiscoveredHost, Discovery } from '../model/discovery.js'
import { discoverApi } from './api.js'
import type { ApiTarget } from './api-client.js'
import { discoverEndpoint } from './endpoint.js'
import { loadKubeconfig, rejectKubeconfig } from './load-kubeconfig.js'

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

/**
 * Reads a cluster through its API alone. `apiTarget` serves further requests, without running a
 * credential plugin again. Throws kubeconfig-not-usable.
 */
export const discoverKubeconfig = async (
  path: string,
  { context, signal }: { context?: string | undefined; signal?: AbortSignal | undefined } = {},
): Promise<{ discovery: Discovery; apiTarget: ApiTarget }> => {
  const throwNotUsable = rejectKubeconfig(path, signal)
  const { origin, server, logIn } = await loadKubeconfig(path, context).catch(throwNotUsable)
  const { tls, token } = await logIn(signal).catch(throwNotUsable)

  // Like kubectl, it sends no credentials without TLS.
  const apiTarget = origin.startsWith('https:') ? { ...server, tls, token } : server
  const { api, unexamined } = await discoverApi(origin, apiTarget, signal).catch(throwNotUsable)

  const hosts = reconstructManifests(api)
  const endpoint = discoverEndpoint({ hosts: [], api })
  return { discovery: { hosts, api, ...(endpoint ? { endpoint } : {}), unexamined }, apiTarget }
}

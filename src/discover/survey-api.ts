import { X509Certificate } from 'node:crypto'
import { basename } from 'node:path/posix'
import { describeError } from '../base/reason.js'
import { discardError } from '../base/trace.js'
import type { Endpoint } from '../client/connection.js'
import { HttpClient, type HttpRequest, type HttpResponse } from '../client/http.js'
import { ApiError, jsonOf } from '../client/kubernetes-error.js'
import { listObjects } from '../client/kubernetes-list.js'
import type { DiscoveredApi, DiscoveredObject, Discovery } from '../model/survey.js'
import { certificatesIn } from './certificates.js'

class TokenClient extends HttpClient {
  constructor(
    target: Endpoint,
    private readonly token: string | undefined,
  ) {
    super(target, 10_000)
  }

  override request(request: HttpRequest): Promise<HttpResponse> {
    return super.request(
      this.token
        ? { ...request, headers: { ...request.headers, authorization: `Bearer ${this.token}` } }
        : request,
    )
  }
}

const system = 'namespaces/kube-system'

const configMapPaths = [
  ...['kubeadm-config', 'kubelet-config', 'kube-proxy', 'coredns', 'cilium-config'].map(
    (name) => `${system}/configmaps/${name}`,
  ),
  'namespaces/kube-public/configmaps/cluster-info',
]

const pluginPolicyPaths = [
  ...['networkpolicies', 'globalnetworkpolicies'].map((name) => `crd.projectcalico.org/v1/${name}`),
  ...['ciliumnetworkpolicies', 'ciliumclusterwidenetworkpolicies'].map(
    (name) => `cilium.io/v2/${name}`,
  ),
]

const plain = ({ metadata, ...object }: DiscoveredObject): DiscoveredObject => {
  const { managedFields: _, ...rest } = metadata as DiscoveredObject['metadata'] & {
    managedFields?: unknown
  }
  return { ...object, metadata: rest }
}

const addressesIn = ({ endpoints, ports }: DiscoveredObject): string[] =>
  (endpoints ?? []).flatMap(({ addresses }: { addresses: string[] }) =>
    addresses.map((address) => `${address}:${ports?.[0]?.port}`),
  )

/** A kubelet may read only this older kind. */
const asSlice = ({ metadata, subsets }: DiscoveredObject): DiscoveredObject => ({
  metadata,
  endpoints: [{ addresses: subsets?.[0]?.addresses?.map(({ ip }: { ip: string }) => ip) ?? [] }],
  ports: subsets?.[0]?.ports,
})

/**
 * Reads what the login may read, with GET only. Throws the errors of the client if the server does
 * not respond or does not accept the login. `server` is the URL for messages.
 */
export const discoverApi = async (
  server: string,
  { token, ...target }: Endpoint & { token?: string | undefined },
  signal?: AbortSignal,
): Promise<{ api: DiscoveredApi } & Pick<Discovery, 'unexamined'>> => {
  const http = new TokenClient(target, token)
  const call = signal ? { signal } : {}
  const refused = new Map<string, string[]>()
  const get = async (path: string): Promise<DiscoveredObject> =>
    jsonOf(await http.request({ method: 'GET', path, ...call }), http.endpoint, `GET ${path}`)

  const list = async (path: string): Promise<DiscoveredObject[]> =>
    (await listObjects<DiscoveredObject>(http, path, call)).items.map(plain)

  const attempt = <T>(what: string, work: Promise<T>): Promise<T | undefined> =>
    work.catch((error: unknown) => {
      signal?.throwIfAborted()
      const status = error instanceof ApiError ? error.status : undefined
      const reason = status === 403 ? 'this login may not read that' : describeError(error)
      if (status !== 404) refused.set(reason, [...(refused.get(reason) ?? []), what])

      return undefined
    })

  // A login is refused before the server looks for the kind, so only kinds that exist are asked
  // for.
  const pluginPolicies = async (): Promise<DiscoveredObject[]> => {
    const groups: { name: string }[] = (await get('/apis')).groups ?? []
    const served = pluginPolicyPaths.filter((path) =>
      groups.some(({ name }) => path.startsWith(`${name}/`)),
    )

    const lists = await Promise.all(
      served.map((path) =>
        attempt(`${basename(path)} of the network plugin`, list(`/apis/${path}`)),
      ),
    )

    return lists.flatMap((found) => found ?? [])
  }

  try {
    const { gitVersion } = await get('/version')
    const raw = http.peerCertificate?.raw
    const [certificate] = raw ? certificatesIn(server, new X509Certificate(raw).toString()) : []

    const slice = get(
      '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes',
    ).catch(async (error: unknown) => {
      discardError(error)
      return asSlice(await get('/api/v1/namespaces/default/endpoints/kubernetes'))
    })

    const [
      nodes,
      pods,
      daemonSets,
      deployments,
      services,
      networkPolicies,
      ofPlugin,
      disruptionBudgets,
      kubernetes,
      apiServers,
      ...maps
    ] = await Promise.all([
      attempt('nodes', list('/api/v1/nodes')),
      attempt('pods of kube-system', list(`/api/v1/${system}/pods`)),
      attempt('DaemonSets', list('/apis/apps/v1/daemonsets')),
      attempt('Deployments of kube-system', list(`/apis/apps/v1/${system}/deployments`)),
      attempt('Services of kube-system', list(`/api/v1/${system}/services`)),
      attempt('NetworkPolicies', list('/apis/networking.k8s.io/v1/networkpolicies')),
      attempt('policies of the network plugin', pluginPolicies()),
      attempt(
        'PodDisruptionBudgets of kube-system',
        list(`/apis/policy/v1/${system}/poddisruptionbudgets`),
      ),
      attempt(
        'the Service kubernetes',
        get('/api/v1/namespaces/default/services/kubernetes').then(plain),
      ),
      attempt('the addresses of the API servers', slice.then(addressesIn)),
      ...configMapPaths.map((path) =>
        attempt(`the ConfigMap ${path.split('/').at(-1)}`, get(`/api/v1/${path}`)),
      ),
    ])

    const found = {
      certificate,
      nodes,
      pods,
      daemonSets,
      deployments,
      services: services && [...services, ...(kubernetes ? [kubernetes] : [])],
      networkPolicies,
      pluginPolicies: ofPlugin,
      disruptionBudgets,
      apiServers,
    }

    // Bootstrap tokens sign cluster-info, and the names of the signatures contain their ids.
    const dataOf = ({ data = {} }: DiscoveredObject): Record<string, string> =>
      Object.fromEntries(Object.entries<string>(data).filter(([key]) => !key.startsWith('jws-')))

    const api = {
      server,
      version: String(gitVersion),
      ...Object.fromEntries(Object.entries(found).filter(([, value]) => value !== undefined)),
      configMaps: Object.fromEntries(
        maps.flatMap((map) => (map ? [[map.metadata.name, dataOf(map)]] : [])),
      ),
    }

    return {
      api,
      unexamined: [...refused].map(([reason, what]) => ({ what: what.sort().join(', '), reason })),
    }
  } finally {
    http.close()
  }
}

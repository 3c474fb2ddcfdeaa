// Doctor rules for pinned clients: those that connect to one specific API server instead of the
// load balancer, and so lose the API when that server fails.

import { findKubeconfigServer, parseHostAndPort } from '../../client/kubeconfig.js'
import type { EnvVar } from '../../client/kubernetes-container.js'
import {
  type DiscoveredHost,
  type Discovery,
  findConfiguredProcess,
  findHostFileText,
} from '../../model/discovery.js'
import type { Rule } from '../analyzer.js'
import { confirmFirst } from '../correction.js'
import type { Mistake } from '../finding.js'
import {
  type ApiServerLocation,
  findSoleApiServer,
  hasLiveHosts,
  listDiscoveredApiServers,
  outageUntilRepaired,
  parseYamlOrUndefined,
} from './topology.js'

/**
 * The endpoint to suggest in corrections, or a placeholder if the cluster's endpoint is a single
 * API server.
 */
const getSuggestedEndpoint = (discovery: Discovery): { host: string; port: number | string } =>
  discovery.endpoint && !findSoleApiServer(discovery, discovery.endpoint)
    ? discovery.endpoint
    : { host: 'VIRTUAL-IP', port: 6443 }

const confirmEndpoint = (discovery: Discovery): string =>
  confirmFirst(
    `kubectl --server ${getSuggestedUrl(discovery)} get --raw /readyz`,
    'prints ok on every node',
    'these clients lose the API',
  )

const getSuggestedUrl = (discovery: Discovery): string =>
  `https://${getSuggestedEndpoint(discovery).host}:${getSuggestedEndpoint(discovery).port}`

/** Finds the single API server that an endpoint leads to, if the cluster has others. */
const findPinnedServer = (
  discovery: Discovery,
  endpoint: { host: string; port: number } | undefined,
  from?: DiscoveredHost,
): ApiServerLocation | undefined =>
  endpoint && listDiscoveredApiServers(discovery).length > 1
    ? findSoleApiServer(discovery, endpoint, from)
    : undefined

/**
 * Finds the API server that a kubeconfig is pinned to. One on the same host does not count, because
 * both fail together anyway.
 */
const findPinnedKubeconfig = (
  discovery: Discovery,
  host: DiscoveredHost,
  path: string | undefined,
): (Pick<Mistake, 'host' | 'at'> & { server: string }) | undefined => {
  const text = findHostFileText(host, path)
  const server = findPinnedServer(discovery, findKubeconfigServer(text), host)?.name
  if (!path || !text || !server || server === host.name) return undefined

  const serverLineIndex = text.split('\n').findIndex((line) => /\bserver"?:/.test(line))
  return { server, host: host.name, at: { file: path, line: Math.max(0, serverLineIndex) + 1 } }
}

const impactByComponent = {
  kubelet: 'this node becomes NotReady, and its pods are evicted after five minutes',
  'kube-proxy': 'Services stop following their pods',
  'kube-controller-manager': 'this controller manager cannot take over',
  'kube-scheduler': 'this scheduler cannot take over',
} as const

const findKubeconfigPath = (
  host: DiscoveredHost,
  component: keyof typeof impactByComponent,
): string | undefined => {
  const { paths = {} } = findConfiguredProcess(host, component) ?? {}
  return (
    paths.kubeconfig ??
    parseYamlOrUndefined(findHostFileText(host, paths.config))?.clientConnection?.kubeconfig
  )
}

function* findPinnedDaemonSets(discovery: Discovery): Iterable<Mistake> {
  const { configMaps = {}, daemonSets = [] } = discovery.api ?? {}
  const { host, port } = getSuggestedEndpoint(discovery)
  const kubeProxyServer = findPinnedServer(
    discovery,
    findKubeconfigServer(configMaps['kube-proxy']?.['kubeconfig.conf']),
  )
  if (kubeProxyServer && daemonSets.some(({ metadata }) => metadata.name === 'kube-proxy')) {
    yield {
      message: `kube-proxy reaches the API only through ${kubeProxyServer.name}, on all nodes.`,
      consequence: `If ${kubeProxyServer.name} fails, ${impactByComponent['kube-proxy']} until it is back.`,
      outages: outageUntilRepaired,
      correction: [
        confirmEndpoint(discovery),
        'kubectl -n kube-system edit configmap kube-proxy',
        `server: ${getSuggestedUrl(discovery)}`,
        'kubectl -n kube-system rollout restart daemonset kube-proxy',
      ],
    }
  }

  for (const { metadata, spec } of daemonSets) {
    const variables: EnvVar[] = (spec?.template?.spec?.containers ?? []).flatMap(
      ({ env = [] }) => env,
    )
    const getServiceVariable = (name: string): string | undefined =>
      variables.find((variable) => variable.name === `KUBERNETES_SERVICE_${name}`)?.value

    const server = findPinnedServer(
      discovery,
      parseHostAndPort(getServiceVariable('HOST'), Number(getServiceVariable('PORT') ?? 443)),
    )?.name
    if (server) {
      yield {
        message: `The DaemonSet ${metadata.namespace}/${metadata.name} reaches the API only through ${server}.`,
        consequence: `If ${server} fails, its pods lose the API until it is back. With a network plugin, no new pod starts.`,
        outages: outageUntilRepaired,
        correction: [
          confirmEndpoint(discovery),
          `kubectl -n ${metadata.namespace} set env daemonset/${metadata.name} KUBERNETES_SERVICE_HOST=${host} KUBERNETES_SERVICE_PORT=${port}`,
        ],
      }
    }
  }
}

export const pinnedComponent: Rule = {
  id: 'cluster/pinned-component',
  title: 'A component reaches the API through one API server only',
  explanation: `A kubelet, kube-proxy or a network plugin whose kubeconfig names one control plane does not use the load balancer. The
cluster has several API servers, but this component loses the API with that one. This is common in clusters that began
with one control plane, or whose workers joined with the address of the first one.

A component on a control plane may use the API server of its own machine.`,
  *check({ discovery }) {
    for (const host of discovery.hosts.filter(({ live }) => live)) {
      for (const component of Object.keys(
        impactByComponent,
      ) as (keyof typeof impactByComponent)[]) {
        const { server, ...location } =
          findPinnedKubeconfig(discovery, host, findKubeconfigPath(host, component)) ?? {}
        if (!server) continue

        yield {
          ...location,
          message: `${component} reaches the API only through ${server}.`,
          consequence: `If ${server} fails, ${impactByComponent[component]}.`,
          outages: outageUntilRepaired,
          correction: [
            confirmEndpoint(discovery),
            `server: ${getSuggestedUrl(discovery)}`,
            `# Then restart ${component}.`,
          ],
        }
      }
    }

    yield* findPinnedDaemonSets(discovery)
  },
}

export const pinnedUser: Rule = {
  id: 'cluster/pinned-user',
  title: 'A kubeconfig for people or new nodes names one API server',
  explanation: `The kubeconfig of an administrator, the one that was given to doctor, or the one that kubeadm join reads from the ConfigMap
cluster-info names one control plane. The cluster survives its loss, but whoever uses that kubeconfig does not notice.`,
  *check({ discovery }) {
    const correction = [confirmEndpoint(discovery), `server: ${getSuggestedUrl(discovery)}`]

    const buildMistake = (subject: string, server: string): Mistake => ({
      message: `${subject} names only the API server of ${server}.`,
      consequence: `If ${server} fails, this kubeconfig and its copies stop working, although other API servers run.`,
      correction,
    })

    for (const host of discovery.hosts.filter(({ live }) => live)) {
      for (const path of ['/etc/kubernetes/admin.conf', '/root/.kube/config']) {
        const { server, ...location } = findPinnedKubeconfig(discovery, host, path) ?? {}
        if (server) yield { ...location, ...buildMistake("The administrator's kubeconfig", server) }
      }
    }

    const userServer = !hasLiveHosts(discovery)
      ? findPinnedServer(discovery, parseHostAndPort(discovery.api?.server))
      : undefined
    if (userServer) yield buildMistake('The given kubeconfig', userServer.name)

    const clusterInfo = parseYamlOrUndefined(discovery.api?.configMaps['cluster-info']?.kubeconfig)
    const publishedServer = findPinnedServer(
      discovery,
      parseHostAndPort(clusterInfo?.clusters?.[0]?.cluster?.server),
    )
    if (publishedServer) {
      yield {
        message: `The ConfigMap cluster-info names only the API server of ${publishedServer.name}.`,
        consequence: `Every node that joins will depend on ${publishedServer.name}.`,
        correction: correction.toSpliced(
          1,
          0,
          'kubectl -n kube-public edit configmap cluster-info',
        ),
      }
    }
  },
}

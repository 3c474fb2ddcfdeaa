import { hostAndPort, serverIn } from '../../client/kubeconfig.js'
import { type DiscoveredHost, type Discovery, programOf, textOf } from '../../model/survey.js'
import { firstConfirm } from '../correction.js'
import type { Mistake } from '../finding.js'
import type { Rule } from '../program.js'
import {
  type ApiServerAt,
  apiServersOf,
  hasHosts,
  onlyServerAt,
  untilRepaired,
  yamlIn,
} from './topology.js'

/** The endpoint for corrections, unless it is one API server itself. */
const entryOf = (discovery: Discovery): { host: string; port: number | string } =>
  discovery.endpoint && !onlyServerAt(discovery, discovery.endpoint)
    ? discovery.endpoint
    : { host: 'VIRTUAL-IP', port: 6443 }

const confirmEntry = (discovery: Discovery): string =>
  firstConfirm(
    `kubectl --server ${urlOf(discovery)} get --raw /readyz`,
    'prints ok on every node',
    'these clients lose the API',
  )

const urlOf = (discovery: Discovery): string =>
  `https://${entryOf(discovery).host}:${entryOf(discovery).port}`

/** With one API server, there is nothing else to name. */
const pinnedTo = (
  discovery: Discovery,
  entry: { host: string; port: number } | undefined,
  from?: DiscoveredHost,
): ApiServerAt | undefined =>
  entry && apiServersOf(discovery).length > 1 ? onlyServerAt(discovery, entry, from) : undefined

/** A client on a control plane may use the API server beside it: they fail together. */
const inFile = (
  discovery: Discovery,
  host: DiscoveredHost,
  path: string | undefined,
): (Pick<Mistake, 'host' | 'at'> & { server: string }) | undefined => {
  const text = textOf(host, path)
  const server = pinnedTo(discovery, serverIn(text), host)?.name
  if (!path || !text || !server || server === host.name) return undefined

  return {
    server,
    host: host.name,
    at: {
      file: path,
      line:
        Math.max(
          0,
          text.split('\n').findIndex((line) => /\bserver"?:/.test(line)),
        ) + 1,
    },
  }
}

const losses = {
  kubelet: 'this node becomes NotReady, and its pods are evicted after five minutes',
  'kube-proxy': 'Services stop following their pods',
  'kube-controller-manager': 'this controller manager cannot take over',
  'kube-scheduler': 'this scheduler cannot take over',
} as const

const kubeconfigOf = (host: DiscoveredHost, program: keyof typeof losses): string | undefined => {
  const { paths = {} } = programOf(host, program) ?? {}
  return paths.kubeconfig ?? yamlIn(textOf(host, paths.config))?.clientConnection?.kubeconfig
}

function* inApi(discovery: Discovery): Iterable<Mistake> {
  const { configMaps = {}, daemonSets = [] } = discovery.api ?? {}
  const { host, port } = entryOf(discovery)
  const proxy = pinnedTo(discovery, serverIn(configMaps['kube-proxy']?.['kubeconfig.conf']))
  if (proxy && daemonSets.some(({ metadata }) => metadata.name === 'kube-proxy')) {
    yield {
      message: `kube-proxy reaches the API only through ${proxy.name}, on all nodes.`,
      consequence: `If ${proxy.name} fails, ${losses['kube-proxy']} until it is back.`,
      outages: untilRepaired,
      correction: [
        confirmEntry(discovery),
        'kubectl -n kube-system edit configmap kube-proxy',
        `server: ${urlOf(discovery)}`,
        'kubectl -n kube-system rollout restart daemonset kube-proxy',
      ],
    }
  }

  for (const { metadata, spec } of daemonSets) {
    const variables: { name: string; value?: string }[] = (
      spec?.template?.spec?.containers ?? []
    ).flatMap(({ env = [] }) => env)
    const value = (name: string): string | undefined =>
      variables.find((variable) => variable.name === `KUBERNETES_SERVICE_${name}`)?.value

    const server = pinnedTo(
      discovery,
      hostAndPort(value('HOST'), Number(value('PORT') ?? 443)),
    )?.name
    if (server) {
      yield {
        message: `The DaemonSet ${metadata.namespace}/${metadata.name} reaches the API only through ${server}.`,
        consequence: `If ${server} fails, its pods lose the API until it is back. With a network plugin, no new pod starts.`,
        outages: untilRepaired,
        correction: [
          confirmEntry(discovery),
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
      for (const program of Object.keys(losses) as (keyof typeof losses)[]) {
        const { server, ...place } = inFile(discovery, host, kubeconfigOf(host, program)) ?? {}
        if (!server) continue

        yield {
          ...place,
          message: `${program} reaches the API only through ${server}.`,
          consequence: `If ${server} fails, ${losses[program]}.`,
          outages: untilRepaired,
          correction: [
            confirmEntry(discovery),
            `server: ${urlOf(discovery)}`,
            `# Then restart ${program}.`,
          ],
        }
      }
    }

    yield* inApi(discovery)
  },
}

export const pinnedUser: Rule = {
  id: 'cluster/pinned-user',
  title: 'A kubeconfig for people or new nodes names one API server',
  explanation: `The kubeconfig of an administrator, the one that was given to doctor, or the one that kubeadm join reads from the ConfigMap
cluster-info names one control plane. The cluster survives its loss, but whoever uses that kubeconfig does not notice.`,
  *check({ discovery }) {
    const correction = [confirmEntry(discovery), `server: ${urlOf(discovery)}`]

    const about = (what: string, server: string): Mistake => ({
      message: `${what} names only the API server of ${server}.`,
      consequence: `If ${server} fails, this kubeconfig and its copies stop working, although other API servers run.`,
      correction,
    })

    for (const host of discovery.hosts.filter(({ live }) => live)) {
      for (const path of ['/etc/kubernetes/admin.conf', '/root/.kube/config']) {
        const { server, ...place } = inFile(discovery, host, path) ?? {}
        if (server) yield { ...place, ...about("The administrator's kubeconfig", server) }
      }
    }

    const given = !hasHosts(discovery)
      ? pinnedTo(discovery, hostAndPort(discovery.api?.server))
      : undefined
    if (given) yield about('The given kubeconfig', given.name)

    const published = pinnedTo(
      discovery,
      hostAndPort(
        yamlIn(discovery.api?.configMaps['cluster-info']?.kubeconfig)?.clusters?.[0]?.cluster
          ?.server,
      ),
    )

    if (published) {
      yield {
        message: `The ConfigMap cluster-info names only the API server of ${published.name}.`,
        consequence: `Every node that joins will depend on ${published.name}.`,
        correction: correction.toSpliced(
          1,
          0,
          'kubectl -n kube-public edit configmap cluster-info',
        ),
      }
    }
  },
}

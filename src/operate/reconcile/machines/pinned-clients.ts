import { readFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { delimiter, join } from 'node:path'
import { discardError, fallBackTo } from '../../../base/trace.js'
import { guestScript } from '../../../machine/guest-script.js'
import { type Cluster, controlPlanes, type MachineSpec } from '../../../model/cluster.js'
import { apiServerPort, userEndpointUrl } from '../../../render/endpoint.js'
import type { Context } from '../../change/context.js'

/** The control plane at which all clients have reached a cluster that now has another endpoint. */
export const previousEntry = (
  before: Cluster | undefined,
  now: Cluster,
): MachineSpec | undefined =>
  before?.endpoint.address === now.endpoint.address
    ? undefined
    : controlPlanes(now).find(({ address }) => address === before?.endpoint.address)

/**
 * The cluster with the entry that its clients have during the change. A new endpoint does not exist
 * at its start. Neither do the proxies of nodes that get them only now, as in a takeover: their new
 * connections go to the endpoint, as with a load balancer of the owner.
 */
export const asClientsKnow = (
  before: Cluster | undefined,
  now: Cluster,
  isTakeover = false,
): Cluster => {
  const known = before && previousEntry(before, now) ? { ...now, endpoint: before.endpoint } : now
  const lacksProxies =
    now.balancer === 'node-local' &&
    (isTakeover || (before !== undefined && before.balancer !== 'node-local'))

  return lacksProxies ? { ...known, balancer: 'external' } : known
}

/** Each control plane uses its own API server on purpose. */
const isLocal = /^\/etc\/kubernetes\/(admin|kubelet|controller-manager|scheduler)\.conf$/

/** The paths in the output of guest/observe/kubeconfigs.sh whose server has one of these names. */
export const pinnedIn = (output: string, hosts: readonly string[], isOnHost: boolean): string[] => {
  const lines = [...output.matchAll(/^(.+) (\S+)$/gm)].filter(([, , url = '']) =>
    hosts.some((host) => url.replace(/\/$/, '') === `https://${host}:${apiServerPort}`),
  )
  return [...new Set(lines.map(([, path = '']) => path))].filter(
    (path) => !(isOnHost && isLocal.test(path)),
  )
}

const onThisComputer = async (): Promise<string> => {
  const paths = process.env.KUBECONFIG?.split(delimiter) ?? [join(homedir(), '.kube', 'config')]
  const found = paths.map(async (path) => {
    const text = await readFile(path, 'utf8').catch(fallBackTo(''))
    return [...text.matchAll(/server"?: *"?(https:[^"\s,]+)/g)]
      .map(([, url]) => `${path} ${url}\n`)
      .join('')
  })

  return (await Promise.all(found)).join('')
}

interface Workload {
  metadata: { name: string; namespace?: string }
  data?: unknown
  spec?: unknown
}

/**
 * Network plugins that replace kube-proxy, and some operators, are given the address of the API.
 */
const inObjects = async ({ session }: Context, hosts: readonly string[]): Promise<string[]> => {
  const { connections } = await session()
  const kinds = { ConfigMap: '/api/v1/configmaps', DaemonSet: '/apis/apps/v1/daemonsets' }
  const names = hosts.map((host) => host.replaceAll('.', '\\.')).join('|')
  const pattern = new RegExp(
    `https://(${names}):${apiServerPort}|(KUBERNETES_SERVICE_HOST|k8s-service-host)"(,"value")?:"(${names})"`,
  )

  const found = Object.entries(kinds).map(async ([kind, path]) => {
    const items = ((await connections?.anyServer.ask((client) => client.list(path)))?.items ??
      []) as Workload[]
    return items
      .filter(({ data, spec }) => pattern.test(JSON.stringify([data, spec])))
      .map(({ metadata }) => `${kind} ${metadata.namespace}/${metadata.name}`)
  })

  return (await Promise.all(found)).flat()
}

/**
 * After the endpoint has moved away from a control plane, lists the clients that still depend on
 * that machine. They continue to work, because its address stays in the certificates.
 */
export const notePinnedClients = async (context: Context): Promise<void> => {
  const { target, baseline, options } = context
  const previous = previousEntry(baseline.files[0], target.cluster)
  if (!previous) return

  const hosts = [previous.address, previous.name]
  const onMachines = target.cluster.machines.map(async ({ name }) => {
    try {
      const { stdout } = await target.fleet
        .machine(name)
        .sh(guestScript('observe/kubeconfigs.sh'), { timeoutMs: 20_000 })
      return pinnedIn(stdout, hosts, name === previous.name).map((path) => `${path} on ${name}`)
    } catch (error) {
      discardError(error)
      return [`perhaps files on ${name}, which did not answer`]
    }
  })

  const here = pinnedIn(await onThisComputer(), hosts, false).map(
    (path) => `${path} on this computer`,
  )
  const objects = await inObjects(context, hosts).catch(
    fallBackTo(['perhaps objects in the cluster, which could not be listed']),
  )

  const found = [
    ...here,
    ...(await Promise.all(onMachines)).flat(),
    ...objects,
    'all earlier copies of admin.conf',
  ]

  const text = `these still name ${previous.name}, and fail while it is down: ${found.join('; ')}. Set their server to ${userEndpointUrl(target.cluster)}`
  options.emit({ type: 'note', level: 'warning', text })
}

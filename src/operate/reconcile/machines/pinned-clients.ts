// Handles a change of the API endpoint from one control plane's address to another address. A
// client is "pinned" if it still connects to that machine directly, and so fails when it is down.

import { readFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { delimiter, join } from 'node:path'
import { discardError, fallBackTo } from '../../../base/trace.js'
import { guestScript } from '../../../machine/guest-script.js'
import { type Cluster, controlPlanes, type MachineSpec } from '../../../model/cluster.js'
import { apiServerPort, userEndpointUrl } from '../../../render/endpoint.js'
import type { ChangeContext } from '../../change/context.js'

/** Finds the control plane whose address was the API endpoint, if the endpoint has changed. */
export const findPreviousEndpointMachine = (
  previous: Cluster | undefined,
  desired: Cluster,
): MachineSpec | undefined => {
  const previousAddress = previous?.endpoint.address
  if (previousAddress === desired.endpoint.address) return undefined

  return controlPlanes(desired).find(({ address }) => address === previousAddress)
}

/**
 * Returns the cluster with the API endpoint that clients use during the change. A new endpoint does
 * not exist when the change starts. Neither do node-local proxies that the change adds, as in a
 * takeover: until then, nodes connect to the endpoint, as with an external load balancer.
 */
export const withCurrentClientEndpoint = (
  previous: Cluster | undefined,
  desired: Cluster,
  isTakeover = false,
): Cluster => {
  const clientView =
    previous && findPreviousEndpointMachine(previous, desired)
      ? { ...desired, endpoint: previous.endpoint }
      : desired
  const lacksProxies =
    desired.balancer === 'node-local' &&
    (isTakeover || (previous !== undefined && previous.balancer !== 'node-local'))

  return lacksProxies ? { ...clientView, balancer: 'external' } : clientView
}

/** Each control plane uses its own API server on purpose, so these files are not reported. */
const controlPlaneKubeconfig =
  /^\/etc\/kubernetes\/(admin|kubelet|controller-manager|scheduler)\.conf$/

/** Finds the paths in the output of guest/observe/kubeconfigs.sh whose server is one of `hosts`. */
export const findPinnedKubeconfigs = (
  output: string,
  hosts: readonly string[],
  isOnHost: boolean,
): string[] => {
  const serverUrls = hosts.map((host) => `https://${host}:${apiServerPort}`)

  const paths = new Set<string>()
  for (const [, path = '', url = ''] of output.matchAll(/^(.+) (\S+)$/gm)) {
    if (isOnHost && controlPlaneKubeconfig.test(path)) continue
    if (serverUrls.includes(url.replace(/\/$/, ''))) paths.add(path)
  }

  return [...paths]
}

/** Lists the servers in the local kubeconfigs, in the format of guest/observe/kubeconfigs.sh. */
const readLocalKubeconfigServers = async (): Promise<string> => {
  const paths = process.env.KUBECONFIG?.split(delimiter) ?? [join(homedir(), '.kube', 'config')]
  const listings = paths.map(async (path) => {
    const text = await readFile(path, 'utf8').catch(fallBackTo(''))
    return [...text.matchAll(/server"?: *"?(https:[^"\s,]+)/g)]
      .map(([, url]) => `${path} ${url}\n`)
      .join('')
  })

  return (await Promise.all(listings)).join('')
}

/**
 * Finds ConfigMaps and DaemonSets that point to one of `hosts`. Network plugins that replace
 * kube-proxy, and some operators, are configured with the API server's address.
 */
const findPinnedObjects = async (
  { session }: ChangeContext,
  hosts: readonly string[],
): Promise<string[]> => {
  const { connections } = await session()
  const kinds = { ConfigMap: '/api/v1/configmaps', DaemonSet: '/apis/apps/v1/daemonsets' }
  const names = hosts.map((host) => host.replaceAll('.', '\\.')).join('|')
  const pattern = new RegExp(
    `https://(${names}):${apiServerPort}|(KUBERNETES_SERVICE_HOST|k8s-service-host)"(,"value")?:"(${names})"`,
  )

  const searches = Object.entries(kinds).map(async ([kind, path]) => {
    const list = await connections?.anyServer.request((client) => client.list(path))
    const items = list?.items ?? []

    return items
      .filter(({ data, spec }) => pattern.test(JSON.stringify([data, spec])))
      .map(({ metadata }) => `${kind} ${metadata.namespace}/${metadata.name}`)
  })

  return (await Promise.all(searches)).flat()
}

/**
 * After the endpoint has moved away from a control plane, lists the clients that still depend on
 * that machine. They continue to work, because its address stays in the certificates.
 */
export const warnOfPinnedClients = async (context: ChangeContext): Promise<void> => {
  const { target, baseline, options } = context
  const previous = findPreviousEndpointMachine(baseline.files[0], target.cluster)
  if (!previous) return

  const hosts = [previous.address, previous.name]
  const machineSearches = target.cluster.machines.map(async ({ name }) => {
    try {
      const { stdout } = await target.fleet
        .machine(name)
        .sh(guestScript('observe/kubeconfigs.sh'), { timeoutMs: 20_000 })
      return findPinnedKubeconfigs(stdout, hosts, name === previous.name).map(
        (path) => `${path} on ${name}`,
      )
    } catch (error) {
      discardError(error)
      return [`perhaps files on ${name}, which did not respond`]
    }
  })

  const localFiles = findPinnedKubeconfigs(await readLocalKubeconfigServers(), hosts, false).map(
    (path) => `${path} on this computer`,
  )
  const objects = await findPinnedObjects(context, hosts).catch(
    fallBackTo(['perhaps objects in the cluster, which could not be listed']),
  )

  const clients = [
    ...localFiles,
    ...(await Promise.all(machineSearches)).flat(),
    ...objects,
    'all earlier copies of admin.conf',
  ]

  const text = `these still name ${previous.name}, and fail while it is down: ${clients.join('; ')}. Set their server to ${userEndpointUrl(target.cluster)}`
  options.emit({ type: 'note', level: 'warning', text })
}

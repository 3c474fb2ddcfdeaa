// Queries the API and etcd with the credentials found on the discovered hosts.

import { isIP } from 'node:net'
import { describeError } from '../base/describe-error.js'
import { looksLikeLoopback } from '../base/host.js'
import { EtcdClient } from '../client/etcd.js'
import { findKubeconfigServer, parseHostAndPort } from '../client/kubeconfig.js'
import type { Dial } from '../client/transport.js'
import { findApiServerOnHost, getResolvedAddresses } from '../doctor/live/topology.js'
import type { Machine } from '../machine/machine.js'
import {
  type Discovery,
  findConfiguredProcess,
  findHostFileText,
  findRunningProcess,
  hasAddress,
  unexaminedParts,
} from '../model/discovery.js'
import { observeEtcd } from '../observe/etcd-facts.js'
import { discoverApi } from './api.js'
import type { ApiTarget } from './api-client.js'
import {
  listHostKubeconfigs,
  readHostApiCredentials,
  readHostEtcdCredentials,
} from './credentials.js'
import type { ReachedHost } from './host.js'

/** The open SSH connections of a discovery. `dial` opens TCP connections through them. */
export interface DiscoveryAccess {
  hosts: ReachedHost[]
  getMachine: (host: ReachedHost) => Machine
  dial: Dial
  /** The API server that responded to the credentials of a host, if one did. */
  apiTarget?: ApiTarget | undefined
  signal?: AbortSignal | undefined
}

/** How many credentials to try. Each attempt costs a timeout if the API is down. */
const maxAttempts = 3

/** `rank` is the privilege rank of the kubeconfig that worked (credentials.ts). */
export interface ApiQueryResult extends Pick<Discovery, 'api' | 'unexamined'> {
  rank: number
  target?: ApiTarget
}

/**
 * Uses the most privileged kubeconfig, and an API server itself rather than the endpoint,
 * which may be what is broken.
 */
export const queryApi = async ({
  hosts,
  getMachine,
  dial,
  signal,
}: DiscoveryAccess): Promise<ApiQueryResult> => {
  const kubeconfigs = hosts
    .flatMap((host) => listHostKubeconfigs(host).map((kubeconfig) => ({ ...kubeconfig, host })))
    .sort((a, b) => a.rank - b.rank)
  const runningServers = hosts.flatMap(
    (host) => (findRunningProcess(host, 'kube-apiserver') && findApiServerOnHost(host)) || [],
  )
  const failures: unknown[] = []

  for (const { host, path, rank } of kubeconfigs.slice(0, maxAttempts)) {
    const server = findKubeconfigServer(findHostFileText(host, path))
    const kubeconfigServers = server
      ? getResolvedAddresses({ hosts }, server.host, host)
          .filter((address) => !looksLikeLoopback(address))
          .map((address) => ({ address, port: server.port }))
      : []

    for (const { address, port } of [...runningServers, ...kubeconfigServers]) {
      try {
        const credentials = await readHostApiCredentials(getMachine(host), path)
        // Every API server has this name in its certificate, because pods use it.
        const target = { host: address, port, serverName: 'kubernetes', dial, ...credentials }
        const result = await discoverApi(`https://${address}:${port}`, target, signal)
        return { ...result, rank, target }
      } catch (error) {
        signal?.throwIfAborted()
        failures.push(error)
      }
    }
  }

  const reason =
    failures.length > 0 ? describeError(failures[0]) : 'no host has a kubeconfig that leads to it'
  return { unexamined: [{ what: unexaminedParts.api, reason }], rank: Number.POSITIVE_INFINITY }
}

/** Gets the member list from the API server's `--etcd-servers`, then each member's status. */
const queryMembers = async (
  host: ReachedHost,
  { hosts, getMachine, dial, signal }: DiscoveryAccess,
): Promise<NonNullable<Discovery['etcd']>> => {
  const tls = await readHostEtcdCredentials(getMachine(host), host)
  const clients: EtcdClient[] = []

  const connectToMember = (url: string | undefined): { machine: string; client: EtcdClient }[] => {
    const server = parseHostAndPort(url, 2379)
    if (!server) return []

    const [address = server.host] = looksLikeLoopback(server.host)
      ? [host.live.address]
      : getResolvedAddresses({ hosts }, server.host, host)
    const name =
      isIP(server.host) || looksLikeLoopback(server.host) ? {} : { serverName: server.host }

    const client = new EtcdClient({
      host: address,
      port: server.port,
      dial,
      ...(tls && !url?.startsWith('http:') ? { tls, ...name } : {}),
    })

    clients.push(client)
    return [
      {
        machine: hosts.find((candidate) => hasAddress(candidate, address))?.name ?? address,
        client,
      },
    ]
  }

  const options = { deadlineMs: 5000, ...(signal ? { signal } : {}) }
  try {
    const statuses = await observeEtcd(
      (findConfiguredProcess(host, 'kube-apiserver')?.flags['etcd-servers'] ?? '')
        .split(',')
        .flatMap(connectToMember),
      options,
    )
    const members = statuses.find((status) => status.members)?.members
    if (!members) throw new Error(statuses[0]?.error ?? 'the API server has no --etcd-servers')

    const chooseRoutableUrl = (urls: string[]): string | undefined =>
      urls.find((url) => !looksLikeLoopback(parseHostAndPort(url)?.host ?? '')) ?? urls[0]

    return await observeEtcd(
      members.flatMap(({ clientUrls }) => connectToMember(chooseRoutableUrl(clientUrls))),
      options,
    )
  } finally {
    for (const client of clients) client.close()
  }
}

/** The members of the etcd that the API servers use. */
export const queryEtcd = async (
  access: DiscoveryAccess,
): Promise<Pick<Discovery, 'etcd' | 'unexamined'>> => {
  const failures: unknown[] = []
  const apiServerHosts = access.hosts.filter((host) =>
    findConfiguredProcess(host, 'kube-apiserver'),
  )

  for (const host of apiServerHosts.slice(0, maxAttempts)) {
    try {
      return { etcd: await queryMembers(host, access), unexamined: [] }
    } catch (error) {
      access.signal?.throwIfAborted()
      failures.push(error)
    }
  }

  const reason =
    failures.length > 0
      ? describeError(failures[0])
      : 'no host has an API server, whose credentials quorate uses'

  return { unexamined: [{ what: unexaminedParts.etcd, reason }] }
}

// Reads the name servers that pods have or would get on one node, and queries them from there.

import type { CallOptions } from '../client/http-message.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import type { Pod } from '../client/kubernetes-pod.js'
import type { PodSpec } from '../client/kubernetes-pod-spec.js'
import type { Fleet } from '../machine/fleet.js'
import { guestScript } from '../machine/guest-script.js'
import { shellQuote } from '../machine/process.js'
import type { Cluster } from '../model/cluster.js'
import {
  isChanged,
  isLoopback,
  type KubeletDns,
  leadsBack,
  type NameServerChange,
  type NameServerResponses,
  predictNameServers,
} from '../model/name-servers.js'
import { guestFile } from '../package.js'
import { dnsServiceIp } from '../render/subnet.js'

export interface NameServerAccess {
  cluster: Cluster
  fleet: Fleet
  client: KubernetesClient
  call: CallOptions & { deadlineMs: number }
}

/** A node, with the settings of its running kubelet. */
export interface DnsNode extends KubeletDns {
  name: string
}

/** The time limit of guest/observe/dns-query.pl. */
const queryTimeoutMs = 1500

/**
 * Asks the kubelet, because its flags and drop-in files override its configuration file. Undefined
 * if it does not serve /configz, as with enableDebuggingHandlers: false.
 */
export const readDnsNode = async (
  { client, call }: NameServerAccess,
  name: string,
): Promise<DnsNode | undefined> => {
  const path = `/api/v1/nodes/${name}/proxy/configz`
  const response = await client.find<{ kubeletconfig: Partial<KubeletDns> }>(path, call)
  if (!response) return undefined

  const { clusterDNS = [], resolvConf = '/etc/resolv.conf' } = response.kubeletconfig
  return { name, clusterDNS, resolvConf }
}

/** Returns the words of each line. */
const runScript = async (
  { fleet, call: { deadlineMs, signal } }: NameServerAccess,
  node: string,
  script: string,
): Promise<string[][]> => {
  const options = { timeoutMs: deadlineMs + queryTimeoutMs, ...(signal ? { signal } : {}) }
  const { stdout } = await fleet.machine(node).sh(script, options)

  return stdout.split('\n').flatMap((line) => (line ? [line.split(' ')] : []))
}

interface NameQuery {
  name: string
  servers: readonly string[]
  /** A process from whose network namespace the query is sent. Default: that of the host. */
  pid?: string | undefined
}

const queryServers = async (
  access: NameServerAccess,
  node: string,
  { name, servers, pid }: NameQuery,
  isOwnAddress: (server: string) => boolean,
): Promise<NameServerResponses> => {
  const otherServers = servers.filter((server) => !isOwnAddress(server))
  const args = [guestFile('observe/dns-query.pl'), name, ...otherServers].map(shellQuote)
  const perl = pid ? `nsenter --target ${shellQuote(pid)} --net perl` : 'perl'
  const script = `# guest/observe/dns-query.pl\nexec ${perl} -e ${args.join(' ')}\n`

  const lines = await runScript(access, node, script)
  return Object.fromEntries([
    ...servers.filter(isOwnAddress).map((server) => [server, leadsBack]),
    ...lines.map(([server, ...words]) => [server, words.join(' ')]),
  ])
}

/** Asks the servers in a node's clusterDNS for the name of the Service kubernetes. */
export const queryClusterDns = (
  access: NameServerAccess,
  node: DnsNode,
): Promise<NameServerResponses> => {
  const name = `kubernetes.default.svc.${access.cluster.network.dnsDomain}`
  return queryServers(access, node.name, { name, servers: node.clusterDNS }, isLoopback)
}

/** Adds the responses to the query that CoreDNS itself uses as a health check. */
const withResponses = async (
  access: NameServerAccess,
  node: DnsNode,
  change: NameServerChange,
  pid?: string,
): Promise<NameServerChange> => {
  const ownAddresses = [dnsServiceIp(access.cluster.network.serviceSubnet), ...node.clusterDNS]
  const isOwnAddress = (server: string): boolean =>
    isLoopback(server) || ownAddresses.includes(server)

  const query = { name: '.', servers: [...new Set([...change.next, ...change.current])], pid }
  return { ...change, responses: await queryServers(access, node.name, query, isOwnAddress) }
}

const readFiles = async (access: NameServerAccess, node: DnsNode, pods: readonly Pod[]) => {
  const uids = pods.map(({ metadata }) => metadata.uid).join(' ')
  const script = guestScript('observe/name-servers.sh', { file: node.resolvConf, pods: uids })
  const lines = await runScript(access, node.name, script)

  const serversInFile = lines.find(([kind]) => kind === 'node')?.slice(1)
  if (!serversInFile && node.resolvConf) throw new Error(`${node.resolvConf} cannot be read`)

  return { serversInFile: serversInFile ?? [], lines }
}

/**
 * Compares each replica on a node with a new one there. If they differ, queries both sets of
 * servers from the network of the replica. Throws if a file cannot be read.
 */
export const compareReplicas = async (
  access: NameServerAccess,
  node: DnsNode,
  replicas: readonly Pod[],
): Promise<(NameServerChange & { pod: string })[]> => {
  if (replicas.length === 0) return []

  const { serversInFile, lines } = await readFiles(access, node, replicas)
  const comparisons = replicas.map(async ({ metadata, spec = {} }) => {
    const [, , pid, ...servers] = lines.find(([, uid]) => uid === metadata.uid) ?? []
    if (!pid) throw new Error(`the process of ${metadata.name} is not found`)

    const next = predictNameServers(spec, node, serversInFile)
    const change = { current: [...new Set(servers)], next, file: node.resolvConf }
    const result = isChanged(change) ? await withResponses(access, node, change, pid) : change
    return { ...result, pod: metadata.name }
  })

  return Promise.all(comparisons)
}

/** The same for a replica with the `current` servers whose replacement starts on another node. */
export const compareWithOtherNode = async (
  access: NameServerAccess,
  node: DnsNode,
  spec: PodSpec,
  current: string[],
): Promise<NameServerChange> => {
  const { serversInFile } = await readFiles(access, node, [])
  const next = predictNameServers(spec, node, serversInFile)

  return withResponses(access, node, { current, next, file: node.resolvConf })
}

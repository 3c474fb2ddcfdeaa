// Which name servers a pod gets from its kubelet, and whether CoreDNS may switch to them.

/** By the address of the server: its response code, such as NOERROR, or what failed. */
export type NameServerResponses = Readonly<Record<string, string>>

/** The result for an address that is not queried, because a pod would reach itself there. */
export const leadsBack = 'it leads back to the pod'

/** The name servers of a running CoreDNS replica, and those that its replacement would get. */
export interface NameServerChange {
  current: string[]
  next: string[]
  /** The kubelet's resolvConf. */
  file: string
  /** Only if the two lists differ. */
  responses?: NameServerResponses
}

/** The fields of a running kubelet's configuration that decide on the name servers of pods. */
export interface KubeletDns {
  clusterDNS: string[]
  resolvConf: string
}

interface PodDns {
  dnsPolicy?: string
  dnsConfig?: { nameservers?: string[] }
  hostNetwork?: boolean
}

/** The kubelet drops further servers, as resolvers ignore them. */
const maxNameServers = 3

const selectServers = (
  { dnsPolicy = 'ClusterFirst', hostNetwork }: PodDns,
  { clusterDNS, resolvConf }: KubeletDns,
  serversInFile: readonly string[],
): readonly string[] => {
  if (dnsPolicy === 'None') return []

  const prefersCluster =
    dnsPolicy === 'ClusterFirstWithHostNet' || (dnsPolicy === 'ClusterFirst' && !hostNetwork)
  if (prefersCluster && clusterDNS.length > 0) return clusterDNS

  return resolvConf === '' ? ['127.0.0.1'] : serversInFile
}

/** The name servers that the kubelet gives a new pod. Its function for that is GetPodDNS. */
export const predictNameServers = (
  pod: PodDns,
  kubelet: KubeletDns,
  serversInFile: readonly string[],
): string[] => {
  const servers = selectServers(pod, kubelet, serversInFile)

  // Duplicates count towards the limit, unless the kubelet merges a dnsConfig.
  const merged = pod.dnsConfig
    ? [...new Set([...servers, ...(pod.dnsConfig.nameservers ?? [])])]
    : servers
  return [...new Set(merged.slice(0, maxNameServers))]
}

/** The order does not count, because CoreDNS chooses a server at random by default. */
export const isChanged = ({ current, next }: NameServerChange): boolean =>
  current.some((server) => !next.includes(server)) ||
  next.some((server) => !current.includes(server))

export const isLoopback = (address: string): boolean => /^(127\.|0\.0\.0\.0$|::1?$)/.test(address)

/** Whether a resolver accepts this response, instead of asking its next server. */
export const isAnswer = (response: string | undefined): boolean =>
  response === 'NOERROR' || response === 'NXDOMAIN'

/** An error code is a response too: a server that knows only internal names sends one for `.`. */
export const isResponse = (response = ''): boolean => /^[A-Z]+$/.test(response)

export const describeResponses = (
  servers: readonly string[],
  responses: NameServerResponses,
): string => servers.map((server) => `${server} (${responses[server]})`).join(', ')

/**
 * Why a replica must keep its name servers. Undefined if one of the next servers responds, and none
 * of those that are new does worse than the best current one.
 */
export const findSwitchObstacle = ({
  current,
  next,
  responses = {},
}: NameServerChange): string | undefined => {
  if (next.length === 0) return 'a new replica would get no name server'

  const loop = next.find((server) => responses[server] === leadsBack)
  if (loop) return `a new replica would forward to itself through ${loop}`

  const rate = (server: string): number =>
    Number(isResponse(responses[server])) + Number(isAnswer(responses[server]))
  const currentRating = Math.max(0, ...current.map(rate))

  const isUsable = next.some((server) => rate(server) >= Math.max(1, currentRating))
  const worseServers = isUsable
    ? next.filter((server) => !current.includes(server) && rate(server) < currentRating)
    : next
  if (worseServers.length === 0) return undefined

  return `a new replica would get no answer from ${describeResponses(worseServers, responses)}`
}

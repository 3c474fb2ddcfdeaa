/** Classes of clients, with their names in reports. */
export type ProbeClass =
  | 'new connection'
  | 'new connection, one retry'
  | 'new connection, IPv6'
  | 'kept connection'
  | 'HTTP/2 with ping'
  | 'writes'
  | 'watch'
  | 'API server directly'
  | 'Service from a pod'
  | 'Service from a node'
  | 'pod to Service to pod'
  | 'pod to Service to pod, IPv6'
  | 'DNS'
  | 'controller-manager at work'
  | 'scheduler at work'

/** Result of one request of one class, from the load client or a pod. */
export interface Sample {
  /**
   * Time at which the request was due, not when it was sent. Otherwise a delayed load client would
   * hide an outage.
   */
  atMs: number
  /** Time from when it was due to the response or the timeout. */
  tookMs: number
  ok: boolean
  /** Stage and cause of a failure: `connect timeout`, `answer reset`, `HTTP 503`. */
  why?: string
  /** Result of the retry right after a failure, if the class has one. */
  retryOk?: boolean
  /**
   * The load client itself had stalled, so the sample contains no information about the cluster.
   */
  void?: true
}

/** All samples of one class, sorted by due time. */
export interface Series {
  /** Name in reports. */
  probe: string
  /** The target server or the source machine, if the class has several. */
  server?: string
  /** The requests went to an application of the user, whose URL is `probe`. */
  application?: true
  /** Time between two requests. */
  intervalMs: number
  samples: Sample[]
  /** p99 delay of the load client itself while the samples were taken. */
  ownDelayMs: number
}

/** A period on the timeline. `label` is usually the machine that had a role during it. */
export interface Interval {
  fromMs: number
  toMs: number
  label: string
}

/** Class and server, as in the names of lanes. */
export const formatSeriesName = (series: Series): string =>
  series.server === undefined ? series.probe : `${series.probe}: ${series.server}`

/** Half of the shortest deadline, which is that of a connection. */
const harmlessStallMs = 250

/**
 * Whether a sample is void because the process that took it stalled for more than an interval.
 *
 * A stall that is short compared to the request does not explain a failure: a server that did not
 * respond for 2 s was unresponsive. If the client shares a computer with the servers, a short
 * client stall indicates a longer server stall. If it does not (`isRemote`), the servers had all
 * the remaining time to respond.
 */
export const isVoid = (
  stalledMs: number,
  tookMs: number,
  intervalMs: number,
  isRemote = false,
): boolean => {
  const toleratedMs = isRemote ? Math.max(harmlessStallMs, tookMs / 2) : tookMs * 0.05
  return stalledMs > intervalMs && stalledMs > toleratedMs
}

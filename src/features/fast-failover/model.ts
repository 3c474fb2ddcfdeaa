// Fast failover takes the pods of a lost node out of their Services before Kubernetes does. A
// service on each control plane does the work: guest/services/fast-failover.pl.

import type { Cluster, MachineSpec, TimingName } from '../../model/cluster.js'
import { libexec } from '../../model/managed-file.js'
import { type OutageSpan, span } from '../../model/outage-span.js'

export const fastFailoverName = 'quorate-fast-failover'
export const fastFailoverUnit = `${fastFailoverName}.service`
/** Of the ServiceAccount. */
export const fastFailoverNamespace = 'kube-system'
export const fastFailoverUser = `system:serviceaccount:${fastFailoverNamespace}:${fastFailoverName}`
/** The service's main script. The names of its other scripts begin with this path. */
export const fastFailoverScriptPath = `${libexec}/fast-failover`
/** Has the service's kubeconfig, and belongs to its user. */
export const fastFailoverDirectory = `/run/${fastFailoverName}`
/** Exists while the service works. */
export const fastFailoverReadyPath = `${fastFailoverDirectory}/ready`

export interface ProbeTiming {
  /** The time for a response, and from one probe to the next. */
  roundMs: number
  /**
   * How long a lost node has neither responded nor renewed its Lease. Longer than the 2.6 s between
   * two renewals.
   */
  windowMs: number
}

/** With `wide-area`, a Lease is renewed only every 10 s, and a short partition is normal. */
const probeTimings: Readonly<Partial<Record<TimingName, ProbeTiming>>> = {
  fast: { roundMs: 500, windowMs: 3000 },
  standard: { roundMs: 1000, windowMs: 4000 },
}

type Subject = Pick<Cluster, 'timing' | 'hosted' | 'observed'>

/** Undefined if the cluster cannot have fast failover. */
export const findProbeTiming = ({ timing, hosted, observed }: Subject): ProbeTiming | undefined =>
  hosted || observed ? undefined : probeTimings[timing]

export const hasFastFailover = ({ fastFailover }: Pick<Cluster, 'fastFailover'>): boolean =>
  fastFailover === true

/** Undefined if the cluster does not have fast failover. */
export const getActiveProbeTiming = (cluster: Cluster): ProbeTiming | undefined =>
  hasFastFailover(cluster) ? findProbeTiming(cluster) : undefined

export const runsFastFailover = (cluster: Cluster, { roles }: MachineSpec): boolean =>
  hasFastFailover(cluster) && roles.includes('control-plane')

/** The API requests of the service, then the updates of EndpointSlices and of kube-proxy's rules. */
const maxPropagationMs = 3000

/**
 * How long Services use the pods of a lost worker, while kube-controller-manager keeps its leader.
 * The first probe fails after one to two rounds, and then the window begins.
 */
export const fastFailoverMs = ({ roundMs, windowMs }: ProbeTiming): OutageSpan =>
  span(
    roundMs + windowMs,
    2 * roundMs + windowMs + maxPropagationMs,
    `fast failover with a window of ${windowMs / 1000} s`,
  )

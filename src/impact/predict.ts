import type { ClusterObjects } from './objects.js'
import type { Impact, ImpactReport } from './report.js'

export interface ImpactOptions {
  /** By default from the flags of kube-controller-manager's pods, or else Kubernetes' default. */
  nodeMonitorGracePeriodMs?: number
  /** Whether hints may name `quorate machine fence`, which needs a cluster that quorate manages. */
  isManaged?: boolean
}

export interface DomainOptions extends ImpactOptions {
  /** Node labels whose values are failure domains too, besides nodes and zones. */
  labels?: readonly string[]
}

/** Predicts the loss of these nodes. Undefined if nodes or pods could not be read. */
export declare const predictImpact: (
  objects: ClusterObjects,
  lostNodes: readonly string[],
  options?: ImpactOptions,
) => Impact | undefined

/** Predicts the loss of each node, of each zone, and of each value of `options.labels`. */
export declare const predictDomainImpacts: (
  objects: ClusterObjects,
  options?: DomainOptions,
) => ImpactReport

import type { KubernetesObject } from '../model/kubernetes-object.js'

/** An Event of the core API group. */
export interface KubernetesEvent extends KubernetesObject {
  involvedObject: { uid?: string }
  /** Normal or Warning. */
  type?: string
  reason?: string
  message?: string
  lastTimestamp?: string | null
}

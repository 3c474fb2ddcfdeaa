// The objects that store configuration.

import type { KubernetesObject } from '../model/kubernetes-object.js'

export interface ConfigMap extends KubernetesObject {
  data?: Record<string, string>
  /** The values are in base64. */
  binaryData?: Record<string, string>
}

export interface Secret extends KubernetesObject {
  /** The values are in base64. */
  data?: Record<string, string>
}

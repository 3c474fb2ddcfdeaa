import type { Condition, KubernetesObject } from '../model/kubernetes-object.js'

export interface Namespace extends KubernetesObject {
  status?: { conditions?: Condition[] }
}

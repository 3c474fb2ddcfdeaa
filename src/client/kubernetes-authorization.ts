// The objects that grant and test permissions.

import type { KubernetesObject } from '../model/kubernetes-object.js'

/** A RoleBinding or a ClusterRoleBinding. */
export interface RoleBinding extends KubernetesObject {
  roleRef: { name: string }
  subjects?: { kind: string; name: string; namespace?: string }[]
}

/** A SubjectAccessReview or a SelfSubjectAccessReview. */
export interface SubjectAccessReview extends KubernetesObject {
  status?: { allowed: boolean }
}

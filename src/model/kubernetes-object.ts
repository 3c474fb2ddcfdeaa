// What all Kubernetes objects have. The kinds are in client/kubernetes-*.ts; this part is here
// because config and model use it too, and cannot import from client.
//
// These types have only the fields that quorate uses. A field is optional unless the Kubernetes API
// reference requires it.

export interface OwnerReference {
  apiVersion: string
  kind: string
  name: string
  /** Required in the API, but absent from the objects that quorate reduces for a prediction. */
  uid?: string | undefined
  controller?: boolean
}

/** A tree of fields, in the notation of `managedFields`. */
export interface FieldSet {
  [segment: string]: FieldSet
}

export interface ManagedFieldsEntry {
  manager?: string
  operation?: string
  subresource?: string
  fieldsV1?: FieldSet
}

/** The metadata of a template is `Partial<ObjectMeta>`, because it needs no name. */
export interface ObjectMeta {
  name: string
  namespace?: string
  labels?: Record<string, string>
  annotations?: Record<string, string>
  resourceVersion?: string
  uid?: string
  generation?: number
  creationTimestamp?: string
  deletionTimestamp?: string | undefined
  finalizers?: string[]
  ownerReferences?: OwnerReference[]
  managedFields?: ManagedFieldsEntry[]
}

/** An entry of `status.conditions`. */
export interface Condition {
  type: string
  status: string
  reason?: string
  message?: string
  lastTransitionTime?: string
}

/** Any Kubernetes object. Most items of a list lack `apiVersion` and `kind`. */
export interface KubernetesObject {
  apiVersion: string
  kind: string
  metadata: ObjectMeta
  [field: string]: unknown
}

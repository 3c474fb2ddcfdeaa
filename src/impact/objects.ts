// The input of a prediction. Each type lists the fields that are used, so a reader may drop the
// others. Of `metadata`, these are name, namespace, labels, ownerReferences, deletionTimestamp, and
// the annotation kubernetes.io/config.mirror.

import type { Node } from '../client/kubernetes-node.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import type { Pod } from '../client/kubernetes-pod.js'
import type { LabelSelector, NodeSelector } from '../client/kubernetes-selector.js'

/** Items of a list have neither `apiVersion` nor `kind`. */
export type ListItem = Pick<KubernetesObject, 'metadata'>

export interface Service extends ListItem {
  spec?: {
    type?: string
    selector?: Record<string, string>
  }
}

/** A Deployment or a StatefulSet. */
export interface Controller extends ListItem {
  spec?: { template?: { spec?: { nodeName?: string } } }
}

export interface PersistentVolumeClaim extends ListItem {
  spec?: { volumeName?: string }
}

export interface PersistentVolume extends ListItem {
  spec?: {
    accessModes?: string[]
    nodeAffinity?: { required?: NodeSelector }
    csi?: { driver: string }
    local?: object
    hostPath?: object
    iscsi?: object
    fc?: object
  }
}

export interface VolumeAttachment extends ListItem {
  spec: { nodeName: string; source: { persistentVolumeName?: string } }
}

export interface ServiceReference {
  namespace: string
  name: string
}

export interface Webhook {
  name: string
  failurePolicy?: string
  clientConfig: { service?: ServiceReference }
  rules?: { operations?: string[]; apiGroups?: string[]; resources?: string[]; scope?: string }[]
  namespaceSelector?: LabelSelector
  objectSelector?: LabelSelector
  matchConditions?: unknown[]
}

export interface WebhookConfiguration extends ListItem {
  webhooks?: Webhook[]
}

export interface ApiService extends ListItem {
  spec?: { service?: ServiceReference | null }
}

/** The objects of a cluster, from all namespaces. A kind is absent if it could not be read. */
export interface ClusterObjects {
  /**
   * /api/v1/nodes. Used: `spec.unschedulable`, `spec.taints`, `status.allocatable`, the condition
   * Ready, and `status.nodeInfo.kubeletVersion`.
   */
  nodes?: readonly Node[]
  /**
   * /api/v1/pods; finished pods may be left out. Used: `status.phase`, the condition Ready, and of
   * `spec`: nodeName, nodeSelector, the required terms of affinity, topologySpreadConstraints,
   * tolerations, priority, preemptionPolicy, schedulerName, resourceClaims, overhead, resources,
   * restartPolicy, and volumes with a persistentVolumeClaim or a hostPath. Of containers and init
   * containers: resources.requests, ports with a hostPort, and restartPolicy. `command` and `args`
   * are used only in kube-system, for kube-controller-manager's flags.
   */
  pods?: readonly Pod[]
  /** /api/v1/namespaces, for their labels. */
  namespaces?: readonly ListItem[]
  /** /api/v1/services */
  services?: readonly Service[]
  /** /apis/apps/v1/deployments */
  deployments?: readonly Controller[]
  /** /apis/apps/v1/statefulsets */
  statefulSets?: readonly Controller[]
  /** /api/v1/persistentvolumeclaims */
  persistentVolumeClaims?: readonly PersistentVolumeClaim[]
  /** /api/v1/persistentvolumes */
  persistentVolumes?: readonly PersistentVolume[]
  /** /apis/storage.k8s.io/v1/volumeattachments */
  volumeAttachments?: readonly VolumeAttachment[]
  /** /apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations */
  mutatingWebhookConfigurations?: readonly WebhookConfiguration[]
  /** /apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations */
  validatingWebhookConfigurations?: readonly WebhookConfiguration[]
  /** /apis/apiregistration.k8s.io/v1/apiservices */
  apiServices?: readonly ApiService[]
}

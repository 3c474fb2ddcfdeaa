// Persistent volumes, their claims, and their attachments to nodes.

import type { KubernetesObject } from '../model/kubernetes-object.js'
import type { NodeSelector } from './kubernetes-selector.js'

export interface PersistentVolumeClaim extends KubernetesObject {
  spec?: {
    volumeName?: string
    accessModes?: string[]
    resources?: { requests?: { storage?: string } }
  }
}

export interface PersistentVolume extends KubernetesObject {
  spec?: {
    accessModes?: string[]
    nodeAffinity?: { required?: NodeSelector }
    csi?: { driver: string }
    storageClassName?: string
    persistentVolumeReclaimPolicy?: string
    claimRef?: { namespace: string; name: string; uid?: string }
    local?: { path: string }
    hostPath?: { path: string }
    iscsi?: object
    fc?: object
  }
  status?: { phase?: string; lastPhaseTransitionTime?: string }
}

export interface VolumeAttachment extends KubernetesObject {
  spec: { nodeName: string; source: { persistentVolumeName?: string } }
}

/** Whether these access modes let only one node at a time mount a volume. */
export const isSingleNodeAccess = (accessModes: readonly string[] = []): boolean =>
  accessModes.every((mode) => !mode.endsWith('Many'))

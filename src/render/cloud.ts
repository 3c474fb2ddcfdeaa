// Flags for clusters with an external cloud controller manager (spec.cloudProvider).

import type { Cluster } from '../model/cluster.js'
import { hasCloudProvider } from '../model/node.js'
import type { KubeletPart } from './kubelet-parts.js'
import type { Feature } from './part.js'

const flags = { 'cloud-provider': 'external' }

/**
 * The kubelet keeps --node-ip: it reports that address until the cloud controller has set others,
 * and asks the controller to prefer it.
 */
export const cloudKubelet = (cluster: Cluster): KubeletPart =>
  hasCloudProvider(cluster) ? { flags } : {}

export const cloudControlPlane: Feature = (cluster) =>
  hasCloudProvider(cluster) ? { controllerManager: { flags } } : {}

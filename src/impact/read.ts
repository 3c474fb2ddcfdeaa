// Lists the objects that a prediction needs, from any Kubernetes cluster.

import { basename } from 'node:path/posix'
import { describeError } from '../base/describe-error.js'
import { ApiError } from '../client/kubernetes-error.js'
import { getLeasesPath } from '../client/kubernetes-lease.js'
import type { ListOptions } from '../client/kubernetes-list.js'
import type { ClusterObjects } from './objects.js'
import {
  reduceApiService,
  reduceBudget,
  reduceController,
  reduceEndpointSlice,
  reduceLease,
  reduceNamespace,
  reduceNode,
  reducePod,
  reduceService,
  reduceVolume,
  reduceVolumeAttachment,
  reduceVolumeClaim,
  reduceWebhookConfiguration,
} from './read-fields.js'
import { apiEndpointSlices } from './roles/evidence.js'

/** A `KubernetesClient` is one. */
export interface ObjectLister {
  list(path: string, options: ListOptions): Promise<{ items: unknown[] }>
}

export interface UnreadResource {
  /** As in a role: `pods`, `statefulsets`. */
  resource: string
  reason: string
}

export interface ReadOptions {
  signal?: AbortSignal | undefined
  /** The longest time without data from the server. Default: 20 s. */
  idleMs?: number
  /** The deadline for everything. Default: 5 minutes. */
  withinMs?: number
}

/** Half the usual size, because several pages of large objects are in memory at the same time. */
export const pageSize = 250

const admissionGroup = '/apis/admissionregistration.k8s.io/v1'

/** The request for each kind. */
export const collections: Readonly<Record<keyof ClusterObjects, ListOptions & { path: string }>> = {
  nodes: { path: '/api/v1/nodes', transform: reduceNode },
  pods: {
    path: '/api/v1/pods',
    fieldSelector: 'status.phase!=Succeeded,status.phase!=Failed',
    transform: reducePod,
  },
  namespaces: { path: '/api/v1/namespaces', transform: reduceNamespace },
  services: { path: '/api/v1/services', transform: reduceService },
  deployments: { path: '/apis/apps/v1/deployments', transform: reduceController },
  statefulSets: { path: '/apis/apps/v1/statefulsets', transform: reduceController },
  podDisruptionBudgets: { path: '/apis/policy/v1/poddisruptionbudgets', transform: reduceBudget },
  persistentVolumeClaims: { path: '/api/v1/persistentvolumeclaims', transform: reduceVolumeClaim },
  persistentVolumes: { path: '/api/v1/persistentvolumes', transform: reduceVolume },
  volumeAttachments: {
    path: '/apis/storage.k8s.io/v1/volumeattachments',
    transform: reduceVolumeAttachment,
  },
  mutatingWebhookConfigurations: {
    path: `${admissionGroup}/mutatingwebhookconfigurations`,
    transform: reduceWebhookConfiguration,
  },
  validatingWebhookConfigurations: {
    path: `${admissionGroup}/validatingwebhookconfigurations`,
    transform: reduceWebhookConfiguration,
  },
  apiServices: { path: '/apis/apiregistration.k8s.io/v1/apiservices', transform: reduceApiService },
  leases: { path: getLeasesPath('kube-system'), transform: reduceLease },
  endpointSlices: { ...apiEndpointSlices, transform: reduceEndpointSlice },
}

const describeListError = (error: unknown): string => {
  if (!(error instanceof ApiError)) return describeError(error)
  if (error.status === 403) return 'this login may not list them in all namespaces'
  if (error.status === 404) return 'the API server does not serve them'
  return error.summary
}

/**
 * Lists all kinds, one page of each at a time, and keeps only the fields that a prediction uses. A
 * kind that cannot be listed completely is absent from `objects`, and named in `unread`. Throws
 * only the reason of the signal.
 */
export const readClusterObjects = async (
  client: ObjectLister,
  { signal, idleMs = 20_000, withinMs = 300_000 }: ReadOptions = {},
): Promise<{ objects: ClusterObjects; unread: UnreadResource[] }> => {
  const deadline = new AbortController()
  const timeout = new Error(`the list was not complete after ${withinMs / 1000} s`)
  const timer = setTimeout(() => deadline.abort(timeout), withinMs)
  const signals = signal ? [signal, deadline.signal] : [deadline.signal]

  const objects: Record<string, unknown[]> = {}
  const unread: UnreadResource[] = []

  const requests = Object.entries(collections).map(async ([kind, { path, ...options }]) => {
    try {
      const callOptions = { pageSize, deadlineMs: idleMs, signal: AbortSignal.any(signals) }
      const { items } = await client.list(path, { ...options, ...callOptions })
      objects[kind] = items
    } catch (error) {
      unread.push({ resource: basename(path), reason: describeListError(error) })
    }
  })

  await Promise.all(requests)
  clearTimeout(timer)
  signal?.throwIfAborted()

  unread.sort((a, b) => a.resource.localeCompare(b.resource))
  return { objects, unread }
}

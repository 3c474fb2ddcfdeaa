// Paths and bodies of the ConfigMaps that the drill's load client creates. Each fault gets a fresh
// set of them, identified by a label.

import type { ConfigMap } from '../../../client/kubernetes-config.js'
import type { Controller } from '../../../client/kubernetes-controller.js'

export const setLabel = 'quorate.dev/set'

/** Meets the Pod Security Standard `restricted`. */
export const restrictedSecurityContext = {
  allowPrivilegeEscalation: false,
  capabilities: { drop: ['ALL'] },
  runAsNonRoot: true,
  seccompProfile: { type: 'RuntimeDefault' },
}

export const getConfigMapsPath = (namespace: string): string =>
  `/api/v1/namespaces/${namespace}/configmaps`

/** Path that lists all objects of one set with a quorum read. */
export const buildListPath = (namespace: string, set: string, limit?: number): string => {
  const selector = encodeURIComponent(`${setLabel}=${set}`)
  const path = `${getConfigMapsPath(namespace)}?labelSelector=${selector}`
  return limit === undefined ? path : `${path}&limit=${limit}`
}

export const buildWatchPath = (namespace: string, set: string, revision: number): string =>
  `${buildListPath(namespace, set)}&watch=1&allowWatchBookmarks=true&timeoutSeconds=3600&resourceVersion=${revision}`

/** A ConfigMap with one value. With `revision`, a PUT is a compare-and-swap. */
export const renderProbeConfigMap = (
  name: string,
  set: string,
  value: string,
  revision?: number,
): string =>
  JSON.stringify({
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: {
      name,
      labels: { [setLabel]: set },
      ...(revision === undefined ? {} : { resourceVersion: String(revision) }),
    },
    data: { v: value },
  })

/** The fields that the load client reads from the objects in API responses. */
export type ProbeObject = Partial<Pick<ConfigMap, 'metadata' | 'data'>> & Pick<Controller, 'status'>

export const getObjectRevision = (object: ProbeObject): number =>
  Number(object.metadata?.resourceVersion ?? 0)

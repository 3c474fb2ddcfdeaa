// Tells the workloads of quorate and of the network plugin from those of the user. `specs` are the
// recorded clusters, any of which may have created objects.

import type { KubernetesClient, KubernetesObject } from '../../../client/kubernetes.js'
import type { Controller } from '../../../client/kubernetes-controller.js'
import { formatObjectName } from '../../../client/kubernetes-object.js'
import {
  getApplicationName,
  isFinished,
  isMirrorPod,
  isPodTerminating,
  type Pod,
  podName,
} from '../../../client/kubernetes-pod.js'
import type { PodSpec } from '../../../client/kubernetes-pod-spec.js'
import { readRecord } from '../../../client/kubernetes-record.js'
import { parseManifestObjects } from '../../../config/manifest.js'
import type { Cluster } from '../../../model/cluster.js'
import { clusterObjects } from '../../../render/addons.js'
import { probeNamespace } from '../../../render/probe.js'
import { pluginRecord } from '../../../steps/cluster-objects.js'
import { findRelease } from '../../addons/client.js'
import { builtInObjects } from '../../addons/render/built-in.js'
import {
  parseReleaseObjects,
  readReleases,
  toRecordedRelease,
} from '../../addons/steps/releases.js'
import { usesOwnPlugin } from '../model.js'

/** Of a pod, or of the template of a workload. */
const getPodSpec = (object: Pod & Controller): PodSpec => {
  const spec: PodSpec & Controller['spec'] = object.spec ?? {}
  return spec.template?.spec ?? spec
}

export const usesHostNetwork = (object: KubernetesObject): boolean =>
  getPodSpec(object).hostNetwork === true

export const isNetworkAgent = (object: KubernetesObject): boolean =>
  (getPodSpec(object).volumes ?? []).some(({ hostPath }) => hostPath?.path.startsWith('/etc/cni'))

const isWorkload = ({ kind }: KubernetesObject): boolean =>
  kind === 'DaemonSet' || kind === 'Deployment'

/**
 * A chart can have applications beside the plugin, so only its workloads in the host network count.
 * One that stays in a file with the plugin `routed` is the user's: `apply` would install it again.
 */
const listChartWorkloads = async (
  client: KubernetesClient,
  desired: Cluster,
): Promise<KubernetesObject[]> => {
  const userCharts = usesOwnPlugin(desired) ? [] : (desired.addons?.charts ?? [])
  const userReleases = userCharts.map(toRecordedRelease).map(formatObjectName)

  const pluginWorkloads: KubernetesObject[] = []
  for (const [name, release] of await readReleases(client)) {
    if (userReleases.includes(name)) continue

    const objects = parseReleaseObjects(await findRelease(client, release.metadata), release)
    const workloads = objects.filter(isWorkload).filter(usesHostNetwork)
    if (workloads.some(isNetworkAgent)) pluginWorkloads.push(...workloads)
  }

  return pluginWorkloads
}

/** The workloads of network plugins that quorate has installed from a manifest or a chart. */
export const listPluginWorkloads = async (
  client: KubernetesClient,
  desired: Cluster,
  specs: readonly Cluster[],
): Promise<KubernetesObject[]> => {
  if (!specs.some(usesOwnPlugin)) return []

  const recorded = await readRecord(client, pluginRecord)
  const declared = specs.flatMap(({ network: { plugin } }) =>
    plugin.kind === 'manifest' ? parseManifestObjects(plugin.text) : [],
  )

  const manifestWorkloads = [...recorded.values(), ...declared].filter(isWorkload)
  return [...manifestWorkloads, ...(await listChartWorkloads(client, desired))]
}

export const belongsTo = (objects: readonly KubernetesObject[]): ((pod: Pod) => boolean) => {
  const names = new Set(objects.map(formatObjectName))
  return (pod) => names.has(getApplicationName(pod))
}

/** The pods that run or are about to. quorate has created the `system` pods for its own needs. */
export const listActivePods = async (
  client: KubernetesClient,
  specs: readonly Cluster[],
): Promise<{ system: Pod[]; others: Pod[] }> => {
  const isDeclared = belongsTo([...specs.flatMap(clusterObjects), ...specs.flatMap(builtInObjects)])
  const isSystem = (pod: Pod): boolean => {
    if (isMirrorPod(pod)) return pod.metadata.labels?.tier === 'control-plane'
    return pod.metadata.namespace === probeNamespace || isDeclared(pod)
  }

  const { items } = await client.list<Pod>('/api/v1/pods')
  const pods = items.filter((pod) => !isFinished(pod) && !isPodTerminating(pod))
  return { system: pods.filter(isSystem), others: pods.filter((pod) => !isSystem(pod)) }
}

/** Names the user's applications and volumes. */
export const listUserObjects = async (
  client: KubernetesClient,
  desired: Cluster,
  specs: readonly Cluster[],
): Promise<string[]> => {
  const [pods, pluginWorkloads, claims, volumes] = await Promise.all([
    listActivePods(client, specs),
    listPluginWorkloads(client, desired, specs),
    client.list('/api/v1/persistentvolumeclaims'),
    client.list('/api/v1/persistentvolumes'),
  ])

  const isPluginPod = belongsTo(pluginWorkloads)
  const applications = pods.others
    .filter((pod) => !isPluginPod(pod))
    .map((pod) => (isMirrorPod(pod) ? `static pod ${podName(pod)}` : getApplicationName(pod)))

  return [
    ...new Set(applications),
    ...claims.items.map((claim) => formatObjectName({ ...claim, kind: 'PersistentVolumeClaim' })),
    ...volumes.items.map(({ metadata }) => `PersistentVolume ${metadata.name}`),
  ]
}

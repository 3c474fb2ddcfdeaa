// Reads the pods behind a `--probe` URL, with their nodes, zones and volumes, so that the drill
// report can explain the application's outages.

import type { KubernetesClient } from '../../../client/kubernetes.js'
import { isReady } from '../../../client/kubernetes-object.js'
import type { LivePod, Pod } from '../../../client/kubernetes-pod.js'
import type { PersistentVolume, PersistentVolumeClaim } from '../../../client/kubernetes-storage.js'
import { observeFailoverCoverage } from '../../../features/fast-failover/probes.js'
import type { Cluster } from '../../../model/cluster.js'
import type { ApplicationFacts, Replica } from '../../report/application-report.js'
import { formatServiceName, type LocatedProbe } from './locate.js'

/**
 * Whether a PersistentVolume is tied to one node. Local disk drivers do that with their own node
 * label, such as topology.topolvm.io/node, so only the label's suffix is matched.
 */
const isNodeLocalVolume = ({ spec }: PersistentVolume): boolean => {
  const terms = spec?.nodeAffinity?.required?.nodeSelectorTerms ?? []
  const isPinnedToNode = terms.some(({ matchExpressions = [] }) =>
    matchExpressions.some(({ key }) => /\/(hostname|node|nodename)$/.test(key)),
  )

  return spec?.local !== undefined || spec?.hostPath !== undefined || isPinnedToNode
}

const findLocalVolume = async (
  client: KubernetesClient,
  { metadata, spec }: LivePod,
): Promise<string | undefined> => {
  for (const { persistentVolumeClaim: claim } of spec.volumes ?? []) {
    if (!claim) continue

    const path = `/api/v1/namespaces/${metadata.namespace}/persistentvolumeclaims/${claim.claimName}`
    const pvc = await client.find<PersistentVolumeClaim>(path)
    const name = pvc?.spec?.volumeName
    if (name === undefined) continue

    const volume = await client.find<PersistentVolume>(`/api/v1/persistentvolumes/${name}`)
    if (volume && isNodeLocalVolume(volume)) return name
  }

  return undefined
}

const observeReplica = async (
  client: KubernetesClient,
  cluster: Cluster,
  pod: LivePod,
  failoverExemption: string | undefined,
): Promise<Replica> => {
  const { nodeName: machine, containers } = pod.spec
  const zone = cluster.machines.find(({ name }) => name === machine)?.zone
  const localVolume = await findLocalVolume(client, pod)
  const waitingContainer = pod.status?.containerStatuses?.find(
    ({ state }) => state?.waiting?.reason,
  )
  const waitingReason = waitingContainer?.state?.waiting?.reason

  return {
    pod: pod.metadata.name,
    ...(machine === undefined ? {} : { machine }),
    ...(zone === undefined ? {} : { zone }),
    ready: isReady(pod),
    state: waitingReason ?? pod.status?.phase ?? 'Unknown',
    hasReadinessProbe: containers.some(({ readinessProbe }) => readinessProbe !== undefined),
    ...(localVolume === undefined ? {} : { localVolume }),
    ...(failoverExemption === undefined ? {} : { failoverExemption }),
  }
}

const isAlive = ({ metadata, status }: Pod): boolean =>
  metadata.deletionTimestamp === undefined &&
  status?.phase !== 'Succeeded' &&
  status?.phase !== 'Failed'

/** Reads the pods behind a probe. Throws the errors of the client. */
export const observeApplication = async (
  client: KubernetesClient,
  cluster: Cluster,
  probe: LocatedProbe,
): Promise<ApplicationFacts> => {
  const { url, service, machine } = probe
  const facts: ApplicationFacts = {
    url,
    ...(service ? { service: formatServiceName(service) } : {}),
    ...(machine ? { machine } : {}),
  }

  const labels = Object.entries(service?.spec?.selector ?? {})
  if (!service || labels.length === 0) return facts

  const labelSelector = labels.map(([key, value]) => `${key}=${value}`).join(',')
  const { items } = await client.list<LivePod>(
    `/api/v1/namespaces/${service.metadata.namespace}/pods`,
    { labelSelector },
  )

  const pods = items.filter(isAlive)
  const { exemptions, lacksFastFailover } = await observeFailoverCoverage(client, cluster, pods)
  const replicas = await Promise.all(
    pods.map((pod) => observeReplica(client, cluster, pod, exemptions.get(pod))),
  )

  return { ...facts, replicas, ...(lacksFastFailover ? { lacksFastFailover } : {}) }
}

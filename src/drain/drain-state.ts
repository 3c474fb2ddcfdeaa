import type { Lease } from '../client/kubernetes-lease.js'
import type { NetworkPolicy, Service } from '../client/kubernetes-network.js'
import { getApplicationName, type Pod } from '../client/kubernetes-pod.js'
import type { ResourceQuota } from '../client/kubernetes-policy.js'
import { type ApiAccess, type NodeClient, queryApiServer } from './access.js'
import { groupReplicas, listControllers, type Replicas } from './controllers.js'
import { readWorkloads, shareReads, type Workloads } from './workloads.js'

/** The objects that decide whether a second copy of a pod is useful, and safe. */
interface Surroundings {
  services: readonly Service[]
  networkPolicies: readonly NetworkPolicy[]
  leases: readonly Lease[]
  quotas: readonly ResourceQuota[]
}

/** Everything from which a drain is assessed. */
export interface DrainState extends Workloads, Surroundings {
  /** By the name of the application. */
  replicas: ReadonlyMap<string, Replicas>
}

const noSurroundings: Surroundings = { services: [], networkPolicies: [], leases: [], quotas: [] }

const readSurroundings = async (client: NodeClient): Promise<Surroundings> => {
  const list = async <T>(path: string): Promise<T[]> => (await client.list<T>(path)).items

  const [services, networkPolicies, leases, quotas] = await Promise.all([
    list<Service>('/api/v1/services'),
    list<NetworkPolicy>('/apis/networking.k8s.io/v1/networkpolicies'),
    list<Lease>('/apis/coordination.k8s.io/v1/leases'),
    list<ResourceQuota>('/api/v1/resourcequotas'),
  ])

  return { services, networkPolicies, leases, quotas }
}

export const isSingleReplica = ({ controller }: Replicas): boolean =>
  controller?.kind === 'Deployment' && controller.spec?.replicas === 1

export const readDrainState = async (access: ApiAccess): Promise<DrainState> => {
  const workloads = await readWorkloads(access)

  return queryApiServer(access, async (client) => {
    const replicas = groupReplicas(workloads.pods, await listControllers(client, workloads.pods))
    const needsSurroundings = [...replicas.values()].some(isSingleReplica)
    const surroundings = needsSurroundings ? await readSurroundings(client) : noSurroundings

    return { ...workloads, ...surroundings, replicas }
  })
}

export const readCachedDrainState = shareReads(readDrainState)

export const getReplicas = ({ replicas }: Pick<DrainState, 'replicas'>, pod: Pod): Replicas => {
  const application = getApplicationName(pod)
  return replicas.get(application) ?? { application, controller: undefined, pods: [pod] }
}

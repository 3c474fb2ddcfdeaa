import type { Lab } from '../../lab/lab.js'
import type { Fleet } from '../../machine/fleet.js'
import { type Cluster, nodes } from '../../model/cluster.js'
import { problemError } from '../../model/problem.js'

/** A cluster and the access to its machines. */
export interface ClusterAccess {
  cluster: Cluster
  fleet: Fleet
  /** Absent if the cluster runs on hosts. */
  lab?: Lab | undefined
}

/** The machines that a drill may affect. `cluster` contains all of them. */
export interface DrillScope extends ClusterAccess {
  /** Present if the machines belong to two clusters: each cluster as in its own file. */
  clusters?: readonly ClusterAccess[]
}

/**
 * Returns the scope of a drill. For a hosted control plane, it includes the nodes of the host
 * cluster as machines without a role: faults can affect them, and they are failure domains, but
 * only the hosted components on them are observed. Throws ambiguous-machine-name if two machines
 * have the same name.
 */
export const buildDrillScope = (target: ClusterAccess, host?: ClusterAccess): DrillScope => {
  if (!host) return target

  const { cluster, fleet } = target
  const names = new Set(cluster.machines.map((machine) => machine.name))
  const hostNodes = nodes(host.cluster)
  const duplicate = hostNodes.find((node) => names.has(node.name))
  if (duplicate) {
    throw problemError('ambiguous-machine-name', {
      cluster: cluster.name,
      host: host.cluster.name,
      machine: duplicate.name,
    })
  }

  // The scope counts as a lab only if both clusters are labs.
  const lab = host.lab && target.lab
  return {
    cluster: {
      ...cluster,
      machines: [...cluster.machines, ...hostNodes.map((node) => ({ ...node, roles: [] }))],
    },
    fleet: {
      isLab: fleet.isLab && host.fleet.isLab,
      machine: (name) => (names.has(name) ? fleet : host.fleet).machine(name),
      dial: (address, port, options) => fleet.dial(address, port, options),
      close: async () => {
        await Promise.all([fleet.close(), host.fleet.close()])
      },
    },
    ...(lab ? { lab } : {}),
    clusters: [target, host],
  }
}

/** The clusters that own the machines of a scope. */
export const listScopeClusters = (scope: DrillScope): readonly ClusterAccess[] =>
  scope.clusters ?? [scope]

/** The cluster that owns a machine. */
export const findOwningCluster = (scope: DrillScope, machine: string): ClusterAccess =>
  listScopeClusters(scope).find(({ cluster }) =>
    cluster.machines.some(({ name }) => name === machine),
  ) ?? scope

export const listScopeLabs = (scope: DrillScope): Lab[] =>
  listScopeClusters(scope)
    .map(({ lab }) => lab)
    .filter((lab) => lab !== undefined)

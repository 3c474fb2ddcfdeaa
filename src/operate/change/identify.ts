import { existsSync } from 'node:fs'
import { readTakeover, type Takeover } from '../../features/takeover/operate/record.js'
import { getMachineByName } from '../../machine/ssh-fleet.js'
import { type Cluster, isSameMachine, type MachineSpec } from '../../model/cluster.js'
import type { Target } from '../access/cluster-target.js'
import { type MachineOwners, queryOwners, readClusterCADigests } from '../access/ownership.js'
import { readApplied, readIntended, readPossibleSpecs } from '../state/applied.js'
import type { ChangeRecord } from '../state/change-record.js'
import type { ProviderName } from '../state/state.js'
import type { Intent } from './command.js'

/** The local records of a cluster, and what its machines report about themselves. */
export interface IdentifiedCluster extends MachineOwners {
  intent: Intent
  /** The cluster spec that the command was given. */
  cluster: Cluster
  providerName: ProviderName
  /** Digests of the cluster's CA. Empty without keys on this computer. */
  caDigests: readonly string[]
  /** The last completed change. */
  applied: ChangeRecord | undefined
  /** A later change that was started and not completed. */
  intended: ChangeRecord | undefined
  /**
   * The spec of the running cluster, followed by the specs of unfinished changes. Empty if the
   * cluster has never been in service.
   */
  files: readonly Cluster[]
  /** The cluster's API has responded at least once, so users may depend on it. */
  served: boolean
  /** Present until all machines of an adopted kubeadm cluster are taken over. */
  takeover?: Takeover | undefined
  /** Lab machines that do not run, or do not exist yet. */
  off: readonly string[]
}

/**
 * Reads the local records, and queries each machine once for the cluster that it belongs to. Later
 * stages do not wait again for a machine that did not respond.
 */
export const identifyMachines = async (
  { cluster, provider, fleet, state }: Target,
  intent: Intent,
): Promise<IdentifiedCluster> => {
  const [caDigests, applied, intended, recordedSpecs, takeover] = await Promise.all([
    readClusterCADigests({ state }),
    readApplied(state),
    readIntended(state),
    readPossibleSpecs(state),
    readTakeover(state),
  ])

  const recordedMachines = [
    ...recordedSpecs.flatMap(({ machines }) => machines),
    ...(intended?.cluster.machines ?? []),
  ]

  // A lab machine with another address is a new machine with the same name, so it is not running
  // yet.
  const mayRun = async (machine: MachineSpec): Promise<boolean> => {
    const isRecorded = recordedMachines.some((other) => isSameMachine(other, machine))
    if (provider.provisioner && !isRecorded) return false

    return !(await provider.isPoweredOff(machine.name))
  }

  const names = cluster.machines.map(({ name }) => name)
  const mayBeRunning = await Promise.all(cluster.machines.map(mayRun))
  const poweredOff = names.filter((_, i) => !mayBeRunning[i])
  const poweredOn = names.filter((name) => !poweredOff.includes(name))
  const responses = await queryOwners(fleet, poweredOn)

  const isAdopted = (name: string): boolean =>
    takeover?.machines.some((machine) =>
      isSameMachine(machine, getMachineByName(cluster.machines, name)),
    ) === true

  // The load balancers of an adopted cluster have no certificate that shows which cluster they
  // belong to, so assume this one.
  const [caDigest] = caDigests
  const owners = new Map(responses.owners)
  for (const [name, owner] of responses.owners) {
    if (caDigest && isAdopted(name)) owners.set(name, { caDigest, ...owner })
  }

  return {
    ...responses,
    owners,
    takeover,
    intent,
    cluster,
    providerName: state.providerName,
    caDigests,
    applied,
    intended,
    files: recordedSpecs,
    served: existsSync(state.served),
    off: poweredOff,
  }
}

/** Lists the machines that are off or did not respond. */
export const listUnreachableMachines = ({
  off: poweredOff,
  connectionErrors,
}: IdentifiedCluster): string[] => [...poweredOff, ...connectionErrors.keys()]

import { existsSync } from 'node:fs'
import { readTakeover, type Takeover } from '../../features/takeover/operate/record.js'
import { pick } from '../../machine/ssh-fleet.js'
import { type Cluster, type MachineSpec, sameMachine } from '../../model/cluster.js'
import { type Owners, ownCAs, queryOwners } from '../access/ownership.js'
import type { Target } from '../access/place.js'
import { possibleFiles, readApplied, readIntended } from '../state/applied.js'
import type { Applied } from '../state/change-record.js'
import type { Place } from '../state/state.js'
import type { Intent } from './command.js'

/** What this computer has recorded about a cluster, and what its machines say about themselves. */
export interface Identified extends Owners {
  intent: Intent
  /** The cluster of the command. */
  cluster: Cluster
  place: Place
  /** Digests of the cluster's CA. Empty without keys on this computer. */
  authorities: readonly string[]
  applied: Applied | undefined
  intended: Applied | undefined
  /**
   * The running cluster, followed by those of unfinished changes. Empty if the cluster never
   * served.
   */
  files: readonly Cluster[]
  served: boolean
  /** Exists while machines of a cluster that kubeadm built are not taken over. */
  takeover?: Takeover | undefined
  /** Lab machines that do not run, or do not exist yet. */
  off: readonly string[]
}

/** Asks each machine once. Later stages do not wait again for one that has not responded. */
export const identifyMachines = async (
  { cluster, provider, fleet, state }: Target,
  intent: Intent,
): Promise<Identified> => {
  const [authorities, applied, intended, files, takeover] = await Promise.all([
    ownCAs({ state }),
    readApplied(state),
    readIntended(state),
    possibleFiles(state),
    readTakeover(state),
  ])

  const recorded = [...files, ...(intended ? [intended.cluster] : [])].flatMap(
    ({ machines }) => machines,
  )

  // A lab machine with another address is a new machine with the same name.
  const mayRun = async (machine: MachineSpec): Promise<boolean> => {
    const isRecorded = recorded.some((other) => sameMachine(other, machine))
    if (provider.provisioner && !isRecorded) return false

    return !(await provider.isPoweredOff(machine.name))
  }
  const runs = await Promise.all(cluster.machines.map(mayRun))

  const names = cluster.machines.map(({ name }) => name)
  const off = names.filter((_, i) => !runs[i])
  const asked = await queryOwners(
    fleet,
    names.filter((name) => !off.includes(name)),
  )

  // The load balancers of an adopted cluster have no certificate that shows to whom they belong.
  const isAdopted = (name: string): boolean =>
    takeover?.machines.some((found) => sameMachine(found, pick(cluster.machines, name))) === true

  const [authority] = authorities
  const owners = new Map(
    [...asked.owners].map(([name, owner]) => [
      name,
      authority && isAdopted(name) ? { authority, ...owner } : owner,
    ]),
  )

  return {
    ...asked,
    owners,
    takeover,
    intent,
    cluster,
    place: state.place,
    authorities,
    applied,
    intended,
    files,
    served: existsSync(state.served),
    off,
  }
}

/** The machines that cannot be asked now. */
export const unreachableOf = ({ off, unanswered }: Identified): string[] => [
  ...off,
  ...unanswered.keys(),
]

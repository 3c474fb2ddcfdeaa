// Guards that compare the machines in the cluster file with the recorded ones: those of the last
// completed change (`applied`) and of an unfinished one (`intended`). Each returns its reasons to
// refuse the change.

import { isSameMachine, type MachineSpec } from '../../../model/cluster.js'
import { toMachineName } from '../../../model/host-names.js'
import { type Problem, problem } from '../../../model/problem.js'
import { asProblem } from '../../../run/runner.js'
import type { IdentifiedCluster } from '../identify.js'
import { findPreviousHosts } from '../previous-hosts.js'

const isRecorded = ({ files: recordedSpecs }: IdentifiedCluster, machine: MachineSpec): boolean =>
  recordedSpecs.some(({ machines }) => machines.some((other) => isSameMachine(other, machine)))

/**
 * Refuses to rename a host. It would leave and join in one change, and after an interruption it
 * would be removed again while it serves.
 */
export const refuseRenamedHosts = ({
  cluster,
  applied,
  intended,
}: Pick<IdentifiedCluster, 'cluster' | 'applied' | 'intended'>): Problem[] => {
  const previous = findPreviousHosts(cluster, applied, intended)

  return cluster.machines.flatMap(({ name, address }) => {
    const previousHost = previous.find((host) => host.address === address)
    if (!previousHost) return []

    const data = { address, name, known: toMachineName(previousHost.name) }
    return [problem('host-has-another-name', data, { machine: name })]
  })
}

/**
 * The host at each address must be the machine that the operator means. This is verified by the
 * node name that the host reports, and also by the records if the command does not apply the file.
 */
export const refuseWrongAddresses = (identified: IdentifiedCluster): Problem[] => {
  const { cluster, intent, owners, files: recordedSpecs } = identified
  const buildRefusal = ({ name, address }: MachineSpec, description: string): Problem =>
    problem('machine-at-other-address', { address, name, found: description }, { machine: name })

  return cluster.machines.flatMap((machine) => {
    // A restore can rename hosts, and a host that has left may rejoin under another name. So refuse
    // only the name of another machine in the file, and not during a restore.
    const nodeName = owners.get(machine.name)?.node
    const isOtherMachine =
      nodeName !== machine.name && cluster.machines.some(({ name }) => name === nodeName)
    if (isOtherMachine && !identified.intended?.restore) {
      return [buildRefusal(machine, `says that it is ${nodeName}`)]
    }

    if (intent.kind === 'apply' || recordedSpecs.length === 0 || isRecorded(identified, machine)) {
      return []
    }

    const recordedMachine = recordedSpecs
      .flatMap(({ machines }) => machines)
      .find(({ address }) => address === machine.address)
    if (!recordedMachine) return [buildRefusal(machine, 'is not part of the cluster')]

    return [buildRefusal(machine, `is ${recordedMachine.name} in the cluster`)]
  })
}

/**
 * A new host must respond before the host that it replaces is touched. For a new cluster, preflight
 * reports unreachable hosts instead.
 */
export const refuseUnreachableNewHosts = (identified: IdentifiedCluster): Problem[] => {
  const { cluster, served: isInService, connectionErrors } = identified
  if (!isInService) return []

  return cluster.machines
    .filter((machine) => !isRecorded(identified, machine) && connectionErrors.has(machine.name))
    .map(({ name }) => asProblem(connectionErrors.get(name), name))
}

/**
 * Refuses a file from which machines have disappeared, as can happen in a merge. The other machines
 * would remove their routes, names and votes while they are still running. Until a cluster serves,
 * its file may be corrected freely.
 */
export const refuseMissingMachines = ({
  cluster,
  applied,
  intended,
  served: isInService,
  intent: { leaving = [] },
}: IdentifiedCluster): Problem[] => {
  if (!isInService || leaving === 'any') return []

  // An unfinished upgrade can keep a removal from being recorded as complete. That must not refuse
  // the command that continues the upgrade, or replaces another machine.
  const upgradeSpec = intended?.versionChange?.ended === false ? intended.cluster : undefined
  const wasRemoved = (host: MachineSpec): boolean =>
    upgradeSpec !== undefined &&
    !upgradeSpec.machines.some(({ address }) => address === host.address)

  const missingHosts = findPreviousHosts(cluster, applied, intended)
    .filter((host) => !wasRemoved(host))
    .filter(({ name }) => !leaving.includes(toMachineName(name)))
  return reportHostsNotInFile(missingHosts)
}

export const reportHostsNotInFile = (hosts: readonly MachineSpec[]): Problem[] => {
  const names = hosts.map(({ name, address }) => `${toMachineName(name)} (${address})`).join(', ')
  return names ? [problem('machines-not-in-file', { names })] : []
}

import { type MachineSpec, sameMachine } from '../../../model/cluster.js'
import { machineOfHost } from '../../../model/host-names.js'
import { type Problem, problem } from '../../../model/problem.js'
import { asProblem } from '../../../run/runner.js'
import { previousHosts } from '../former-hosts.js'
import type { Identified } from '../identify.js'

const isRecorded = ({ files }: Identified, machine: MachineSpec): boolean =>
  files.some(({ machines }) => machines.some((known) => sameMachine(known, machine)))

/**
 * Such a host would leave and join in one change, and after an interruption it would leave again
 * while it serves.
 */
export const renamedHosts = ({
  cluster,
  applied,
  intended,
}: Pick<Identified, 'cluster' | 'applied' | 'intended'>): Problem[] => {
  const previous = previousHosts(cluster, applied, intended)
  return cluster.machines.flatMap(({ name, address }) => {
    const known = previous.find((host) => host.address === address)
    return known
      ? [
          problem(
            'host-has-another-name',
            { address, name, known: machineOfHost(known.name) },
            { machine: name },
          ),
        ]
      : []
  })
}

/**
 * The host at an address must be the machine that the operator means: by its own word, and by the
 * records if the file is not applied.
 */
export const wrongAddresses = (identified: Identified): Problem[] => {
  const { cluster, intent, owners, files } = identified
  const refusal = ({ name, address }: MachineSpec, found: string): Problem =>
    problem('machine-at-other-address', { address, name, found }, { machine: name })

  return cluster.machines.flatMap((machine) => {
    const node = owners.get(machine.name)?.node
    // A restore can give hosts other names, and a host that has left may join under another one.
    const isOther =
      node !== machine.name &&
      cluster.machines.some(({ name }) => name === node) &&
      !identified.intended?.restore
    if (isOther) return [refusal(machine, `says that it is ${node}`)]
    if (intent.kind === 'apply' || files.length === 0 || isRecorded(identified, machine)) return []

    const known = files
      .flatMap(({ machines }) => machines)
      .find(({ address }) => address === machine.address)
    return [
      refusal(machine, known ? `is ${known.name} in the cluster` : 'is not part of the cluster'),
    ]
  })
}

/**
 * Prepare, then destroy: a new host must respond before the one that it replaces is touched.
 * Preflight reports those of a new cluster.
 */
export const silentNewHosts = (identified: Identified): Problem[] => {
  const { cluster, served, unanswered } = identified
  const added = served ? cluster.machines.filter((machine) => !isRecorded(identified, machine)) : []
  return added.flatMap(({ name }) =>
    unanswered.has(name) ? [asProblem(unanswered.get(name), name)] : [],
  )
}

/**
 * A file can lose lines in a merge. While these machines run, the others would remove their routes,
 * names and votes. Before a cluster serves, its file may still be corrected.
 */
export const missingMachines = ({
  cluster,
  applied,
  intended,
  served,
  intent: { leaving = [] },
}: Identified): Problem[] => {
  if (!served || leaving === 'any') return []

  return notInFile(
    previousHosts(cluster, applied, intended).filter(
      ({ name }) => !leaving.includes(machineOfHost(name)),
    ),
  )
}

export const notInFile = (hosts: readonly MachineSpec[]): Problem[] => {
  const names = hosts.map(({ name, address }) => `${machineOfHost(name)} (${address})`).join(', ')
  return names ? [problem('machines-not-in-file', { names })] : []
}

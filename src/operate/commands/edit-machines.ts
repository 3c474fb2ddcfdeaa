import { formatAddress, parseAddress, prefixLength } from '../../base/ipv4.js'
import { fallBackTo } from '../../base/trace.js'
import {
  addMachines,
  type MachineRow,
  moveMachine,
  removeMachines,
} from '../../config/edit-machines.js'
import { freeIpv6Address } from '../../features/dual-stack/model.js'
import { withoutMachineKeep } from '../../features/takeover/config.js'
import { pick } from '../../machine/ssh-fleet.js'
import {
  type Cluster,
  etcdMachines,
  type MachineSpec,
  type Role,
  workers,
} from '../../model/cluster.js'
import { type Problem, type ProblemError, problemError } from '../../model/problem.js'
import { type ProblemName, problemCodes } from '../../model/problem-codes.js'
import { loadOrDefault } from '../access/load.js'
import { placeOf, type Target, targetOf } from '../access/place.js'
import { findTarget } from '../access/target.js'
import type { Intent } from '../change/command.js'
import { change } from '../change/path.js'
import type { ApplyOptions } from '../options.js'
import { applying } from '../reconcile/apply.js'
import { previousMachines } from '../reconcile/machines/previous-machines.js'
import type { ApplyResult } from '../reconcile/run/run-round.js'
import { type EditedFile, editClusterFile } from './edit-cluster-file.js'

export interface NewMachine {
  name: string
  /** Optional for machines in a lab. Default: a free address. */
  address?: string
  /** With dual stack. The same default. */
  ipv6Address?: string
}

export interface AddRequest {
  machines: readonly NewMachine[]
  /**
   * Default: the roles of the last machine with a similar name, such as `cp-3` for `cp-4`, or
   * worker if there is none.
   */
  roles?: readonly Role[]
  /** Default: the zone with the fewest machines with these roles. */
  zone?: string
}

/** A change of the machines of a cluster. Nothing was changed yet, not even the file. */
export interface MachineChange {
  verb: string
  intent: Pick<Intent, 'file' | 'machines' | 'leaving'>
  /** The cluster after the change. */
  target: Target
  /** The cluster in the file before the edit. */
  inFile?: Cluster
  /** Saves the edited cluster file. */
  save?: () => Promise<void>
  /** Machines whose etcd data is permanently lost. */
  dataLost?: readonly string[]
}

const kindOf = (name: string): string => name.replace(/-?\d*(\..*)?$/, '')

const rolesFor = ({ machines }: Cluster, name: string): Role[] =>
  machines.findLast((machine) => machine.name !== name && kindOf(machine.name) === kindOf(name))
    ?.roles ?? ['worker']

const sameRoles = (machine: Pick<MachineSpec, 'roles'>, roles: readonly Role[]): boolean =>
  [...machine.roles].sort().join() === [...roles].sort().join()

const zoneFor = ({ machines }: Cluster, roles: readonly Role[]): string | undefined => {
  const zones = [...new Set(machines.flatMap((machine) => machine.zone ?? []))].sort()
  const count = (zone: string): number =>
    machines.filter((machine) => machine.zone === zone && sameRoles(machine, roles)).length

  return zones.reduce<string | undefined>(
    (best, zone) => (best === undefined || count(zone) < count(best) ? zone : best),
    undefined,
  )
}

/**
 * Returns the first free address after the last machine with the same roles. Skips the last two
 * addresses of the subnet, which the lab uses.
 */
const addressFor = ({ machines, endpoint, network }: Cluster, roles: readonly Role[]): string => {
  const used = new Set([endpoint.address, ...machines.map((machine) => machine.address)])
  const size = 2 ** (32 - prefixLength(network.machineSubnet))
  const last = machines.findLast((machine) => sameRoles(machine, roles)) ?? machines.at(-1)
  const start = parseAddress(last?.address ?? '') ?? 0
  const first = start - (start % size)
  const candidates = Array.from({ length: size - 4 }, (_, i) =>
    formatAddress(first + 1 + ((start - first + i) % (size - 3))),
  )

  return candidates.find((candidate) => !used.has(candidate)) ?? ''
}

/** Adds machines. Throws invalid-usage if an existing host has no address. */
export const prepareAdd = async (file: string, request: AddRequest): Promise<MachineChange> => {
  const edit = (text: string, before: Cluster): string => {
    let cluster = before
    const rows: MachineRow[] = []
    for (const { name, address, ipv6Address } of request.machines) {
      const known = before.machines.find((machine) => machine.name === name)
      // The command was interrupted and runs again.
      if (
        known &&
        (address === undefined || address === known.address || address === known.hostName)
      ) {
        continue
      }

      if (known) {
        throw problemError('machine-exists', { name, address: known.address }, { machine: name })
      }

      const roles = [...(request.roles ?? rolesFor(cluster, name))]
      const zone = request.zone ?? zoneFor(cluster, roles)
      if (address === undefined && placeOf(before) === 'hosts') {
        throw problemError('invalid-usage', {
          command: 'machine add',
          what: `${name} has no address`,
          remedy: `write the address of the host behind the name: quorate machine add ${name}=ADDRESS`,
        })
      }

      const second =
        ipv6Address ?? (placeOf(before) === 'lab' ? freeIpv6Address(cluster) : undefined)
      const row = {
        name,
        address: address ?? addressFor(cluster, roles),
        ...(second ? { ipv6Address: second } : {}),
        roles,
        ...(zone === undefined ? {} : { zone }),
      }

      rows.push(row)
      cluster = { ...cluster, machines: [...cluster.machines, row] }
    }

    return rows.length === 0 ? text : addMachines(text, rows)
  }

  return changeOf('machine add', file, [], await editClusterFile(file, edit))
}

const lastOfRole: readonly ProblemName[] = ['no-control-plane', 'no-etcd', 'no-balancer']

/**
 * Removes machines. Throws unknown-machine, removal-leaves-even-members and
 * removal-of-last-machine.
 */
export const prepareRemove = async (
  file: string,
  names: readonly string[],
): Promise<MachineChange> => {
  const listed = names.join(' ')
  const now = await loadOrDefault(file, () => {})

  // A previous command may have removed the machine from the file, but not yet from the cluster.
  const previous = await previousMachines(targetOf(now, placeOf(now)))
  for (const name of names) pick([...now.machines, ...(previous?.machines ?? [])], name)

  let members = 0

  const edit = (text: string, cluster: Cluster): string => {
    members = etcdMachines(cluster).filter((machine) => !names.includes(machine.name)).length
    if (
      workers(cluster).length > 0 &&
      workers(cluster).every((worker) => names.includes(worker.name))
    ) {
      throw problemError('removal-of-last-machine', { names: listed, role: 'worker' })
    }

    return removeMachines(text, names)
  }

  const explain = (errors: readonly Problem[]): ProblemError | undefined => {
    const isOne = (name: ProblemName): boolean =>
      errors.some((error) => error.code === problemCodes[name])

    const role = lastOfRole.find(isOne)?.replace('no-', '').replace('-', ' ')
    if (role) return problemError('removal-of-last-machine', { names: listed, role })

    return isOne('even-etcd-members')
      ? problemError('removal-leaves-even-members', { names: listed, members })
      : undefined
  }

  return changeOf('machine remove', file, names, await editClusterFile(file, edit, explain))
}

/**
 * Replaces the host of a machine. The new host has another address, but the same name and roles.
 * With dual stack, `addresses` is IPV4,IPV6.
 */
export const prepareMove = async (
  file: string,
  name: string,
  addresses: string,
): Promise<MachineChange> => {
  const [address = '', ipv6Address] = addresses.split(',')

  const edit = (text: string, cluster: Cluster): string => {
    const known = cluster.machines.find((machine) => machine.name === name)
    const isMoved = known !== undefined && address !== known.address && address !== known.hostName
    if (isMoved && known.ssh?.address !== undefined && placeOf(cluster) === 'hosts') {
      throw problemError('invalid-usage', {
        command: 'machine replace',
        what: `the ssh.address of ${name} would still lead to the previous host`,
        remedy:
          'change address and ssh.address in the file, then run: quorate apply --remove-machines',
      })
    }

    if (ipv6Address && known && !known.ipv6Address) {
      throw problemError('invalid-usage', {
        command: 'machine replace',
        what: `${name} has no ipv6Address`,
        remedy: `write --address ${address}`,
      })
    }

    if (isMoved && known.ipv6Address && !ipv6Address && placeOf(cluster) === 'hosts') {
      throw problemError('invalid-usage', {
        command: 'machine replace',
        what: `the new host of ${name} needs an IPv6 address, too`,
        remedy: `write --address ${address},IPV6`,
      })
    }

    // The new host has none of the programs that the previous one kept.
    return moveMachine(
      isMoved ? withoutMachineKeep(text, [name]) : text,
      name,
      address,
      ipv6Address,
    )
  }

  return changeOf('machine replace', file, [name], await editClusterFile(file, edit))
}

/** A host that does not answer may have it. The change then reports why it cannot be reached. */
const lacksFile = async ({ fleet }: Target, machine: string, path: string): Promise<boolean> => {
  const asking = fleet
    .machine(machine)
    .exec(['test', '-e', path], { timeoutMs: 30_000, allowFailure: true })
  return (await asking.catch(fallBackTo(undefined)))?.exit === 1
}

/**
 * Restores a machine that lost its data or was reinstalled: its etcd member is removed and joins
 * again with a copy of the data. A member that serves is never replaced, even with a confirmation.
 * A host that has lost the kubelet that it kept gets quorate's. Throws unknown-machine.
 */
export const prepareReplace = async (
  file: string | undefined,
  name: string,
): Promise<MachineChange> => {
  const target = await findTarget(file, () => {})
  const { keep } = pick(target.cluster.machines, name)
  if (keep && file !== undefined && (await lacksFile(target, name, keep.kubelet))) {
    const edited = await editClusterFile(file, (text) => withoutMachineKeep(text, [name]))
    return {
      ...changeOf('machine replace', file, [], edited),
      intent: { file, machines: [name] },
      dataLost: [name],
    }
  }

  return {
    verb: 'machine replace',
    intent: { file, machines: [name] },
    target,
    inFile: target.cluster,
    dataLost: [name],
  }
}

const changeOf = (
  verb: string,
  file: string,
  leaving: readonly string[],
  { cluster, inFile, save }: EditedFile,
): MachineChange => ({
  verb,
  intent: { file, leaving },
  target: targetOf(cluster, placeOf(cluster)),
  inFile,
  save,
})

/** Changes the cluster and measures the outage for clients. */
export const applyMachineChange = (
  { verb, intent, target, inFile, save, dataLost = [] }: MachineChange,
  options: ApplyOptions,
): Promise<ApplyResult> =>
  change(
    applying(verb, intent, { inFile, dataLost, measure: true, onAccepted: save }),
    target,
    options,
  )

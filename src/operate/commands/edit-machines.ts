// `quorate machine add`, `remove` and `replace`. Each `prepare` function edits the cluster file in
// memory, and `applyMachineChange` saves and applies the result.

import { formatAddress, getPrefixLength, parseAddress } from '../../base/ipv4.js'
import { fallBackTo } from '../../base/trace.js'
import {
  addMachines,
  type MachineRow,
  moveMachine,
  removeMachines,
} from '../../config/edit-machines.js'
import { keepDisabledAddons } from '../../features/addons/operate/disabled-addons.js'
import { findFreeIpv6Address } from '../../features/dual-stack/model.js'
import { withoutMachineKeep } from '../../features/takeover/config.js'
import { getMachineByName } from '../../machine/ssh-fleet.js'
import {
  type Cluster,
  etcdMachines,
  type MachineSpec,
  type Role,
  workers,
} from '../../model/cluster.js'
import { type Problem, type ProblemError, problemError } from '../../model/problem.js'
import { type ProblemName, problemCodes } from '../../model/problem-codes.js'
import { chooseProviderName, createTarget, type Target } from '../access/cluster-target.js'
import { findTarget } from '../access/find-target.js'
import { loadClusterOrDefault } from '../access/load.js'
import type { Intent } from '../change/command.js'
import { runChange } from '../change/path.js'
import type { ApplyOptions } from '../options.js'
import { buildApplyCommand } from '../reconcile/apply.js'
import { findPreviousMachines } from '../reconcile/machines/previous-machines.js'
import type { ApplyResult } from '../reconcile/run/run-round.js'
import { type EditedFile, editClusterFile } from './edit-cluster-file.js'

export interface NewMachine {
  name: string
  /** Optional for machines in a lab. Default: a free address. */
  address?: string
  /** For a dual-stack cluster. Default in a lab: a free address. */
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

/** A prepared change to a cluster's machines. Nothing has changed yet, not even the file. */
export interface MachineChange {
  /** The command name, such as `machine add`. */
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

/** For example, `cp` for `cp-3.example.com`. */
const getNamePrefix = (name: string): string => name.replace(/-?\d*(\..*)?$/, '')

const inferRoles = ({ machines }: Cluster, name: string): Role[] => {
  const prefix = getNamePrefix(name)
  const sibling = machines.findLast(
    (machine) => machine.name !== name && getNamePrefix(machine.name) === prefix,
  )

  return sibling?.roles ?? ['worker']
}

const hasSameRoles = (machine: Pick<MachineSpec, 'roles'>, roles: readonly Role[]): boolean =>
  [...machine.roles].sort().join() === [...roles].sort().join()

const findEmptiestZone = ({ machines }: Cluster, roles: readonly Role[]): string | undefined => {
  const zones = [...new Set(machines.flatMap((machine) => machine.zone ?? []))].sort()
  const countMachines = (zone: string): number =>
    machines.filter((machine) => machine.zone === zone && hasSameRoles(machine, roles)).length

  return zones.reduce<string | undefined>(
    (best, zone) => (best === undefined || countMachines(zone) < countMachines(best) ? zone : best),
    undefined,
  )
}

/**
 * Returns the first free address after the last machine with the same roles. Skips the last two
 * addresses of the subnet, which the lab uses.
 */
const findFreeAddress = (
  { machines, endpoint, network }: Cluster,
  roles: readonly Role[],
): string => {
  const usedAddresses = new Set([endpoint.address, ...machines.map((machine) => machine.address)])
  const subnetSize = 2 ** (32 - getPrefixLength(network.machineSubnet))
  const lastMachine =
    machines.findLast((machine) => hasSameRoles(machine, roles)) ?? machines.at(-1)
  const lastAddress = parseAddress(lastMachine?.address ?? '') ?? 0
  const subnetStart = lastAddress - (lastAddress % subnetSize)

  // Without the network address and the last two. The search wraps around within this range.
  const usableCount = subnetSize - 3
  const firstUsable = subnetStart + 1
  const nextIndex = lastAddress - subnetStart
  const candidates = Array.from({ length: usableCount - 1 }, (_, i) =>
    formatAddress(firstUsable + ((nextIndex + i) % usableCount)),
  )

  return candidates.find((candidate) => !usedAddresses.has(candidate)) ?? ''
}

const hasAddress = (machine: MachineSpec, address: string): boolean =>
  address === machine.address || address === machine.hostName

/** Fills in the defaults for a new machine. */
const buildMachineRow = (
  cluster: Cluster,
  machine: NewMachine,
  request: AddRequest,
): MachineRow & MachineSpec => {
  const { name, address } = machine
  const roles = [...(request.roles ?? inferRoles(cluster, name))]
  const zone = request.zone ?? findEmptiestZone(cluster, roles)

  if (address === undefined && chooseProviderName(cluster) === 'hosts') {
    throw problemError('invalid-usage', {
      command: 'machine add',
      what: `${name} has no address`,
      remedy: `write the address of the host behind the name: quorate machine add ${name}=ADDRESS`,
    })
  }

  const ipv6Address =
    machine.ipv6Address ??
    (chooseProviderName(cluster) === 'lab' ? findFreeIpv6Address(cluster) : undefined)

  return {
    name,
    address: address ?? findFreeAddress(cluster, roles),
    ...(ipv6Address ? { ipv6Address } : {}),
    roles,
    ...(zone === undefined ? {} : { zone }),
  }
}

/** Prepares the addition of machines. Throws invalid-usage if a host has no address. */
export const prepareAdd = async (file: string, request: AddRequest): Promise<MachineChange> => {
  const edit = (text: string, original: Cluster): string => {
    let cluster = original
    const rows: MachineRow[] = []

    for (const newMachine of request.machines) {
      const { name, address } = newMachine
      const existing = original.machines.find((machine) => machine.name === name)
      if (existing) {
        // An interrupted run of this command has already added the machine.
        if (address === undefined || hasAddress(existing, address)) continue
        throw problemError('machine-exists', { name, address: existing.address }, { machine: name })
      }

      const row = buildMachineRow(cluster, newMachine, request)
      rows.push(row)
      cluster = { ...cluster, machines: [...cluster.machines, row] }
    }

    return rows.length === 0 ? text : addMachines(text, rows)
  }

  return toMachineChange('machine add', file, [], await editClusterFile(file, edit))
}

const missingRoleProblems: readonly ProblemName[] = ['no-control-plane', 'no-etcd', 'no-balancer']

/**
 * Prepares the removal of machines. Throws unknown-machine, removal-leaves-even-members and
 * removal-of-last-machine.
 */
export const prepareRemove = async (
  file: string,
  names: readonly string[],
): Promise<MachineChange> => {
  const nameList = names.join(' ')
  const currentCluster = await loadClusterOrDefault(file, () => {})

  // A previous command may have removed the machine from the file, but not yet from the cluster, so
  // accept those names too.
  const previous = await findPreviousMachines(
    createTarget(currentCluster, chooseProviderName(currentCluster)),
  )
  for (const name of names) {
    getMachineByName([...currentCluster.machines, ...(previous?.machines ?? [])], name)
  }

  let remainingMembers = 0

  const edit = (text: string, cluster: Cluster): string => {
    remainingMembers = etcdMachines(cluster).filter(
      (machine) => !names.includes(machine.name),
    ).length

    const workerMachines = workers(cluster)
    const removesAllWorkers = workerMachines.every((worker) => names.includes(worker.name))
    if (workerMachines.length > 0 && removesAllWorkers) {
      throw problemError('removal-of-last-machine', { names: nameList, role: 'worker' })
    }

    return removeMachines(text, names)
  }

  const explain = (errors: readonly Problem[]): ProblemError | undefined => {
    const hasError = (name: ProblemName): boolean =>
      errors.some((error) => error.code === problemCodes[name])

    const role = missingRoleProblems.find(hasError)?.replace('no-', '').replace('-', ' ')
    if (role) return problemError('removal-of-last-machine', { names: nameList, role })

    return hasError('even-etcd-members')
      ? problemError('removal-leaves-even-members', { names: nameList, members: remainingMembers })
      : undefined
  }

  return toMachineChange('machine remove', file, names, await editClusterFile(file, edit, explain))
}

/**
 * Prepares moving a machine to a new host. The new host has another address, but the same name and
 * roles. With dual stack, `addresses` is IPV4,IPV6.
 */
export const prepareMove = async (
  file: string,
  name: string,
  addresses: string,
): Promise<MachineChange> => {
  const [address = '', ipv6Address] = addresses.split(',')

  const edit = (text: string, cluster: Cluster): string => {
    const existing = cluster.machines.find((machine) => machine.name === name)
    const isMoved = existing !== undefined && !hasAddress(existing, address)

    if (isMoved && existing.ssh?.address !== undefined && chooseProviderName(cluster) === 'hosts') {
      throw problemError('invalid-usage', {
        command: 'machine replace',
        what: `the ssh.address of ${name} would still lead to the previous host`,
        remedy:
          'change address and ssh.address in the file, then run: quorate apply --remove-machines',
      })
    }

    if (ipv6Address && existing && !existing.ipv6Address) {
      throw problemError('invalid-usage', {
        command: 'machine replace',
        what: `${name} has no ipv6Address`,
        remedy: `write --address ${address}`,
      })
    }

    if (
      isMoved &&
      existing.ipv6Address &&
      !ipv6Address &&
      chooseProviderName(cluster) === 'hosts'
    ) {
      throw problemError('invalid-usage', {
        command: 'machine replace',
        what: `the new host of ${name} needs an IPv6 address, too`,
        remedy: `write --address ${address},IPV6`,
      })
    }

    // `keep` names binaries that the previous host retained from kubeadm. The new host has none of
    // them, so remove the field.
    const baseText = isMoved ? withoutMachineKeep(text, [name]) : text
    return moveMachine(baseText, name, address, ipv6Address)
  }

  return toMachineChange('machine replace', file, [name], await editClusterFile(file, edit))
}

/** False for an unreachable host. The change then reports why it cannot be reached. */
const isFileMissing = async (
  { fleet }: Target,
  machine: string,
  path: string,
): Promise<boolean> => {
  const test = fleet
    .machine(machine)
    .exec(['test', '-e', path], { timeoutMs: 30_000, allowFailure: true })
  return (await test.catch(fallBackTo(undefined)))?.exit === 1
}

/**
 * Prepares the rebuild of a machine that lost its data or was reinstalled: its etcd member is
 * removed and rejoins with a copy of the data. A member that is serving is never replaced, even
 * with a confirmation. If the host has lost the kubelet that it kept in a takeover, it gets
 * quorate's kubelet. Throws unknown-machine.
 */
export const prepareReplace = async (
  file: string | undefined,
  name: string,
): Promise<MachineChange> => {
  const target = await findTarget(file, () => {})
  const { keep: keptBinaries } = getMachineByName(target.cluster.machines, name)
  if (
    keptBinaries &&
    file !== undefined &&
    (await isFileMissing(target, name, keptBinaries.kubelet))
  ) {
    const editedFile = await editClusterFile(file, (text) => withoutMachineKeep(text, [name]))
    return {
      ...toMachineChange('machine replace', file, [], editedFile),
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

const toMachineChange = (
  commandName: string,
  file: string,
  leaving: readonly string[],
  { cluster, inFile, save }: EditedFile,
): MachineChange => ({
  verb: commandName,
  intent: { file, leaving },
  target: createTarget(cluster, chooseProviderName(cluster)),
  inFile,
  save,
})

/** Changes the cluster and measures the outage for clients. */
export const applyMachineChange = async (
  change: MachineChange,
  options: ApplyOptions,
): Promise<ApplyResult> => {
  const { verb: commandName, intent, save, dataLost = [] } = change
  const { target, inFile } = await keepDisabledAddons(change.target, change.inFile, options.emit)

  const scope = { inFile, dataLost, measure: true, onAccepted: save }
  return runChange(buildApplyCommand(commandName, intent, scope), target, options)
}

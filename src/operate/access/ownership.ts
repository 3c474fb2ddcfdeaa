import { fallBackTo } from '../../base/trace.js'
import type { Fleet } from '../../machine/fleet.js'
import { guestScript } from '../../machine/guest-script.js'
import type { Machine } from '../../machine/machine.js'
import type { Cluster } from '../../model/cluster.js'
import { type Problem, problem, requireNone } from '../../model/problem.js'
import { readCertificate } from '../../pki/authorities.js'
import { appliedPath, caDigests, intendedPath } from '../../render/identity.js'
import { openChange, readApplied, readIntended } from '../state/applied.js'
import { type Applied, parseChange } from '../state/change-record.js'
import { readObserved } from '../state/observed.js'
import type { Target } from './place.js'

/** The cluster that owns a machine. Absent fields: none, or not created by quorate. */
export interface Owner {
  authority?: string
  name?: string
  applied?: Applied
  /** A change that was begun after it and not completed. */
  intended?: Applied
  /** The name under which its kubelet registers. */
  node?: string
  kubeletRuns?: boolean
}

const queryOwner = async (machine: Machine): Promise<string> =>
  (await machine.sh(guestScript('observe/owner.sh'), { timeoutMs: 20_000 })).stdout

const ownerIn = (response: string, machine: string): Owner => {
  const value = (key: string): string | undefined =>
    new RegExp(`^${key} (.*)$`, 'm').exec(response)?.[1]

  const change = (key: string, path: string): Applied | undefined => {
    const text = value(key)
    return text === undefined ? undefined : parseChange(text, path, machine)
  }

  const [authority, name, node, kubelet] = ['authority', 'name', 'node', 'kubelet'].map(value)
  const applied = change('applied', appliedPath)
  const intended = openChange(applied, change('intended', intendedPath))

  return {
    ...(authority ? { authority } : {}),
    ...(name ? { name } : {}),
    ...(applied ? { applied } : {}),
    ...(intended ? { intended } : {}),
    ...(node ? { node } : {}),
    ...(kubelet ? { kubeletRuns: kubelet === 'active' } : {}),
  }
}

export const ownerOf = async (machine: Machine): Promise<Owner> =>
  ownerIn(await queryOwner(machine), machine.name)

/**
 * Undefined if the machine does not respond. Throws if it responds and its record cannot be read.
 */
export const ownerIfReached = async (machine: Machine): Promise<Owner | undefined> => {
  const response = await queryOwner(machine).catch(fallBackTo(undefined))
  return response === undefined ? undefined : ownerIn(response, machine.name)
}

/**
 * Digests of the cluster's CA, which identify its machines. Empty without keys on this computer.
 */
export const ownCAs = async ({ state }: Pick<Target, 'state'>): Promise<string[]> =>
  caDigests(
    (await readObserved(state))?.credentials.api.ca ?? (await readCertificate(state.pki)) ?? '',
  )

export interface Owners {
  /** The machines that have responded. */
  owners: ReadonlyMap<string, Owner>
  /** The others, each with its error. */
  unanswered: ReadonlyMap<string, unknown>
}

/** Throws if a machine responds and its record cannot be read. */
export const queryOwners = async (fleet: Fleet, names: readonly string[]): Promise<Owners> => {
  const responses = await Promise.allSettled(names.map((name) => queryOwner(fleet.machine(name))))
  const owners = new Map<string, Owner>()
  const unanswered = new Map<string, unknown>()

  for (const [i, response] of responses.entries()) {
    const name = names[i] ?? ''
    if (response.status === 'fulfilled') owners.set(name, ownerIn(response.value, name))
    else unanswered.set(name, response.reason)
  }

  return { owners, unanswered }
}

/** The hosts that belong to any cluster. */
export const membersOf = ({ owners }: Pick<Owners, 'owners'>): Set<string> =>
  new Set([...owners].flatMap(([name, { authority }]) => (authority === undefined ? [] : [name])))

interface Asked extends Pick<Owners, 'owners'> {
  cluster: Cluster
  authorities: readonly string[]
  applied: Applied | undefined
  intended: Applied | undefined
}

const addressOf = ({ machines }: Cluster, name: string): string =>
  machines.find((machine) => machine.name === name)?.address ?? name

/**
 * Every host must belong to this cluster or to none. Hosts that do not respond are checked later
 * (steps/machines.ts).
 */
export const foreignMachines = ({ cluster, owners, authorities }: Asked): Problem[] => {
  const members = [...owners].flatMap(([name, owner]) =>
    owner.authority === undefined ? [] : [{ name, owner }],
  )
  const foreign = members.filter(({ owner }) => !authorities.includes(owner.authority ?? ''))
  const [first] = foreign
  if (!first) return []

  // All hosts that responded belong together: they are the cluster in this file, created from
  // another computer, or with CAs that another operator replaced.
  const isWhole = members.every(
    ({ owner }) => owner.name === cluster.name && owner.authority === first.owner.authority,
  )
  if (isWhole) {
    return [
      problem('cluster-not-known-here', {
        cluster: cluster.name,
        address: addressOf(cluster, first.name),
      }),
    ]
  }

  return foreign.map(({ name, owner }) =>
    problem(
      'machine-of-another-cluster',
      { other: owner.name ?? 'another Kubernetes cluster' },
      { machine: name },
    ),
  )
}

/** No other operator may have applied a newer file. */
export const newerChange = ({ cluster, owners, applied, intended }: Asked): Problem[] => {
  const known = intended ?? applied
  // Without a CA, the host has no other part of the cluster yet.
  const records = [...owners].flatMap(([name, owner]) => {
    const record = owner.authority ? (owner.intended ?? owner.applied) : undefined
    return record ? [{ name, ...record }] : []
  })
  const [newest] = records.sort((a, b) => b.generation - a.generation)

  // If a change was killed before its record reached the hosts, this computer has a higher number.
  if (!newest || newest.at === known?.at || newest.generation < (known?.generation ?? 0)) return []

  const at = newest.at.slice(0, 16).replace('T', ' ')
  return [
    problem('cluster-changed-elsewhere', {
      cluster: cluster.name,
      by: newest.by,
      at,
      address: addressOf(cluster, newest.name),
    }),
  ]
}

/**
 * For commands that change no cluster: throws the problems of `foreignMachines` and `newerChange`.
 * Returns the hosts of this cluster.
 */
export const requireOwnership = async ({
  cluster,
  fleet,
  state,
}: Omit<Target, 'provider'>): Promise<ReadonlySet<string>> => {
  const names = cluster.machines.map(({ name }) => name)
  const [authorities, applied, intended, { owners }] = await Promise.all([
    ownCAs({ state }),
    readApplied(state),
    readIntended(state),
    queryOwners(fleet, names),
  ])

  const asked = { cluster, authorities, applied, intended, owners }
  const foreign = foreignMachines(asked)
  requireNone(foreign.length > 0 ? foreign : newerChange(asked))
  return membersOf(asked)
}

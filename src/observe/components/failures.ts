// Decides from the facts whether a component is down, and what its machine has run out of.

import { toMebibytes } from '../../base/quantity.js'
import {
  type ComponentFacts,
  type DiskFacts,
  type Exit,
  type MachineComponents,
  sharedDirectories,
} from './facts.js'

/** Completes a sentence that begins with the name of the component. */
export type ComponentFailure =
  | 'is stopped'
  | 'is masked'
  | 'is frozen'
  | 'cannot start'
  | 'does not work'
  | 'has exited'
  | 'keeps exiting'

/** Numbers differ between two runs: process IDs, ports, addresses in memory. */
export const fingerprintExit = ({ status, line }: Exit): string =>
  `${status} ${line?.text.replace(/\d+/g, '')}`

/** Whether the last run ended by itself, and was not the first to do so. */
const repeatsExit = ({
  exits: [last, previous],
  service,
  podRestarts = 0,
  wasOomKilled,
}: ComponentFacts): boolean => {
  if (!last) return false
  if (!service) return podRestarts > 0 && (last.isFatal || wasOomKilled === true)
  if (!previous || /^0$|KILL|TERM/.test(last.status ?? '')) return false

  return fingerprintExit(last) === fingerprintExit(previous)
}

/** A static pod that rejects its files or its data has done so by this age. */
const podStartupSeconds = 2

/** A component in a crash loop runs for a moment. It has recovered once it outlives its last run. */
const isBetweenCrashes = (facts: ComponentFacts): boolean => {
  const { service, process, exits } = facts
  const [last, previous] = exits
  if (!process || !last || !repeatsExit(facts)) return false
  if (!service) return process.ageSeconds <= podStartupSeconds
  if (!service.restarts || !previous) return false

  const lastRunSeconds = previous.ageSeconds - last.ageSeconds
  return lastRunSeconds < 20 && process.ageSeconds <= lastRunSeconds + 1
}

/** systemd's states of a unit that nobody has stopped. */
const startedStates = ['activating', 'active', 'reloading', 'deactivating', 'failed']

/** Undefined while the component runs, or is about to. */
export const findComponentFailure = (facts: ComponentFacts): ComponentFailure | undefined => {
  const { service, process, exits, lastError } = facts
  if (process?.isFrozen) return 'is frozen'
  if (facts.startupError) return 'does not work'
  if (process) return isBetweenCrashes(facts) ? 'keeps exiting' : undefined

  if (service?.loadState === 'masked') return 'is masked'
  if (service?.loadState === 'bad-setting') return 'cannot start'
  if (service && !startedStates.includes(service.activeState))
    return service.hasJob ? undefined : 'is stopped'
  if (!service && lastError) return 'cannot start'
  if (repeatsExit(facts)) return 'keeps exiting'

  if (service) return service.activeState === 'failed' ? 'has exited' : undefined
  return exits[0]?.isFatal ? 'has exited' : 'is stopped'
}

export interface Shortage {
  description: string
  /** What only the owner of the machine can do. */
  action: string
}

const mebibyte = 1024 ** 2

/** etcd reserves its log in files of 64 MiB, so writes can fail before a disk is full. */
const failingWritesBytes = 200 * mebibyte
const minMemoryBytes = 100 * mebibyte

const findDiskShortage = (
  { machine, paths }: MachineComponents,
  { directory, freeBytes, sizeBytes, hasFreeInodes }: DiskFacts,
  hasFailedToWrite: boolean,
): Shortage | undefined => {
  const disk = `the disk of ${directory}`
  if (paths.unmounted.includes(directory)) {
    return { description: `${disk} is not mounted`, action: `mount ${directory} on ${machine}` }
  }

  if (paths['read-only'].includes(directory)) {
    const action = `repair ${disk} on ${machine}, and mount it writable`
    return { description: `${disk} is read-only`, action }
  }

  const action = `free space on ${disk} on ${machine}`
  if (!hasFreeInodes) return { description: `${disk} is full (no free inodes)`, action }

  const minBytes = hasFailedToWrite ? failingWritesBytes : Math.min(sizeBytes / 100, 16 * mebibyte)
  if (freeBytes >= minBytes) return undefined

  return { description: `${disk} is full (${toMebibytes(freeBytes)} MiB free)`, action }
}

/** What the machine has run out of. With `component`, only what that one uses. */
export const findShortage = (
  facts: MachineComponents,
  component?: ComponentFacts,
): Shortage | undefined => {
  const line = component?.startupError ?? component?.exits[0]?.line ?? component?.lastError

  for (const disk of facts.disks) {
    const holdsData = disk.directory === component?.dataDirectory
    const isUsed = !component?.unit || holdsData || sharedDirectories.includes(disk.directory)
    const shortage = isUsed && findDiskShortage(facts, disk, holdsData && line?.topic === 'space')
    if (shortage) return shortage
  }

  const { machine, availableMemoryBytes = Number.POSITIVE_INFINITY } = facts
  if (availableMemoryBytes >= minMemoryBytes) return undefined

  return {
    description: `only ${toMebibytes(availableMemoryBytes)} MiB of memory are available`,
    action: `free memory on ${machine}`,
  }
}

/**
 * Whether a failure is more than a moment. The kubelet starts a static pod again after a single
 * exit, which is also how a controller gives up its lease and reads a new certificate.
 */
export const isLastingFailure = (facts: ComponentFacts): boolean => {
  const failure = findComponentFailure(facts)
  if (!failure) return false
  if (!facts.isStaticPod || failure === 'is frozen') return true
  if (failure === 'cannot start') return facts.lastError?.topic !== 'dependency'

  return failure === 'keeps exiting' && facts.exits[0]?.line?.topic !== 'dependency'
}

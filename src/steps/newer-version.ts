import { isNewerVersion } from '../base/version.js'
import type { MachineFacts } from '../model/observed.js'

export interface NewerVersion {
  name: string
  from: string
  to: string
}

/**
 * The named binaries that are newer in the bundle than on the machine. An older bundle replaces
 * nothing.
 */
export const findNewerBinaries = (
  names: readonly string[],
  { versions }: Pick<MachineFacts, 'versions'>,
  bundleVersions: Readonly<Record<string, string>>,
): NewerVersion[] => {
  const updates: NewerVersion[] = []
  for (const name of names) {
    const from = versions[name]
    const to = bundleVersions[name]
    if (from && to && isNewerVersion(to, from)) updates.push({ name, from, to })
  }

  return updates
}

/**
 * What an update of these binaries changes on a machine. Their service is named after the first
 * binary. The update is unfinished while that service still runs the previous one.
 */
export const planBinaryUpdate = (
  binaries: readonly [string, ...string[]],
  facts: Pick<MachineFacts, 'versions' | 'outdated'>,
  bundleVersions: Readonly<Record<string, string>>,
): { versions: NewerVersion[]; unfinished: string[] } => {
  const [service] = binaries
  const versions = findNewerBinaries(binaries, facts, bundleVersions)
  const isUnfinished = versions.length === 0 && facts.outdated?.includes(`${service}.service`)

  return { versions, unfinished: isUnfinished ? [service] : [] }
}

/**
 * For example `haproxy 2.6.12-1 becomes 2.6.12-2, the update of keepalived is not complete`. Empty
 * if there is nothing to do.
 */
export const describeVersionUpdates = (
  versions: readonly NewerVersion[],
  unfinished: readonly string[] = [],
): string =>
  [
    ...versions.map(({ name, from, to }) =>
      from ? `${name} ${from} becomes ${to}` : `${name} ${to} is new`,
    ),
    ...unfinished.map((name) => `the update of ${name} is not complete`),
  ].join(', ')

import type { MachineFacts } from '../model/observed.js'

export interface NewerVersion {
  name: string
  from: string
  to: string
}

const { compare } = new Intl.Collator('en', { numeric: true })
export const isNewer = (version: string, than: string): boolean => compare(version, than) > 0

/**
 * Those of the named programs that are newer in the bundle than on the machine. An older bundle
 * replaces nothing.
 */
export const newerPrograms = (
  names: readonly string[],
  { versions }: Pick<MachineFacts, 'versions'>,
  bundle: Readonly<Record<string, string>>,
): NewerVersion[] =>
  names.flatMap((name) => {
    const [from, to] = [versions[name], bundle[name]]
    return from && to && isNewer(to, from) ? [{ name, from, to }] : []
  })

/**
 * What an update of these programs changes on a machine. Their service has the name of the first
 * one, and may still run the previous program.
 */
export const programUpdate = (
  programs: readonly [string, ...string[]],
  facts: Pick<MachineFacts, 'versions' | 'outdated'>,
  bundle: Readonly<Record<string, string>>,
): { versions: NewerVersion[]; unfinished: string[] } => {
  const [service] = programs
  const versions = newerPrograms(programs, facts, bundle)
  return {
    versions,
    unfinished:
      versions.length === 0 && facts.outdated?.includes(`${service}.service`) ? [service] : [],
  }
}

/**
 * `haproxy 2.6.12-1 becomes 2.6.12-2, the update of keepalived is not complete`. Empty if there is
 * nothing to do.
 */
export const updateText = (
  versions: readonly NewerVersion[],
  unfinished: readonly string[] = [],
): string =>
  [
    ...versions.map(({ name, from, to }) =>
      from ? `${name} ${from} becomes ${to}` : `${name} ${to} is new`,
    ),
    ...unfinished.map((name) => `the update of ${name} is not complete`),
  ].join(', ')

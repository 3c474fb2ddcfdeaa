import type { Finding } from './finding.js'

/** Whether `RULE` or `COMPONENT/*` matches a rule. */
export const matchesRule = (pattern: string, id: string): boolean =>
  pattern.endsWith('/*') ? id.startsWith(pattern.slice(0, -1)) : pattern === id

/**
 * The rules in comments such as `# quorate-doctor: ignore etcd/quorum, etcd/plain-http because
 * ...`. They apply to the whole file.
 */
export const parseIgnoreComments = (text: string): string[] =>
  [...text.matchAll(/[#!;][ \t]?quorate-doctor:[ \t]*ignore[ \t]+(.*)/g)].flatMap(
    ([, rest = '']) => {
      const words = rest.trim().split(/[\s,]+/)
      const reasonIndex = words.findIndex((word) => !word.includes('/'))
      return words.slice(0, reasonIndex < 0 ? undefined : Math.max(1, reasonIndex))
    },
  )

/**
 * Whether an `--ignore` pattern silences a finding. The pattern can end with `@HOST`, `@FILE` or
 * `@DIRECTORY`.
 */
export const matchesIgnorePattern = (
  pattern: string,
  { rule, host, at }: Pick<Finding, 'rule' | 'host' | 'at'>,
): boolean => {
  const [name = '', ...rest] = pattern.split('@')
  const hostOrFile = rest.join('@')
  return (
    matchesRule(name, rule) &&
    (hostOrFile === '' || hostOrFile === host || `/${at?.file}/`.includes(`/${hostOrFile}/`))
  )
}

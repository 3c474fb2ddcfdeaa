import type { Finding } from './finding.js'

/** Whether `RULE` or `PROGRAM/*` names a rule. */
export const namesRule = (pattern: string, id: string): boolean =>
  pattern.endsWith('/*') ? id.startsWith(pattern.slice(0, -1)) : pattern === id

/**
 * The rules in comments such as `# quorate-doctor: ignore etcd/quorum, etcd/plain-http because
 * ...`. They apply to the whole file.
 */
export const ignoredIn = (text: string): string[] =>
  [...text.matchAll(/[#!;][ \t]?quorate-doctor:[ \t]*ignore[ \t]+(.*)/g)].flatMap(
    ([, rest = '']) => {
      const words = rest.trim().split(/[\s,]+/)
      const reason = words.findIndex((word) => !word.includes('/'))
      return words.slice(0, reason < 0 ? undefined : Math.max(1, reason))
    },
  )

/** A pattern of `--ignore` can end with `@HOST` or `@FILE`. */
export const silences = (
  pattern: string,
  { rule, host, at }: Pick<Finding, 'rule' | 'host' | 'at'>,
): boolean => {
  const [name = '', ...rest] = pattern.split('@')
  const place = rest.join('@')
  return (
    namesRule(name, rule) &&
    (place === '' || place === host || `/${at?.file}`.endsWith(`/${place}`))
  )
}

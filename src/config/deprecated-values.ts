import type { TimingName } from '../model/cluster.js'
import { type Finding, warningAt } from './finding.js'

/** Timing profiles of earlier releases, and the profile that each name means now. */
export const previousTimings: ReadonlyMap<unknown, TimingName> = new Map([['guide', 'standard']])

/**
 * Replaces the values of earlier releases in the parsed content of a cluster file, with a warning
 * for each. The content may be invalid.
 */
export const replaceDeprecatedValues = (
  content: unknown,
): { content: unknown; findings: Finding[] } => {
  const { spec } = (content ?? {}) as { spec?: { timing?: unknown } }
  const profile = previousTimings.get(spec?.timing)
  if (!profile) return { content, findings: [] }

  return {
    content: { ...(content as object), spec: { ...spec, timing: profile } },
    findings: [
      warningAt('former-timing-profile', ['spec', 'timing'], {
        found: String(spec?.timing),
        profile,
      }),
    ],
  }
}

import { nearestWord } from '../base/nearest-word.js'
import { problemError } from '../model/problem.js'
import { etcd } from './etcd/rules.js'
import { haproxy } from './haproxy/program.js'
import { keepalived } from './keepalived/program.js'
import { certificates } from './kubernetes/certificates.js'
import { kubernetes } from './kubernetes/program.js'
import { liveRules } from './live/rules.js'
import { nginx } from './nginx/program.js'
import { corosync } from './pacemaker/corosync-rules.js'
import { pacemaker } from './pacemaker/program.js'
import type { Program, Rule } from './program.js'
import { namesRule } from './silence.js'
import { systemd } from './systemd/rules.js'

/** One analyzer for each component whose files doctor reads. */
export const programs: readonly Program[] = [
  haproxy,
  nginx,
  keepalived,
  corosync,
  pacemaker,
  etcd,
  kubernetes,
  certificates,
  systemd,
]

/**
 * All rules: those in the directory of each component, and those of live/, which need a running
 * cluster instead of a file.
 */
export const rules: readonly Rule[] = [
  ...programs.flatMap((analyzer) => analyzer.rules),
  ...liveRules,
]

/** The rules that `RULE` or `COMPONENT/*` names. Throws if there is none. */
export const rulesNamed = (pattern: string): Rule[] => {
  const matches = rules.filter(({ id }) => namesRule(pattern, id))
  if (matches.length > 0) return matches

  const suggestion = nearestWord(
    pattern,
    rules.map(({ id }) => id),
  )

  throw problemError('unknown-doctor-rule', {
    rule: pattern,
    guess: suggestion ? `did you mean ${suggestion}? ` : '',
  })
}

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

/** The programs whose files doctor reads. */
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
 * All rules: those in the directory of each program, and those of live/, which need a running
 * cluster instead of a file.
 */
export const rules: readonly Rule[] = [
  ...programs.flatMap((program) => program.rules),
  ...liveRules,
]

/** The rules that `RULE` or `PROGRAM/*` names. Throws if there is none. */
export const rulesNamed = (pattern: string): Rule[] => {
  const found = rules.filter(({ id }) => namesRule(pattern, id))
  if (found.length > 0) return found

  const near = nearestWord(
    pattern,
    rules.map(({ id }) => id),
  )

  throw problemError('unknown-doctor-rule', {
    rule: pattern,
    guess: near ? `did you mean ${near}? ` : '',
  })
}

import type { ProblemName } from '../../../model/problem-codes.js'

/** An alert, before it becomes a rule. Texts are Prometheus templates. */
export interface Alert {
  name: string
  /**
   * `critical`: clients of the cluster notice it now. `warning`: they would notice the next
   * failure.
   */
  severity: 'critical' | 'warning' | 'info'
  /**
   * PromQL. The result has the label `cluster`, and other labels only if they distinguish causes.
   */
  when: string
  /** Suppresses this alert during a root cause with its own alert: `on (LABELS) EXPRESSION`. */
  unless?: readonly string[]
  for: string
  summary: string
  /** The command that the operator should run. */
  command: string
  /** The problem whose documentation page explains the alert. */
  problem: ProblemName
}

export const cluster = '{{ $labels.cluster }}'
export const machine = '{{ $labels.machine }}'

/**
 * A template that repeats `text` for each series of the alert's cluster. `expr` has %s in the place
 * of a matcher.
 */
export const forEach = (expr: string, text: string): string =>
  `{{ range $i, $one := printf \`${expr.replace('%s', 'cluster=%q')}\` $labels.cluster | query }}${text}{{ end }}`

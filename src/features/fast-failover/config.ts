import { errorAt } from '../../config/finding.js'
import type { Rule } from '../../config/rules/rule.js'
import { findProbeTiming, hasFastFailover } from './model.js'

/** Rejects `spec.fastFailover` where it cannot work. */
export const fastFailoverPossible: Rule = ({ cluster, wire }) => {
  const isHosted = wire.spec.controlPlane?.hosted !== undefined
  if (!hasFastFailover(cluster) || (!isHosted && findProbeTiming(cluster))) return []

  const reason = isHosted
    ? 'the control plane runs as pods of another cluster'
    : `nodes renew their Leases too seldom with the timing profile ${cluster.timing}`

  return [
    { ...errorAt('fast-failover-not-possible', ['spec', 'fastFailover'], { reason }), atKey: true },
  ]
}

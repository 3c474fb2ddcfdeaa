import { type Problem, problem } from '../../../model/problem.js'
import type { Identified } from '../../../operate/change/identify.js'
import { keptMachines } from '../model.js'
import { isUnfinished } from './record.js'

/**
 * These commands rely on what the takeover installs. Those that apply the file, and a restore, take
 * the cluster over on their way.
 */
export const unfinishedTakeover = ({ cluster, takeover, intent }: Identified): Problem[] =>
  isUnfinished(takeover) && (intent.kind !== 'apply' || intent.needsHealth)
    ? [problem('takeover-unfinished', { cluster: cluster.name, what: 'this command' })]
    : []

/** To the owner of an adopted cluster, `leave` may mean that only quorate leaves. */
export const keptByOwner = ({ cluster, files }: Identified): Problem[] =>
  [cluster, ...files].some((one) => keptMachines(one).length > 0)
    ? [problem('adopted-cluster-stays', { cluster: cluster.name })]
    : []

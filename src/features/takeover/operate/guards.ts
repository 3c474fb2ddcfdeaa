import { type Problem, problem } from '../../../model/problem.js'
import type { IdentifiedCluster } from '../../../operate/change/identify.js'
import { keptMachines } from '../model.js'
import { isTakeoverUnfinished } from './record.js'

/**
 * Until the takeover has finished, refuses commands that rely on what it installs. Commands that
 * apply the file, and a restore, perform the takeover themselves.
 */
export const unfinishedTakeover = ({ cluster, takeover, intent }: IdentifiedCluster): Problem[] =>
  isTakeoverUnfinished(takeover) && (intent.kind !== 'apply' || intent.needsHealth)
    ? [problem('takeover-unfinished', { cluster: cluster.name, what: 'this command' })]
    : []

/**
 * Refuses `leave` while machines have `keep`: the user of an adopted cluster may expect it to
 * remove only quorate, and not the cluster.
 */
export const refuseLeavingAdoptedCluster = ({
  cluster,
  files: recordedSpecs,
}: IdentifiedCluster): Problem[] =>
  [cluster, ...recordedSpecs].some((spec) => keptMachines(spec).length > 0)
    ? [problem('adopted-cluster-stays', { cluster: cluster.name })]
    : []

import { describeError } from '../../base/describe-error.js'
import { checkCluster, checkUntilStable } from '../../check/run-checks.js'
import { withoutMachines } from '../../model/cluster.js'
import { planReplacement, warnOfKeptNameServers } from '../../steps/coredns/name-servers.js'
import type { Session } from '../access/session.js'
import { getObserveOptions } from './check-steps.js'
import { findMoveObstacle } from './dns-placement.js'

/**
 * Warns at the end of `apply` if pods still have the wrong name servers. No step waits for these
 * checks, and the pods with which the other checks work may have started before the change.
 */
export const warnOfNameServers = async (session: Session): Promise<void> => {
  const { cluster, ctx, toleratedFailures } = session
  const options = {
    ...(await getObserveOptions(session)),
    cluster: withoutMachines(cluster, toleratedFailures?.workers ?? []),
    only: ['dns/upstreams', 'dns/nodes'],
  }
  if ((await checkCluster(options)).every(({ verdict }) => verdict !== 'False')) return

  for (const { id, verdict, problem } of await checkUntilStable(options)) {
    if (verdict !== 'False' || !problem) continue

    ctx.emit({ type: 'warned', problem: { ...problem, severity: 'warning' } })
    if (id !== 'dns/upstreams') continue

    const obstacle = findMoveObstacle(session) ?? (await planReplacement(ctx).catch(describeError))
    ctx.signal?.throwIfAborted()
    if (typeof obstacle === 'string') warnOfKeptNameServers(ctx, obstacle)
  }
}

import { describeError } from '../../base/describe-error.js'
import { checkCluster, checkUntilStable } from '../../check/run-checks.js'
import { withoutMachines } from '../../model/cluster.js'
import { formatHint } from '../../model/hint-context.js'
import { planReplacement } from '../../steps/coredns/name-servers.js'
import type { Session } from '../access/session.js'
import { getObserveOptions } from './check-steps.js'
import { findMoveObstacle } from './dns-placement.js'

/** The check advises the command that has just run, so this names what has kept it from acting. */
const adviseOnKeptReplicas = async (session: Session): Promise<{ next?: string }> => {
  const { ctx } = session
  const obstacle = findMoveObstacle(session) ?? (await planReplacement(ctx).catch(describeError))
  ctx.signal?.throwIfAborted()
  if (typeof obstacle !== 'string') return {}

  const hint = 'CoreDNS keeps its name servers: {obstacle}. Correct that, then run {apply}'
  return { next: formatHint(hint, { obstacle }) }
}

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

    const advice = id === 'dns/upstreams' ? await adviseOnKeptReplicas(session) : {}
    const data = { ...problem.data, ...advice }
    ctx.emit({ type: 'warned', problem: { ...problem, data, severity: 'warning' } })
  }
}

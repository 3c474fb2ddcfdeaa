import { fallBackTo } from '../../base/trace.js'
import { confirmCluster } from '../../check/run-checks.js'
import type { HostsNow } from '../../drill/faults/on-hosts.js'
import { dnsNodes } from '../../drill/probes/samplers/roles.js'
import { logIn } from '../access/log-in.js'
import { type Target, targetOf } from '../access/place.js'
import { withSession } from '../access/target.js'
import { observing } from '../change/claims-work.js'
import type { CommandOptions } from '../options.js'
import { rediscover } from './observe.js'

/** A survey would take a machine or a program that is down for one that does not exist. */
const presenceChecks = [
  'machines/reachable',
  'etcd/members',
  'control-plane/ready',
  'balancer/running',
  'virtual-ip',
  'nodes/ready',
]

/**
 * Surveys an observed cluster again, because its owner may have changed its configuration, and
 * stores the survey. A cluster with a failure keeps the stored one. Does not connect to any other
 * cluster.
 */
export const discoverForDrill = async (
  target: Target,
  options: CommandOptions,
): Promise<{ target: Target; now: HostsNow }> => {
  if (!target.cluster.observed) return { target, now: {} }

  const now = await withSession(targetOf(target.cluster, 'hosts'), options, async (session) => {
    await logIn(session, session.ctx.signal)
    const results = await confirmCluster({ ...(await observing(session)), only: presenceChecks })
    const dns = session.connections
      ? await dnsNodes(session.connections.anyServer).catch(fallBackTo([]))
      : []

    return { failing: results.filter(({ verdict }) => verdict !== 'True'), dns }
  })

  // The failures are not part of the plan: one may be over when the drill starts, and the drill
  // must not do more than it has shown.
  return {
    target: now.failing.length === 0 ? await rediscover(target, options) : target,
    now: { dns: now.dns },
  }
}

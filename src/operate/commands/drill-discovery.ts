import { fallBackTo } from '../../base/trace.js'
import { checkUntilStable } from '../../check/run-checks.js'
import type { HostsState } from '../../drill/faults/host-safety.js'
import { listDnsNodes } from '../../drill/probes/samplers/roles.js'
import { createTarget, type Target } from '../access/cluster-target.js'
import { withSession } from '../access/find-target.js'
import { logIn } from '../access/log-in.js'
import { getObserveOptions } from '../change/check-steps.js'
import type { ChangeOptions, CommandOptions } from '../options.js'
import { rediscover } from './observe.js'

/** These must pass first: discovery treats a machine or component that is down as nonexistent. */
const presenceChecks = [
  'machines/reachable',
  'etcd/members',
  'control-plane/ready',
  'balancer/running',
  'virtual-ip',
  'nodes/ready',
]

/**
 * Rediscovers an observed (unmanaged) cluster before a drill, because the user may have changed its
 * configuration, and stores the result. An unhealthy cluster keeps its stored record. Does not
 * connect to a cluster that quorate manages. `now` in the result lists the nodes that currently run
 * DNS.
 */
export const discoverForDrill = async (
  target: Target,
  options: CommandOptions & Pick<ChangeOptions, 'dryRun'>,
): Promise<{ target: Target; now: HostsState }> => {
  if (!target.cluster.observed) return { target, now: {} }

  const hostsTarget = createTarget(target.cluster, 'hosts')
  const { isHealthy, dns: dnsNodes } = await withSession(hostsTarget, options, async (session) => {
    await logIn(session, session.ctx.signal)
    const results = await checkUntilStable({
      ...(await getObserveOptions(session)),
      only: presenceChecks,
    })
    const dnsNodes = session.connections
      ? await listDnsNodes(session.connections.anyServer).catch(fallBackTo([]))
      : []

    return { isHealthy: results.every(({ verdict }) => verdict === 'True'), dns: dnsNodes }
  })

  // Failed checks do not narrow the plan: a failure may be over when the drill starts, and the
  // drill must not do more than the plan has shown.
  return { target: isHealthy ? await rediscover(target, options) : target, now: { dns: dnsNodes } }
}

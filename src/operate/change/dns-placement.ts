import { fallBackTo } from '../../base/trace.js'
import { checkAfterRestart } from '../../check/run-checks.js'
import { queryApiServer } from '../../drain/access.js'
import { observeThroughApi } from '../../steps/api-access.js'
import type { StepContext } from '../../steps/context.js'
import {
  findCorednsDeployment,
  hasOutdatedPods,
  isRollingOut,
  waitForCorednsDeployment,
} from '../../steps/coredns/deployment.js'
import { planReplacement, replaceOutdatedReplicas } from '../../steps/coredns/name-servers.js'
import {
  findReplicaToMove,
  rebalanceCoredns,
  waitUntilSchedulable,
} from '../../steps/coredns/rebalance.js'
import { listStandIns } from '../../steps/coredns/stand-in.js'
import type { StepWork } from '../../steps/step.js'
import type { Session } from '../access/session.js'
import { getObserveOptions } from './check-steps.js'

/** CoreDNS is not moved while these checks fail, because a new replica may not work. */
const requiredChecks = ['dns', 'nodes', 'workload']

/**
 * Why no working replica may be evicted. `failedChecks` are those that fail now, in addition to the
 * failures that the command tolerates.
 */
export const findMoveObstacle = (
  { toleratedFailures }: Session,
  failedChecks: readonly string[] = [],
): string | undefined => {
  const [skippedWorker] = toleratedFailures?.workers ?? []
  if (skippedWorker) return `${skippedWorker} is down`

  const failedCheck = [...failedChecks, ...Object.keys(toleratedFailures?.failedChecks ?? {})].find(
    (id) => requiredChecks.some((group) => id.startsWith(`${group}/`)),
  )
  return failedCheck && `the check ${failedCheck} fails`
}

/**
 * Moves CoreDNS replicas back to a node that was just uncordoned. No checks have passed before
 * this, so it runs them if there is a replica to move. It only warns if they fail.
 */
export const placeDnsAfterUncordon = async (session: Session, node: string): Promise<void> => {
  const { ctx } = session
  await waitUntilSchedulable(ctx, node)

  const replica = await findReplicaToMove(ctx)
  if (!replica) return

  const options = { ...(await getObserveOptions(session)), only: requiredChecks, withAdvice: false }
  const failures = (await checkAfterRestart(options)).filter(({ verdict }) => verdict !== 'True')
  const failedChecks = failures.map(({ id }) => id)
  const obstacle = findMoveObstacle(session, failedChecks)
  if (obstacle) {
    const hint = 'Once that is repaired, applying the cluster file moves it'
    const text = `a replica of CoreDNS stays on ${replica.spec?.nodeName}: ${obstacle}. ${hint}`
    return ctx.emit({ type: 'note', level: 'warning', text })
  }

  await rebalanceCoredns(ctx)
}

/** Why the name servers of CoreDNS give the step work. A failure to read them stops no change. */
const findNameServerWork = async (ctx: StepContext): Promise<string | undefined> => {
  const [replacement, standIns] = await Promise.all([
    planReplacement(ctx).catch(fallBackTo(undefined)),
    queryApiServer(ctx, listStandIns),
  ])
  if (typeof replacement === 'object') {
    return `replicas are replaced, to get the name servers ${replacement.servers.join(', ')}`
  }

  return standIns.length > 0 ? 'a temporary pod is left' : undefined
}

interface DnsOptions {
  /** Also replace the replicas whose name servers are outdated. */
  updatesNameServers?: boolean
}

/**
 * Completes a CoreDNS rollout, replaces outdated replicas, and moves the replicas back to the
 * workers. The checks have already passed, and run again after each of these actions.
 */
const createDnsPlacementWork = (
  session: Session,
  checks: StepWork,
  { updatesNameServers }: DnsOptions,
): StepWork => ({
  observe: async (ctx) => {
    if (findMoveObstacle(session)) return { state: 'done' }

    return observeThroughApi(ctx, async (client) => {
      const [deployment, replica, nameServerWork] = await Promise.all([
        findCorednsDeployment(client),
        findReplicaToMove(ctx),
        updatesNameServers ? findNameServerWork(ctx) : undefined,
      ])
      if (deployment && isRollingOut(deployment)) {
        return { state: 'todo', reason: 'its pods are being replaced' }
      }

      if (nameServerWork) return { state: 'todo', reason: nameServerWork }
      if (!replica) return { state: 'done' }

      return {
        state: 'todo',
        reason: `a replica moves from ${replica.spec?.nodeName} to a free worker`,
      }
    })
  },

  run: async (ctx, machine) => {
    const deployment = await queryApiServer(ctx, findCorednsDeployment)
    if (deployment && isRollingOut(deployment)) {
      // Only the checks know how many replicas can be ready while nodes are cordoned. So wait only
      // for the old pods to go, and leave readiness to the checks.
      await waitForCorednsDeployment(ctx, (current) => !hasOutdatedPods(current))
      await checks.run(ctx, machine)
    }

    const replacedReplicas = updatesNameServers ? await replaceOutdatedReplicas(ctx) : 0
    if (replacedReplicas > 0) await checks.run(ctx, machine)

    const movedReplicas = await rebalanceCoredns(ctx)
    if (movedReplicas > 0) await checks.run(ctx, machine)
  },
})

/**
 * Implements the last stage of a change, by phase id: the health checks, then CoreDNS placement.
 */
export const createFinalChecks = (
  session: Session,
  checks: StepWork,
  options: DnsOptions = {},
): Record<string, StepWork> => ({
  'claims/hold': checks,
  'dns/placement': createDnsPlacementWork(session, checks, options),
})

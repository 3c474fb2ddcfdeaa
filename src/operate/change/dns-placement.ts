import { queryApiServer } from '../../drain/access.js'
import { observeThroughApi } from '../../steps/api-access.js'
import {
  findCorednsDeployment,
  hasOutdatedPods,
  isRollingOut,
  waitForCorednsDeployment,
} from '../../steps/coredns/deployment.js'
import { findReplicaToMove, rebalanceCoredns } from '../../steps/coredns/rebalance.js'
import type { StepWork } from '../../steps/step.js'
import type { Session } from '../access/session.js'

/** CoreDNS is not moved while these checks fail, because a new replica may not work. */
const requiredChecks = /^(dns|nodes|workload)\//

/**
 * Completes a CoreDNS rollout, and moves the replicas back to the workers. The checks have already
 * passed, and run again after each of these two actions.
 */
const createDnsPlacementWork = ({ toleratedFailures }: Session, checks: StepWork): StepWork => ({
  observe: async (ctx) => {
    const hasSkippedWorkers = Boolean(toleratedFailures?.workers.length)
    const failedCheckIds = Object.keys(toleratedFailures?.failedChecks ?? {})
    const isDegraded = hasSkippedWorkers || failedCheckIds.some((id) => requiredChecks.test(id))
    if (isDegraded) return { state: 'done' }

    return observeThroughApi(ctx, async (client) => {
      const [deployment, replica] = await Promise.all([
        findCorednsDeployment(client),
        findReplicaToMove(ctx),
      ])
      if (deployment && isRollingOut(deployment)) {
        return { state: 'todo', reason: 'its pods are being replaced' }
      }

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
): Record<string, StepWork> => ({
  'claims/hold': checks,
  'dns/placement': createDnsPlacementWork(session, checks),
})

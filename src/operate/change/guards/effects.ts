// Guards that refuse a change because of what it would do to the cluster. Each evaluates the
// baseline (the health before the change) or the plan, and returns its reasons to refuse.

import { groupByRootCause } from '../../../check/causes.js'
import { listPlannedSteps, type Plan } from '../../../model/plan.js'
import { type Problem, problem } from '../../../model/problem.js'
import { problemCodes } from '../../../model/problem-codes.js'
import type { Permissions } from '../../options.js'
import { type Baseline, listFailedChecks, listImpairedMachines } from '../baseline.js'
import { findFunctionsLostWithout } from '../cluster-functions.js'
import { detectVersionChange } from '../versions.js'

/**
 * Requires a healthy cluster, for changes that restart everything. Set `exceptVersions` if the file
 * may already name the next version, and `withAbsent` if an unreachable worker could not catch up
 * with the change later.
 */
export const refuseFailedChecks = (
  baseline: Baseline,
  { exceptVersions = false, withAbsent = false } = {},
): Problem[] => {
  const checks = baseline.checks.filter(({ id }) => !exceptVersions || !id.endsWith('/versions'))
  const failures = listFailedChecks({ checks })
  const refuse = (first: string): Problem[] => [
    problem('cluster-unhealthy', {
      failed: failures.length || 1,
      total: checks.length || 1,
      first,
    }),
  ]

  const cause = groupByRootCause(failures)[0]?.result
  if (cause) return refuse(`${cause.claim} (${cause.evidence})`)
  if (checks.length === 0) return refuse('no control plane responds')

  const [unreachableWorker] = baseline.absent
  if (withAbsent && unreachableWorker) return refuse(`${unreachableWorker} does not respond`)

  return []
}

/** Requires a healthy cluster for an upgrade, and for commands that ask for one. */
export const refuseUnhealthyCluster = (baseline: Baseline): Problem[] => {
  if (baseline.intent.needsHealth) return refuseFailedChecks(baseline, { withAbsent: true })
  if (baseline.intent.kind !== 'apply') return []

  // A downgrade is often a repair, and so is resuming an interrupted upgrade. Both are therefore
  // allowed on an unhealthy cluster.
  const versionChange = detectVersionChange(baseline)
  if (!versionChange || versionChange.back || versionChange.continues) return []

  return refuseFailedChecks(baseline)
}

/**
 * Refuses to stop a machine that the cluster cannot do without. Unhealthy machines are stopped
 * first, and the next machine waits until they have recovered.
 */
export const refuseLostFunctions = (baseline: Baseline): Problem[] => {
  const { stoppedMachines = [], force } = baseline.intent
  if (force) return []

  const machines = stoppedMachines.filter((name) => !baseline.absent.includes(name))
  return machines.flatMap((machine) => {
    const losses = findFunctionsLostWithout(baseline, machine, machines)
    const withoutRedundancy = losses
      .filter(({ down: unhealthyPeers }) => unhealthyPeers.length === 0)
      .map(({ name }) => name)
    if (withoutRedundancy.length > 0) {
      return [
        problem(
          'reboot-stops-service',
          { parts: withoutRedundancy.join(' and the only ') },
          { machine },
        ),
      ]
    }

    return losses.map(({ name, down: unhealthyPeers }) =>
      problem('replacement-is-down', { part: name, down: unhealthyPeers.join(', ') }, { machine }),
    )
  })
}

/**
 * Whether the steps before the blocked one would already do harm, by replacing the key copies that
 * backups need.
 */
const isHarmful = ({ code }: Problem): boolean => code === problemCodes['encryption-change-unsafe']

/**
 * Refuses a plan with a step that cannot run, because the change would stop halfway. But applying
 * the file to a cluster or machine that does not serve may repair it. In that case only the step
 * itself fails, unless the change is harmful.
 */
export const refuseBlockedSteps = (baseline: Baseline, plan: Plan): Problem[] => {
  const isServing = baseline.checks.some(
    ({ id, verdict }) => id === 'endpoint/answers' && verdict === 'True',
  )

  const mayRepair = (machine: string): boolean => {
    if (baseline.intent.kind !== 'apply') return false
    if (!isServing) return true

    const isInFile = baseline.cluster.machines.some(({ name }) => name === machine)
    return isInFile && listImpairedMachines(baseline).includes(machine)
  }

  const refusals: Problem[] = []
  for (const { problem, machine = '', unobserved } of listPlannedSteps(plan)) {
    if (!problem || unobserved) continue
    if (isHarmful(problem) || !mayRepair(machine)) refusals.push(problem)
  }

  return refusals
}

/** Refuses to overwrite manual edits without the operator's permission. */
export const refuseOverwrittenEdits = (
  _: Baseline,
  plan: Plan,
  { overwrite }: Permissions,
): Problem[] => {
  if (overwrite) return []

  return listPlannedSteps(plan).flatMap(({ edits = [], machine }) => {
    const lostEdits = edits.filter((edit) => !edit.kept).map((edit) => edit.of)
    if (lostEdits.length === 0) return []

    return [problem('edit-in-the-way', { of: lostEdits.join(', ') }, machine ? { machine } : {})]
  })
}

/**
 * Refuses to take a last replica, a volume or an address from an application without permission.
 */
export const refuseUnacceptedLosses = (
  _: Baseline,
  plan: Plan,
  { acceptLoss }: Permissions,
): Problem[] => {
  if (acceptLoss) return []

  return listPlannedSteps(plan).flatMap(({ losses = [] }) => losses.map((loss) => loss.problem))
}

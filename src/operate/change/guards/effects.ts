import { causesOf } from '../../../check/causes.js'
import { allSteps, type Plan } from '../../../model/plan.js'
import { type Problem, problem } from '../../../model/problem.js'
import { problemCodes } from '../../../model/problem-codes.js'
import type { Permissions } from '../../options.js'
import { type Baseline, failuresOf, impairedOf } from '../baseline.js'
import { lostWithout } from '../functions.js'
import { versionsIn } from '../versions.js'

/**
 * For changes that restart everything. `exceptVersions`: the file may already contain the next
 * version. An absent worker counts only if the change cannot reach it later.
 */
export const failedChecks = (
  baseline: Baseline,
  { exceptVersions = false, withAbsent = false } = {},
): Problem[] => {
  const checks = baseline.checks.filter(({ id }) => !exceptVersions || !id.endsWith('/versions'))
  const failures = failuresOf({ checks })
  const [absent] = withAbsent ? baseline.absent : []
  const cause = causesOf(failures)[0]?.result
  const silent =
    checks.length === 0 ? 'no control plane responds' : absent && `${absent} does not respond`
  const first = cause ? `${cause.claim} (${cause.evidence})` : silent

  return first
    ? [
        problem('cluster-unhealthy', {
          failed: failures.length || 1,
          total: checks.length || 1,
          first,
        }),
      ]
    : []
}

/** A return to an older version is often a repair, and so is the rest of an interrupted upgrade. */
export const unhealthy = (baseline: Baseline): Problem[] => {
  if (baseline.intent.needsHealth) return failedChecks(baseline, { withAbsent: true })
  const version = baseline.intent.kind === 'apply' ? versionsIn(baseline) : undefined
  return version && !version.back && !version.continues ? failedChecks(baseline) : []
}

/** The machines that do not serve are stopped first, and the next one waits until they are back. */
export const lostFunctions = (baseline: Baseline): Problem[] => {
  const { stops = [], force } = baseline.intent
  const machines = force ? [] : stops.filter((name) => !baseline.absent.includes(name))
  return machines.flatMap((machine) => {
    const lost = lostWithout(baseline, machine, machines)
    const sole = lost.filter(({ down }) => down.length === 0).map(({ name }) => name)
    if (sole.length > 0) {
      return [problem('reboot-stops-service', { parts: sole.join(' and the only ') }, { machine })]
    }

    return lost.map(({ name, down }) =>
      problem('replacement-is-down', { part: name, down: down.join(', ') }, { machine }),
    )
  })
}

/**
 * The steps before such a blocked step would already do harm: they replace the copies of the keys
 * that backups need.
 */
const isHarmful = ({ code }: Problem): boolean => code === problemCodes['encryption-change-unsafe']

/**
 * A step that cannot run would stop the change in the middle. If the file is applied to a cluster
 * or a machine that does not serve, the change may be its repair: then only the step itself stops,
 * unless the file is harmful.
 */
export const blockedSteps = (baseline: Baseline, plan: Plan): Problem[] => {
  const repairs = baseline.intent.kind === 'apply'
  const serves = baseline.checks.some(
    ({ id, verdict }) => id === 'endpoint/answers' && verdict === 'True',
  )

  const impaired = repairs
    ? impairedOf(baseline).filter((name) =>
        baseline.cluster.machines.some((machine) => machine.name === name),
      )
    : []

  const mayRepair = (machine: string): boolean => (repairs && !serves) || impaired.includes(machine)
  return allSteps(plan).flatMap(({ problem, machine = '', unobserved }) =>
    problem && !unobserved && (isHarmful(problem) || !mayRepair(machine)) ? [problem] : [],
  )
}

export const overwrittenEdits = (_: Baseline, plan: Plan, { overwrite }: Permissions): Problem[] =>
  allSteps(plan).flatMap(({ edits = [], machine }) => {
    const lost = overwrite ? [] : edits.filter(({ kept }) => !kept).map(({ of }) => of)
    return lost.length > 0
      ? [problem('edit-in-the-way', { of: lost.join(', ') }, machine ? { machine } : {})]
      : []
  })

export const unacceptedLosses = (
  _: Baseline,
  plan: Plan,
  { acceptLoss }: Permissions,
): Problem[] =>
  acceptLoss ? [] : allSteps(plan).flatMap(({ losses = [] }) => losses.map((loss) => loss.problem))

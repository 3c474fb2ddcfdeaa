import { fallBackTo } from '../../base/trace.js'
import { plannedOutage } from '../../config/outage/planned.js'
import type { Cluster } from '../../model/cluster.js'
import type { Batch, Plan, PlannedStep } from '../../model/plan.js'
import { ProblemError, problem, problemError } from '../../model/problem.js'
import { withConsequences } from '../../plan/consequences.js'
import { type Circumstances, expand, type Slot } from '../../plan/expand.js'
import type { Stage } from '../../plan/phases.js'
import { type RolloutBatch, rollOut, sparingQuorum, withRunningNodes } from '../../plan/rollout.js'
import { planSteps, type RunOutcome, runSteps } from '../../run/runner.js'
import type { Step, StepWork } from '../../steps/step.js'
import { providedBy } from '../../steps/units.js'
import { bindSteps } from '../../steps/work.js'
import type { Session } from '../access/session.js'
import { gateWork } from './claims-work.js'
import { onlyPlanned } from './only-planned.js'
import { servingOf } from './serving.js'
import { withStages } from './stages.js'
import { withoutGuesses } from './without-guesses.js'

/**
 * Phases and their work. Building a cluster is one tree; replacing a machine or restoring data are
 * others.
 */
export interface Tree extends Circumstances {
  stages: readonly Stage[]
  /** Work by phase id. Phases that are not listed use steps/work.ts. */
  work: Readonly<Record<string, StepWork>>
  /**
   * Whether a machine runs, where that is known without asking it. A machine that does not run has
   * nothing to interrupt.
   */
  isRunning?: (machine: string) => Promise<boolean>
  /** Steps whose failure does not stop the command. It is in the outcome instead. */
  mayFail?: readonly string[]
  /**
   * Its plan has just found nothing to do, so the steps are reported as done without another look.
   */
  isSettled?: boolean
}

interface Prepared {
  stages: readonly Pick<Stage, 'id' | 'title'>[]
  slots: readonly Slot[]
  steps: Step[]
  batches: Batch[]
}

const rolloutStage = { id: 'rollout', title: 'Order of the change' }

/** `judged`: the cluster whose checks must hold at the gates. */
const bind = (
  session: Session,
  { work }: Tree,
  slots: readonly Slot[],
  evaluated = session.cluster,
): Step[] =>
  bindSteps(slots, session.ctx, (slot) =>
    slot.gate ? gateWork(session, slot.gate, evaluated) : work[slot.phase],
  )

/** Gates do not wait for members that later batches add. */
const withoutMembersOn = (machines: readonly string[], cluster: Cluster): Cluster => ({
  ...cluster,
  machines: cluster.machines.map((machine) =>
    machines.includes(machine.name)
      ? { ...machine, roles: machine.roles.filter((role) => role !== 'etcd') }
      : machine,
  ),
})

/** Those of the machines whose kubelet runs, and that a step can depend on. */
const runningNodes = async (
  { ctx }: Session,
  slots: readonly Slot[],
  machines: readonly string[],
): Promise<string[]> => {
  const needed = slots.flatMap((slot) => slot.needsIfRunning ?? [])
  const asked = machines.filter((name) =>
    slots.some(({ phase, machine }) => machine === name && needed.includes(phase)),
  )

  // The steps of a machine report it if it does not respond.
  const facts = await Promise.all(asked.map((name) => ctx.facts(name).catch(fallBackTo(undefined))))
  return asked.filter((_, i) => facts[i]?.units['kubelet.service'] === 'active')
}

/**
 * First finds out what the change would interrupt. Only a cluster in service needs an order;
 * otherwise all machines change at once.
 */
const prepare = async (session: Session, tree: Tree): Promise<Prepared> => {
  const { cluster, ctx } = session
  const slots = expand(cluster, tree.stages, tree)
  const steps = bind(session, tree, slots)
  const atOnce = { stages: tree.stages, slots, steps, batches: [] }

  if (tree.isSettled) {
    return {
      ...atOnce,
      steps: steps.map((step) => ({ ...step, observe: async () => ({ state: 'done' }) })),
    }
  }

  if (!(await ctx.inService())) return atOnce

  const rolling = new Set(slots.filter((slot) => slot.rollout).map((slot) => slot.id))
  const unseen = new Set<string>()
  const stopped = new Set<string>()
  if (tree.isRunning) {
    for (const { name } of cluster.machines) if (!(await tree.isRunning(name))) stopped.add(name)
  }

  const interrupting = await Promise.all(
    steps.map(async (step) => {
      if (!rolling.has(step.id) || stopped.has(step.machine ?? '')) return []

      const seen = await step.observe().catch(fallBackTo(undefined))
      if (seen) {
        return seen.state === 'todo' && seen.interrupts?.length
          ? [{ step, parts: seen.interrupts }]
          : []
      }

      // The operator has confirmed that a machine with lost data does not serve. Its change repairs
      // the cluster.
      if (!ctx.dataLost?.has(step.machine ?? '')) unseen.add(step.machine ?? '')
      // Without an observation, the change may interrupt everything that the machine provides.
      return [
        {
          step,
          parts: cluster.machines.filter(({ name }) => name === step.machine).flatMap(providedBy),
        },
      ]
    }),
  ).then((found) => found.flat())

  const responding = cluster.machines
    .map(({ name }) => name)
    .filter((name) => !stopped.has(name) && !unseen.has(name))
  const all = withRunningNodes(
    sparingQuorum(cluster, slots),
    await runningNodes(session, slots, responding),
  )

  if (interrupting.length === 0) return { ...atOnce, steps: bind(session, tree, all) }

  const machines = new Set(
    interrupting.flatMap(({ step }) => step.machine ?? []).filter((name) => !unseen.has(name)),
  )

  const serving = {
    ...(await servingOf(session, machines)),
    interrupts: new Set(interrupting.map(({ step }) => step.id)),
    unseen: [...unseen],
  }

  const ordered = rollOut(cluster, all, serving)

  const described = ({ machines, gate }: RolloutBatch): Batch => {
    const parts = interrupting
      .filter(({ step }) => machines.includes(step.machine ?? ''))
      .flatMap((one) => one.parts)
    const { lowMs, highMs, because } = plannedOutage(cluster, new Set(parts))

    return {
      machines,
      gate,
      outage: { lowMs, highMs: Number.isFinite(highMs) ? highMs : null, because },
    }
  }

  const evaluated = withoutMembersOn(serving.movedMembers, cluster)
  return {
    stages: [rolloutStage, ...tree.stages],
    slots,
    steps: bind(session, tree, ordered.slots, evaluated),
    batches: ordered.batches.map(described),
  }
}

/**
 * Returns the missing steps as data, without running them. `earlier`: steps of another tree that
 * come first.
 */
export const planTree = async (
  session: Session,
  tree: Tree,
  earlier: readonly PlannedStep[] = [],
): Promise<Plan> => {
  const { stages, slots, steps, batches } = await prepare(session, tree)
  const observed = await planSteps(steps)
  const usesFacts = slots.some(({ rollout }) => rollout)

  return {
    v: 1,
    cluster: session.cluster.name,
    stages: stages.map(({ id, title }) => ({ id, title })),
    steps: withConsequences(
      usesFacts ? await withoutGuesses(session, observed) : observed,
      slots,
      earlier,
    ),
    batches,
  }
}

/**
 * Runs the steps that `plan` names. Only the order of the machines is chosen again, because the
 * etcd leader and the virtual IP may have moved. A cluster that never served has no plan. Throws
 * the problems of all failed steps together (AggregateError), or interrupted after a requested
 * stop.
 */
export const runTree = async (
  session: Session,
  tree: Tree,
  plan: Pick<Plan, 'steps'> | undefined,
): Promise<RunOutcome> => {
  const { emit, signal } = session.ctx
  const prepared = await prepare(session, tree)
  const steps = plan ? onlyPlanned(prepared.steps, plan) : prepared.steps
  emit({ type: 'steps.planned', steps: steps.length })

  const outcome = await runSteps(steps, {
    emit: withStages(prepared, emit),
    nowMs: () => performance.now(),
    ...(signal ? { signal } : {}),
  })
  if (outcome.ok) return outcome
  if (signal?.reason instanceof ProblemError) throw signal.reason
  if (outcome.interrupted) {
    throw problemError('interrupted', {
      done: outcome.results.filter((result) => result.outcome !== 'not-run').length,
      total: outcome.results.length,
    })
  }

  if (
    outcome.results.every(
      (result) =>
        result.outcome === 'done' ||
        result.outcome === 'changed' ||
        tree.mayFail?.includes(result.step),
    )
  ) {
    return outcome
  }

  const failed = outcome.results.filter((result) => result.problem)
  const notRun = outcome.results.filter((result) => result.outcome === 'not-run').length
  const faults = failed
    .flatMap((r) => [
      r.problem ?? problem('unexpected-step-error', { reason: r.step }),
      ...(r.more ?? []),
    ])
    .map((one) => new ProblemError(one))

  throw new AggregateError([
    ...faults,
    ...unchanged(prepared, outcome),
    problemError('steps-failed', { failed: failed.length, total: outcome.results.length, notRun }),
  ])
}

/** Machines that a stopped change did not reach. They keep their previous configuration. */
const unchanged = ({ steps, batches }: Prepared, { results }: RunOutcome): ProblemError[] => {
  const reached = new Set(
    results.flatMap(({ step, outcome }) =>
      outcome === 'changed' || outcome === 'failed' ? [step] : [],
    ),
  )

  const isReached = (machine: string): boolean =>
    steps.some((step) => step.machine === machine && reached.has(step.id))

  const left = [...new Set(batches.flatMap((batch) => batch.machines))].filter(
    (machine) => !isReached(machine),
  )
  return left.length === 0 ? [] : [problemError('rollout-stopped', { machines: left.join(', ') })]
}

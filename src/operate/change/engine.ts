// Plans (`planTree`) and runs (`runTree`) the steps of a change. Each phase expands into slots, the
// nodes of the dependency graph, and a slot plus its implementation ("work") is a step. Steps that
// would interrupt a running cluster are rolled out in batches, separated by gates: steps that wait
// for health checks.

import { getOrCreate } from '../../base/get-or-create.js'
import { isInPass } from '../../base/pass.js'
import { discardError, fallBackTo } from '../../base/trace.js'
import { predictPlannedOutage } from '../../config/outage/planned.js'
import { type Cluster, withoutMachines } from '../../model/cluster.js'
import type { Batch, Plan, PlannedStep } from '../../model/plan.js'
import { combineErrors, ProblemError, problem, problemError } from '../../model/problem.js'
import { withConsequences } from '../../plan/consequences.js'
import { type ExpandOptions, expandStages, type Slot } from '../../plan/expand.js'
import type { Stage } from '../../plan/phases.js'
import {
  planRollout,
  type RolloutBatch,
  withEtcdDiskLane,
  withRunningNodes,
} from '../../plan/rollout.js'
import { planSteps, type RunOutcome, runSteps } from '../../run/runner.js'
import type { Step, StepStatus, StepWork } from '../../steps/step.js'
import { listProvidedServices } from '../../steps/units.js'
import { bindSteps } from '../../steps/work.js'
import type { Session } from '../access/session.js'
import { createGateWork } from './check-steps.js'
import { withRolloutEvents } from './rollout-events.js'
import { observeServingState } from './serving.js'
import { withStageEvents } from './stages.js'
import { blockUnplannedSteps } from './unplanned-steps.js'
import { withoutGuesses } from './without-guesses.js'

/**
 * The stages and phases of a change, with the work that each phase does. Building a cluster is one
 * tree; replacing a machine and restoring data are others.
 */
export interface StepTree extends ExpandOptions {
  stages: readonly Stage[]
  /** Work by phase id. Phases that are not listed use steps/work.ts. */
  work: Readonly<Record<string, StepWork>>
  /**
   * Whether a machine is running, if that is known without contacting it. A stopped machine has
   * nothing to interrupt.
   */
  isRunning?: (machine: string) => Promise<boolean>
  /** Steps whose failure is reported in the outcome instead of stopping the command. */
  mayFail?: readonly string[]
  /**
   * The plan has just found nothing to do, so the steps are reported as done without being observed
   * again.
   */
  isSettled?: boolean
}

/** A tree that is expanded into runnable steps for one cluster. */
interface PreparedTree {
  stages: readonly Pick<Stage, 'id' | 'title'>[]
  slots: readonly Slot[]
  steps: Step[]
  /** The order of a rolling change. Empty if all machines change at once. */
  batches: Batch[]
  /** The steps of each batch. */
  slotsByBatch?: readonly Slot[][]
}

/** A pending step, and the components that it would take out of service. */
interface Interruption {
  step: Step
  components: Readonly<ReturnType<typeof listProvidedServices>>
}

/** What a change would do to a cluster in service. */
interface Impact {
  interruptions: Interruption[]
  /** Machines on which a step could not be observed. */
  unobservedMachines: ReadonlySet<string>
}

type ObserveStep = (step: Step) => Promise<StepStatus>

const rolloutStage = { id: 'rollout', title: 'Order of the change' }

/** Gives each slot its work. The gates wait for the checks of `gateCluster`. */
const createSteps = (
  session: Session,
  { work }: StepTree,
  slots: readonly Slot[],
  gateCluster = session.cluster,
): Step[] =>
  bindSteps(slots, session.ctx, ({ gate, gateIgnores = [], phase }) =>
    gate ? createGateWork(session, gate, withoutMachines(gateCluster, gateIgnores)) : work[phase],
  )

const markAsDone = (step: Step): Step => ({ ...step, observe: async () => ({ state: 'done' }) })

const withoutEtcdRole = (cluster: Cluster, machines: readonly string[]): Cluster => ({
  ...cluster,
  machines: cluster.machines.map((machine) => {
    if (!machines.includes(machine.name)) return machine
    return { ...machine, roles: machine.roles.filter((role) => role !== 'etcd') }
  }),
})

const findStoppedMachines = async (cluster: Cluster, tree: StepTree): Promise<Set<string>> => {
  const stoppedMachines = new Set<string>()
  if (!tree.isRunning) return stoppedMachines

  for (const { name } of cluster.machines) {
    if (!(await tree.isRunning(name))) stoppedMachines.add(name)
  }

  return stoppedMachines
}

/** Finds the machines with a running kubelet, among those that another step may depend on. */
const findRunningNodes = async (
  { ctx }: Session,
  slots: readonly Slot[],
  machines: readonly string[],
): Promise<string[]> => {
  const neededPhases = slots.flatMap((slot) => slot.needsIfRunning ?? [])
  const candidates = machines.filter((name) =>
    slots.some(({ phase, machine }) => machine === name && neededPhases.includes(phase)),
  )

  // An unreachable machine is reported later, by its own steps.
  const facts = await Promise.all(
    candidates.map((name) => ctx.facts(name).catch(fallBackTo(undefined))),
  )
  return candidates.filter((_, i) => facts[i]?.units['kubelet.service'] === 'active')
}

/** Observes the steps that take part in a rollout, to find out what they would interrupt. */
const observeImpact = async (
  { cluster, ctx }: Session,
  { slots, steps }: PreparedTree,
  stoppedMachines: ReadonlySet<string>,
  observe: ObserveStep,
): Promise<Impact> => {
  const unobservedMachines = new Set<string>()

  // Without an observation, the step may interrupt everything that its machine provides.
  const assumeWorstCase = (step: Step): Interruption => {
    // The operator has confirmed that a machine with lost data does not serve, so its state is
    // known. Changing it repairs the cluster.
    const machineName = step.machine ?? ''
    if (!ctx.dataLost?.has(machineName)) unobservedMachines.add(machineName)

    const machine = cluster.machines.find(({ name }) => name === step.machine)
    return { step, components: machine ? listProvidedServices(machine) : [] }
  }

  const findInterruption = async (step: Step): Promise<Interruption | undefined> => {
    const status = await observe(step).catch(fallBackTo(undefined))
    if (!status) return assumeWorstCase(step)
    if (status.state !== 'todo' || !status.interrupts?.length) return undefined

    return { step, components: status.interrupts }
  }

  const rolloutIds = new Set(slots.filter((slot) => slot.rollout).map((slot) => slot.id))
  const rolloutSteps = steps
    .filter((step) => rolloutIds.has(step.id))
    .filter((step) => !stoppedMachines.has(step.machine ?? ''))

  const results = await Promise.all(rolloutSteps.map(findInterruption))
  return { interruptions: results.filter((result) => result !== undefined), unobservedMachines }
}

/** Adds the outage that clients should expect while a batch is changed. */
const describeBatch = (
  cluster: Cluster,
  { machines, gate }: RolloutBatch,
  interruptions: readonly Interruption[],
): Batch => {
  const components = interruptions
    .filter(({ step }) => machines.includes(step.machine ?? ''))
    .flatMap((interruption) => interruption.components)
  const { lowMs, highMs, because } = predictPlannedOutage(cluster, new Set(components))
  const zone = cluster.machines.find(({ name }) => name === machines[0])?.zone

  return {
    machines,
    ...(zone ? { zone } : {}),
    gate,
    outage: { lowMs, highMs: Number.isFinite(highMs) ? highMs : null, because },
  }
}

/** Orders the interrupted machines into batches, with health gates between them. */
const prepareRollout = async (
  session: Session,
  tree: StepTree,
  slots: readonly Slot[],
  { interruptions, unobservedMachines }: Impact,
): Promise<Omit<PreparedTree, 'slots'>> => {
  const { cluster } = session
  const interruptedMachines = interruptions
    .flatMap(({ step }) => step.machine ?? [])
    .filter((name) => !unobservedMachines.has(name))

  const servingState = await observeServingState(session, new Set(interruptedMachines))
  const skipsPodChecks = tree.stages.some((stage) => stage.interruptsAllPods)
  const rollout = planRollout(cluster, slots, {
    ...servingState,
    ...(skipsPodChecks ? { passingChecks: [] } : {}),
    interrupts: new Set(interruptions.map(({ step }) => step.id)),
    unobserved: [...unobservedMachines],
  })

  // A gate must not wait for etcd members that a later batch adds.
  const gateCluster = withoutEtcdRole(cluster, servingState.etcdRoleChanges)

  return {
    stages: [rolloutStage, ...tree.stages],
    steps: createSteps(session, tree, rollout.slots, gateCluster),
    batches: rollout.batches.map((batch) => describeBatch(cluster, batch, interruptions)),
    slotsByBatch: rollout.slotsByBatch,
  }
}

/** Expands a tree into steps that change all machines at once. */
const expandTree = (session: Session, tree: StepTree): PreparedTree => {
  const slots = expandStages(session.cluster, tree.stages, tree)
  return { stages: tree.stages, slots, steps: createSteps(session, tree, slots), batches: [] }
}

/**
 * Keeps the steps as they are, unless that would interrupt a cluster in service: then the change is
 * rolled out in batches. `observe` finds what a step would interrupt.
 */
const prepareTree = async (
  session: Session,
  tree: StepTree,
  allAtOnce: PreparedTree,
  observe: ObserveStep = (step) => step.observe(),
): Promise<PreparedTree> => {
  const { cluster, ctx } = session
  const { slots, steps } = allAtOnce

  if (tree.isSettled) return { ...allAtOnce, steps: steps.map(markAsDone) }
  if (!(await ctx.inService())) return allAtOnce

  const stoppedMachines = await findStoppedMachines(cluster, tree)
  const impact = await observeImpact(session, allAtOnce, stoppedMachines, observe)
  const reachableMachines = cluster.machines
    .map(({ name }) => name)
    .filter((name) => !stoppedMachines.has(name) && !impact.unobservedMachines.has(name))

  // In a cluster in service, steps have extra dependencies even if nothing is interrupted.
  const quorumSafeSlots = withEtcdDiskLane(cluster, slots)
  const runningNodes = await findRunningNodes(session, slots, reachableMachines)
  const inServiceSlots = withRunningNodes(quorumSafeSlots, runningNodes)

  if (impact.interruptions.length === 0) {
    return { ...allAtOnce, steps: createSteps(session, tree, inServiceSlots) }
  }

  const rollout = await prepareRollout(session, tree, inServiceSlots, impact)
  return { ...rollout, slots }
}

/**
 * Starts to observe all steps, each only once. So the batches and the entries of a plan
 * agree, and the entries need not wait for the batches.
 */
const startObserving = (steps: readonly Step[]): ObserveStep => {
  const statuses = new Map<string, Promise<StepStatus>>()
  const observe: ObserveStep = (step) => getOrCreate(statuses, step.id, () => step.observe())

  // A failure becomes the entry of its step.
  for (const step of steps) observe(step).catch(discardError)

  return observe
}

/**
 * Observes the steps of a tree and returns them as a plan, without running them. `earlierSteps`
 * belong to another tree that runs first.
 */
export const planTree = async (
  session: Session,
  tree: StepTree,
  earlierSteps: readonly PlannedStep[] = [],
): Promise<Plan> => {
  const allAtOnce = expandTree(session, tree)
  const observe = startObserving(allAtOnce.steps)

  // No observation may outlast the session, even if the steps cannot be ordered.
  const awaitObservations = (): Promise<unknown> => Promise.allSettled(allAtOnce.steps.map(observe))
  const preparation = prepareTree(session, tree, allAtOnce, observe)
  const { stages, slots, steps, batches } = await preparation.finally(awaitObservations)

  const observedSteps = await planSteps(
    steps.map((step) => ({ ...step, observe: () => observe(step) })),
  )
  const usesFacts = slots.some(({ rollout }) => rollout)
  const plannedSteps = usesFacts ? await withoutGuesses(session, observedSteps) : observedSteps

  return {
    v: 1,
    cluster: session.cluster.name,
    stages: stages.map(({ id, title }) => ({ id, title })),
    steps: withConsequences(plannedSteps, slots, earlierSteps),
    batches,
  }
}

/** Machines that a failed rollout did not reach. They keep their previous configuration. */
const findUntouchedMachines = (
  { steps, batches }: PreparedTree,
  { results }: RunOutcome,
): string[] => {
  const attempts = results.filter(({ outcome }) => outcome === 'changed' || outcome === 'failed')
  const attemptedIds = new Set(attempts.map(({ step }) => step))
  const isTouched = (machine: string): boolean =>
    steps.some((step) => step.machine === machine && attemptedIds.has(step.id))

  const rolloutMachines = new Set(batches.flatMap((batch) => batch.machines))
  return [...rolloutMachines].filter((machine) => !isTouched(machine))
}

/** Collects the problems of all failed steps, followed by a summary. */
const buildRunError = (preparedTree: PreparedTree, outcome: RunOutcome): AggregateError => {
  const { results } = outcome
  const failures = results.filter((result) => result.problem)
  const errors = failures
    .flatMap((failure) => [
      failure.problem ?? problem('unexpected-step-error', { reason: failure.step }),
      ...(failure.more ?? []),
    ])
    .map((stepProblem) => new ProblemError(stepProblem))

  const untouchedMachines = findUntouchedMachines(preparedTree, outcome)
  if (untouchedMachines.length > 0) {
    errors.push(problemError('rollout-stopped', { machines: untouchedMachines.join(', ') }))
  }

  const notRun = results.filter((result) => result.outcome === 'not-run').length
  errors.push(
    problemError('steps-failed', { failed: failures.length, total: results.length, notRun }),
  )

  return combineErrors(errors)
}

const hasOnlyAllowedFailures = ({ mayFail = [] }: StepTree, { results }: RunOutcome): boolean =>
  results
    .filter(({ outcome }) => outcome !== 'done' && outcome !== 'changed')
    .every(({ step }) => mayFail.includes(step))

/**
 * Runs the steps that `plan` lists, or all steps for a cluster that has never been in service and
 * so has no plan. Only the order of the machines is chosen again, because the etcd leader and the
 * virtual IP may have moved.
 *
 * Throws an AggregateError with the problems of all failed steps, or the problem `interrupted`
 * after a requested stop.
 */
export const runTree = async (
  session: Session,
  tree: StepTree,
  plan: Pick<Plan, 'steps'> | undefined,
): Promise<RunOutcome> => {
  if (isInPass()) throw new Error('steps must not run during a read-only pass')

  const { emit, signal } = session.ctx
  const preparedTree = await prepareTree(session, tree, expandTree(session, tree))
  const steps = plan ? blockUnplannedSteps(preparedTree.steps, plan) : preparedTree.steps
  emit({ type: 'steps.planned', steps: steps.length })

  const outcome = await runSteps(steps, {
    emit: withStageEvents(preparedTree, withRolloutEvents(preparedTree.slotsByBatch ?? [], emit)),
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

  if (hasOnlyAllowedFailures(tree, outcome)) return outcome
  throw buildRunError(preparedTree, outcome)
}

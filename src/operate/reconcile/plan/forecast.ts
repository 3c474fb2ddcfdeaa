// Plans the later rounds of a change (a round is one pass of `apply`). They start from a state that
// does not exist yet and cannot be observed, so it is predicted from the earlier rounds.

import { sha256 } from '../../../base/sha256.js'
import type { Cluster, MachineSpec } from '../../../model/cluster.js'
import type { Plan, PlannedStep } from '../../../model/plan.js'
import { buildKubeadmStamp } from '../../../steps/control-plane.js'
import type { Session } from '../../access/session.js'

type FileDigests = Readonly<Record<string, string>>

/** The plan of a round, and its predicted result, from which the next round is planned. */
export interface Forecast {
  plan: Plan
  /** The plan without its preparation steps, such as a backup. */
  phases: Plan
  cluster: Cluster
  /** IDs of the steps that this round and the earlier ones run. */
  done: ReadonlySet<string>
  /** The predicted digest of each file, by machine and path. */
  files: ReadonlyMap<string, FileDigests>
}

/** Predicts each machine's file digests after this round, if its keys exist already. */
export const predictFileDigests = async ({
  cluster,
  ctx,
}: Session): Promise<ReadonlyMap<string, FileDigests>> => {
  const entries = cluster.machines.map(async ({ name }): Promise<[string, FileDigests]> => {
    const files = (await ctx.desired(name)) ?? []
    const stamp = await buildKubeadmStamp(ctx, name)

    const digests = Object.fromEntries(files.map((file) => [file.path, sha256(file.content)]))
    if (stamp) digests[stamp.file.path] = stamp.digest
    return [name, digests]
  })

  return new Map(await Promise.all(entries))
}

/**
 * Makes the session see the machines as the earlier round will leave them. Returns the machines
 * whose files change again.
 */
export const assumeEarlierRound = async (
  { cluster, ctx }: Session,
  predictedFiles: ReadonlyMap<string, FileDigests>,
): Promise<ReadonlySet<string>> => {
  const names = cluster.machines.map(({ name }) => name)
  const comparisons = names.map(async (name) => {
    const files = predictedFiles.get(name) ?? {}
    await ctx.facts(name)
    ctx.updateCachedFacts(name, { files })

    // A new machine's files are not known yet. They list the other machines, so assume a change.
    const desiredFiles = await ctx.desired(name)
    if (!desiredFiles) return true

    return desiredFiles.some((file) => files[file.path] !== sha256(file.content))
  })

  const changesAgain = await Promise.all(comparisons)
  return new Set(names.filter((_, i) => changesAgain[i]))
}

/** Marks the steps of a later round as done if earlier rounds will have completed them. */
export const withoutCompletedSteps = (
  plan: Plan,
  completedIds: ReadonlySet<string>,
  changedMachines: ReadonlySet<string>,
): Plan => {
  const predictStep = (step: PlannedStep): PlannedStep => {
    // `claims/hold`, the final health checks, runs in every round.
    if (step.state === 'done' || !completedIds.has(step.id) || step.id === 'claims/hold') {
      return step
    }

    if (step.id.startsWith('machines/configure/') && changedMachines.has(step.machine ?? '')) {
      return { ...step, reason: 'its files change again' }
    }

    // The static pods run with the configuration of the earlier round, so their restart stays
    // pending.
    if (step.id.startsWith('control-plane/start/') && step.interrupts?.length) return step

    const { reason: _reason, problem: _problem, interrupts: _interrupts, ...rest } = step
    return { ...rest, state: 'done' }
  }

  return { ...plan, steps: plan.steps.map(predictStep) }
}

/** Plans a round that changes only the keys of these machines, in the earlier round's order. */
export const planKeyOnlyRound = (earlierPlan: Plan, machines: readonly MachineSpec[]): Plan => {
  const receivesKeys = (name: string | undefined): boolean =>
    machines.some((machine) => machine.name === name)

  const predictStep = ({
    id,
    stage,
    title,
    machine,
    needs,
    lane,
    risk,
  }: PlannedStep): PlannedStep => {
    const step = {
      id,
      stage,
      title,
      ...(machine === undefined ? {} : { machine }),
      needs,
      lane,
      risk,
    }

    if (id === 'claims/hold') return { ...step, state: 'todo', reason: 'something changed' }

    const readsKeys =
      /^(machines\/configure|control-plane\/start)\//.test(id) && receivesKeys(machine)
    if (!readsKeys && id !== 'hosted/declare') return { ...step, state: 'done' }

    return {
      ...step,
      state: 'todo',
      reason: 'other keys',
      ...(stage === 'control-plane' ? { interrupts: ['api-server'] } : {}),
    }
  }

  return {
    ...earlierPlan,
    steps: earlierPlan.steps.map(predictStep),
    batches: earlierPlan.batches.filter((batch) => batch.machines.some(receivesKeys)),
  }
}

// Ends a wait early if a component that it needs will not recover by itself.

import { type Clock, realClock } from '../../base/clock.js'
import { unlessHopeless } from '../../base/unless-hopeless.js'
import { groupByRootCause } from '../../check/causes.js'
import type { CheckResult } from '../../model/check.js'
import { etcdMachines, quorumSize } from '../../model/cluster.js'
import { ProblemError } from '../../model/problem.js'
import { affectsCheck } from '../../observe/components/catalog.js'
import type { ComponentFacts, MachineComponents } from '../../observe/components/facts.js'
import {
  findComponentFailure,
  fingerprintExit,
  isLastingFailure,
} from '../../observe/components/failures.js'
import type { StepContext } from '../context.js'
import { buildComponentProblem } from './advice.js'
import { type ComponentCause, findComponentCauses } from './causes.js'
import { collectEvidence, readComponents, selectMachines } from './evidence.js'
import { isEvidenceOfFailure, listFailedIds } from './suspects.js'
import { watchSuspects } from './watch-suspects.js'

const confirmationMs = 10_000

/** Takes a component's facts at each poll, and returns whether it has finally failed. */
export type FailureTracker = (facts: MachineComponents, component: ComponentFacts) => boolean

/** Creates the tracker for one wait. A failure is final if it has stayed the same for a while. */
export const trackFinalFailures = (clock: Clock = realClock): FailureTracker => {
  const sightings = new Map<string, { fingerprint: string; sinceMs: number }>()

  return ({ machine }, component) => {
    const key = `${machine} ${component.name}`
    if (!isLastingFailure(component)) {
      // A crash loop continues while the process runs between two crashes.
      if ((component.process?.ageSeconds ?? 0) * 1000 > confirmationMs) sightings.delete(key)
      return false
    }

    const failure = findComponentFailure(component)
    const exit = failure === 'keeps exiting' ? component.exits[0] : undefined
    if (exit?.line?.topic === 'dependency') return false

    const nowMs = clock.nowMs()
    const fingerprint = `${failure} ${exit && fingerprintExit(exit)}`
    const previous = sightings.get(key)
    const sinceMs = previous?.fingerprint === fingerprint ? previous.sinceMs : nowMs
    sightings.set(key, { fingerprint, sinceMs })

    // The kubelet can pause for five minutes, in which the cause may have been removed. Ages are
    // whole seconds, and arrive late.
    const hasFailedAgain = !exit || nowMs - exit.ageSeconds * 1000 > sinceMs + confirmationMs / 2
    const isRetried = component.service?.activeState !== 'failed'
    return nowMs - sinceMs >= confirmationMs && (hasFailedAgain || !isRetried)
  }
}

/** Returns a function that polls machines, and lists their final failures. */
export const watchComponents = (
  ctx: StepContext,
): ((machines: readonly string[]) => Promise<ComponentCause[]>) => {
  const isFinal = trackFinalFailures()

  const poll = async (machine: string): Promise<ComponentCause[]> => {
    const facts = await readComponents(ctx, machine)
    const failed = facts.components.filter((component) => isFinal(facts, component))
    if (failed.length === 0) return []

    const evidence = await collectEvidence(ctx, machine)
    return findComponentCauses(evidence).filter(({ component }) => isFinal(evidence, component))
  }

  return async (machines) => (await Promise.all(machines.map(poll))).flat()
}

/** A wait needs the components behind a check to work on `count` of `machines`; by default on one. */
export interface ComponentNeed {
  machines: readonly string[]
  checkId: string
  count?: number
  /** The wait itself starts components, so some are still stopped. */
  isStarting?: boolean
  /** The check fails as long as the wait lasts, so a component that runs can be at fault too. */
  isUnmet?: boolean
}

export const needEtcdQuorum = ({ cluster }: StepContext): ComponentNeed => {
  const machines = etcdMachines(cluster).map(({ name }) => name)
  return { machines, checkId: 'etcd/members', count: quorumSize(machines.length) }
}

/** The failures with which the need cannot be met. Empty if it still can. */
export const selectBlockingFailures = (
  { machines, checkId, count = 1, isStarting }: ComponentNeed,
  failures: readonly ComponentCause[],
): ComponentCause[] => {
  const causes = failures
    .filter(({ failure }) => !isStarting || failure !== 'is stopped')
    .filter(
      ({ machine, component }) => machines.includes(machine) && affectsCheck(component, checkId),
    )
  const failedMachines = new Set(causes.map(({ machine }) => machine))

  return machines.length - failedMachines.size < count ? causes : []
}

/** Returns a function that polls the machines, and finds the error that ends a wait with these needs. */
export const createComponentErrorFinder = (
  ctx: StepContext,
): ((needs: readonly ComponentNeed[]) => Promise<ProblemError | undefined>) => {
  const poll = watchComponents(ctx)
  const pollSuspects = watchSuspects(ctx)

  return async (needs) => {
    const names = needs.flatMap(({ machines }) => machines)
    const failedChecks = needs
      .filter(({ isUnmet }) => isUnmet)
      .map(({ checkId, machines }) => ({ id: checkId, machines: [...machines] }))

    const failures = [
      ...(await poll(selectMachines(ctx, names))),
      ...(await pollSuspects(failedChecks, [])),
    ]
    const causes = new Set(needs.flatMap((need) => selectBlockingFailures(need, failures)))
    if (causes.size === 0) return undefined

    return new ProblemError(await buildComponentProblem(ctx, [...causes]))
  }
}

/** Returns a function that takes the pending checks, and finds an edit that keeps one failing. */
export const createEditErrorFinder = (
  ctx: StepContext,
): ((pending: readonly CheckResult[]) => Promise<ProblemError | undefined>) => {
  const pollSuspects = watchSuspects(ctx)

  // A node also waits for the pods of another network plugin, which can take minutes to start.
  const mayWaitForPods = ({ id }: CheckResult): boolean =>
    id === 'nodes/ready' && ctx.cluster.network.plugin.kind !== 'routed'

  return async (pending) => {
    const rootCauses = groupByRootCause(pending)
      .map(({ result }) => result)
      .filter((result) => isEvidenceOfFailure(result) && !mayWaitForPods(result))
    const causes = await pollSuspects(rootCauses, listFailedIds(pending))
    if (causes.length === 0) return undefined

    return new ProblemError(await buildComponentProblem(ctx, causes))
  }
}

/** Runs a wait. Aborts it, and throws component-failing, once one of its needs cannot be met. */
export const unlessComponentsFail = <T>(
  ctx: StepContext,
  needs: readonly ComponentNeed[],
  wait: (signal: AbortSignal) => Promise<T>,
): Promise<T> => {
  const findError = createComponentErrorFinder(ctx)
  return unlessHopeless({ signal: ctx.signal, findError: () => findError(needs) }, wait)
}

// The part of a node's smoke test in which a new pod starts, resolves a name and reaches a Service.

import { queryApiServer } from '../../drain/access.js'
import { ProblemError } from '../../model/problem.js'
import { toTestPod } from '../../observe/probes.js'
import { findNetworkPolicy } from '../../observe/restrictions.js'
import { probeNamespace } from '../../render/probe.js'
import type { StepContext } from '../context.js'
import {
  listTargetsUnreachedByAll,
  testConnections,
  weighConnectionFailures,
} from './connections.js'
import { buildTestPod } from './manifest.js'
import {
  diagnoseTestPod,
  podFailureKeys,
  runTestPod,
  type TestFailure,
  testPodGoal,
} from './test-pod.js'
import { findReadyNode, makesRoom, toUntestableProblem, warnUntested } from './testability.js'

const { noApi, noImage, noNamespace, noRoom, notStarted, refused } = podFailureKeys

/** A node is not Ready for some seconds after its kubelet has restarted. */
const unreadyNode: TestFailure = {
  key: notStarted,
  message: 'the node is not Ready',
  finalAfterMs: 15_000,
}

const isPodFailure = ({ key }: TestFailure): boolean =>
  Object.values<string>(podFailureKeys).includes(key)

const runBaselinePod = (ctx: StepContext, machine: string): Promise<TestFailure[]> =>
  runTestPod(ctx, {
    manifest: buildTestPod(ctx.cluster, machine),
    goal: testPodGoal,
    isAccepted: ({ key }) => key === noImage || (key === refused && ctx.acceptLoss === true),
    inspect: async (client, pod) => {
      const facts = toTestPod(pod)
      if (facts.ready && facts.ip) return testConnections(client, ctx, facts)
      if (!(await findReadyNode(client, machine))) return [unreadyNode]

      return [await diagnoseTestPod(client, pod)]
    },
  })

const warnOfUnreachedTargets = async (
  ctx: StepContext,
  machine: string,
  targets: readonly string[],
): Promise<void> => {
  if (targets.length === 0) return

  const policy = await queryApiServer(ctx, (client) =>
    findNetworkPolicy(client, probeNamespace, {}),
  )
  const hint = policy ? `; the NetworkPolicy ${policy} may forbid it` : ''
  const reason = `even before the change, test pods do not reach ${targets.join(' and ')}${hint}`
  warnUntested(ctx, machine, 'connections of new pods', reason)
}

/**
 * The keys of what fails for a new pod before a change. Undefined if new pods cannot be tested.
 * Throws node-not-testable if the node is not the cause of that, unless the user accepts it.
 */
export const measureNewPods = async (
  ctx: StepContext,
  machine: string,
): Promise<string[] | undefined> => {
  const failures = await runBaselinePod(ctx, machine)
  const podFailure = failures.find(isPodFailure)
  if (!podFailure) {
    const targets = failures.map(({ key }) => key)
    await warnOfUnreachedTargets(ctx, machine, targets)
    return targets
  }

  if (podFailure.key === noRoom && (await makesRoom(ctx, machine))) {
    const targets = await queryApiServer(ctx, (client) => listTargetsUnreachedByAll(client, ctx))
    await warnOfUnreachedTargets(ctx, machine, targets)
    // Pending pods may take the new room first.
    return [...targets, noRoom]
  }

  const refusal = ctx.acceptLoss ? undefined : toUntestableProblem(machine, podFailure)
  if (refusal && (await queryApiServer(ctx, (client) => findReadyNode(client, machine)))) {
    throw new ProblemError(refusal)
  }

  return warnUntested(ctx, machine, 'new pods', `even before the change, ${podFailure.message}`)
}

/** The failures that are no evidence against a node's files. */
export const inconclusiveKeys: readonly string[] = [noApi, noRoom, refused]

/**
 * Describes what fails for a new pod, except for the `unreached` keys of the baseline. If the user
 * accepts losses, a pod that is refused or has no room is only a warning.
 */
export const findNewPodRegressions = async (
  ctx: StepContext,
  machine: string,
  { unreached }: { unreached?: string[] | undefined },
): Promise<string[]> => {
  if (!unreached) return []

  // A later step creates a namespace that somebody has deleted.
  const toleratedKeys = [...unreached, noNamespace, ...(ctx.acceptLoss ? [noRoom, refused] : [])]
  const isTolerated = ({ key }: TestFailure): boolean => toleratedKeys.includes(key)

  const failures = await runTestPod(ctx, {
    manifest: buildTestPod(ctx.cluster, machine),
    goal: testPodGoal,
    // A kubelet admits by its previous capacity until it has updated its Node.
    isAccepted: (failure) => isTolerated(failure) && failure.key !== noRoom,
    inspect: async (client, pod) => {
      const facts = toTestPod(pod)
      if (!facts.ready || !facts.ip) return [await diagnoseTestPod(client, pod)]

      const allFailures = await testConnections(client, ctx, facts)
      const newFailures = allFailures.filter((failure) => !isTolerated(failure))
      return weighConnectionFailures(client, ctx, facts, newFailures)
    },
  })

  const tolerated = failures.find(isTolerated)
  if (!tolerated) return failures.map(({ message }) => message)

  warnUntested(ctx, machine, 'new pods', tolerated.message)
  return []
}

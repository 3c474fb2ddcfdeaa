// The three parts of a node's smoke test: it would survive a reboot, a new pod works on it, and its
// applications are ready. Only what is worse than before the change counts as a regression.

import { describeError } from '../../base/describe-error.js'
import { until } from '../../base/until.js'
import { queryApiServer } from '../../drain/access.js'
import { getMachineByName } from '../../machine/ssh-fleet.js'
import { observeStartup } from '../../observe/startup.js'
import type { StepContext } from '../context.js'
import {
  type Application,
  findApplicationRegressions,
  listNodeApplications,
} from './applications.js'
import { createTestPod, podFailureKeys, type TestPodFailures } from './test-pod.js'

/** What works on a node before a change. Stored as JSON. A field is absent if it was not tested. */
export interface NodeBaseline {
  /** What would fail at the next boot. */
  boot?: string[] | undefined
  /** The targets that a new pod does not reach. */
  unreached?: string[] | undefined
  applications?: Application[] | undefined
}

const baselinePodTimeoutMs = 30_000
/** Much longer than before the change, so that a slow node is not mistaken for a broken one. */
const testPodTimeoutMs = 120_000

/** Polls until the result is final or the timeout expires, and returns the last result. */
const pollUntilFinal = <Result>(
  { signal }: StepContext,
  withinMs: number,
  poll: () => Promise<Result>,
  isFinal: (result: Result) => boolean,
): Promise<Result> => {
  let lastResult: Result

  const attempt = async (): Promise<Result | undefined> => {
    lastResult = await poll()
    return isFinal(lastResult) ? lastResult : undefined
  }

  return until({ everyMs: 400, withinMs, signal }, attempt, () => lastResult)
}

const warnUntested = (
  { emit, signal }: StepContext,
  machine: string,
  subject: string,
  reason: string | undefined,
): undefined => {
  signal?.throwIfAborted()
  emit({
    type: 'note',
    level: 'warning',
    text: `the effect of the change on ${subject} is not tested: ${reason}`,
    machine,
  })
}

const findBootFailures = async (
  ctx: StepContext,
  machine: string,
): Promise<string[] | undefined> => {
  const { cluster, fleet } = ctx
  const { boot, error } = await observeStartup(
    fleet.machine(machine),
    cluster,
    getMachineByName(cluster.machines, machine),
    { deadlineMs: 30_000 },
  )

  return boot ?? warnUntested(ctx, machine, 'a reboot', error)
}

/** Strips timestamps and process IDs, so that log messages can be compared. */
const withoutNumbers = (finding: string): string => finding.replace(/\d+/g, '')

const runTestPod = (
  ctx: StepContext,
  machine: string,
  withinMs: number,
  isFinal: (failures: TestPodFailures) => boolean,
): Promise<TestPodFailures> => {
  const pod = createTestPod(ctx, machine)
  return pollUntilFinal(ctx, withinMs, pod.poll, isFinal).finally(pod.remove)
}

const findUnreachableTargets = async (
  ctx: StepContext,
  machine: string,
): Promise<string[] | undefined> => {
  const { noRoom, refused, notStarted } = podFailureKeys
  const failures = await runTestPod(
    ctx,
    machine,
    baselinePodTimeoutMs,
    (result) => result.size === 0 || result.has(noRoom) || result.has(refused),
  )

  const cause = failures.get(noRoom) ?? failures.get(refused) ?? failures.get(notStarted)
  return cause
    ? warnUntested(ctx, machine, 'new pods', `even before the change, ${cause}`)
    : [...failures.keys()]
}

/**
 * Tests a node before a change. Changes nothing, except that `withPod` starts a test pod. What
 * cannot be tested is only a warning, because the change may be what repairs it.
 */
export const measureNodeBaseline = async (
  ctx: StepContext,
  machine: string,
  { withPod }: { withPod: boolean },
): Promise<NodeBaseline> => {
  const findApplications = (): Promise<Application[] | undefined> =>
    queryApiServer(ctx, (client) => listNodeApplications(client, machine)).catch((error: unknown) =>
      warnUntested(ctx, machine, 'applications', describeError(error)),
    )

  const [boot, unreached, applications] = await Promise.all([
    findBootFailures(ctx, machine),
    withPod ? findUnreachableTargets(ctx, machine) : undefined,
    ctx.acceptLoss ? undefined : findApplications(),
  ])

  return { boot, unreached, applications }
}

/** What would now fail at the machine's next boot, and did not in the baseline. */
export const findBootRegressions = async (
  ctx: StepContext,
  machine: string,
  { boot }: NodeBaseline,
): Promise<string[]> => {
  if (!boot) return []

  const knownFindings = boot.map(withoutNumbers)
  const findings = (await findBootFailures(ctx, machine)) ?? []

  return findings.filter((finding) => !knownFindings.includes(withoutNumbers(finding)))
}

/**
 * Tests whether a new pod still starts on the node, resolves names and reaches Services. If the
 * user accepts losing pods, a full node is tolerated too.
 */
export const findNewPodRegressions = async (
  ctx: StepContext,
  machine: string,
  { unreached }: NodeBaseline,
): Promise<string[]> => {
  if (!unreached) return []

  const toleratedKeys = ctx.acceptLoss ? [...unreached, podFailureKeys.noRoom] : unreached
  const listNewFailures = (failures: TestPodFailures): string[] =>
    [...failures].filter(([key]) => !toleratedKeys.includes(key)).map(([, message]) => message)
  const hasPassed = (failures: TestPodFailures): boolean => listNewFailures(failures).length === 0

  return listNewFailures(await runTestPod(ctx, machine, testPodTimeoutMs, hasPassed))
}

/**
 * Describes what is worse on a node than in its baseline. Stops at the first test that fails,
 * because the later ones would only fail too, and slowly.
 */
export const findNodeRegressions = async (
  ctx: StepContext,
  machine: string,
  baseline: NodeBaseline,
): Promise<string[]> => {
  for (const find of [findBootRegressions, findNewPodRegressions, findApplicationRegressions]) {
    const regressions = await find(ctx, machine, baseline)
    if (regressions.length > 0) return regressions
  }

  return []
}

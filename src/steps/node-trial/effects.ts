import { describeError } from '../../base/reason.js'
import { until } from '../../base/until.js'
import { queryApiServer } from '../../drain/access.js'
import { pick } from '../../machine/ssh-fleet.js'
import { observeStartup } from '../../observe/startup.js'
import type { StepContext } from '../context.js'
import { type Application, applicationsOn, harmedApplications } from './applications.js'
import { type Failures, newPod, podFailures } from './new-pod.js'

/** What a node can do before a change, as JSON. A member is absent if it was not tested. */
export interface NodeBaseline {
  /** What would fail at the next boot. */
  boot?: string[] | undefined
  /** The targets that a new pod does not reach. */
  unreached?: string[] | undefined
  applications?: Application[] | undefined
}

/** Much longer after the change, so that a slow node is not taken for a broken one. */
const [beforeMs, afterMs] = [30_000, 120_000]
/** Applications can need minutes to start on another node. */
const applicationsMs = 180_000

/** Looks until the result is final or the time is over, and returns the last result. */
const lasting = <Result>(
  { signal }: StepContext,
  withinMs: number,
  look: () => Promise<Result>,
  isFinal: (result: Result) => boolean,
): Promise<Result> => {
  let last: Result

  const attempt = async (): Promise<Result | undefined> => {
    last = await look()
    return isFinal(last) ? last : undefined
  }

  return until({ everyMs: 400, withinMs, signal }, attempt, () => last)
}

const untested = (
  { emit, signal }: StepContext,
  machine: string,
  what: string,
  reason: string | undefined,
): undefined => {
  signal?.throwIfAborted()
  emit({
    type: 'note',
    level: 'warning',
    text: `the effect of the change on ${what} is not tested: ${reason}`,
    machine,
  })
}

const bootFailures = async (ctx: StepContext, machine: string): Promise<string[] | undefined> => {
  const { cluster, fleet } = ctx
  const { boot, error } = await observeStartup(
    fleet.machine(machine),
    cluster,
    pick(cluster.machines, machine),
    { deadlineMs: 30_000 },
  )

  return boot ?? untested(ctx, machine, 'a reboot', error)
}

/** The messages of programs contain the time and the id of their process. */
const withoutNumbers = (finding: string): string => finding.replace(/\d+/g, '')

const tryPod = (
  ctx: StepContext,
  machine: string,
  withinMs: number,
  isFinal: (failures: Failures) => boolean,
): Promise<Failures> => {
  const pod = newPod(ctx, machine)
  return lasting(ctx, withinMs, pod.look, isFinal).finally(pod.remove)
}

const unreachedTargets = async (
  ctx: StepContext,
  machine: string,
): Promise<string[] | undefined> => {
  const { noRoom, refused, notStarted } = podFailures
  const failures = await tryPod(
    ctx,
    machine,
    beforeMs,
    (found) => found.size === 0 || found.has(noRoom) || found.has(refused),
  )

  const cause = failures.get(noRoom) ?? failures.get(refused) ?? failures.get(notStarted)
  return cause
    ? untested(ctx, machine, 'new pods', `even before the change, ${cause}`)
    : [...failures.keys()]
}

/**
 * Changes nothing but for a test pod, and that only `withPod`. Warns of what cannot be tested: the
 * change may be its repair.
 */
export const baselineOf = async (
  ctx: StepContext,
  machine: string,
  { withPod }: { withPod: boolean },
): Promise<NodeBaseline> => {
  const findApplications = (): Promise<Application[] | undefined> =>
    queryApiServer(ctx, (client) => applicationsOn(client, machine)).catch((error: unknown) =>
      untested(ctx, machine, 'applications', describeError(error)),
    )

  const [boot, unreached, applications] = await Promise.all([
    bootFailures(ctx, machine),
    withPod ? unreachedTargets(ctx, machine) : undefined,
    ctx.acceptLoss ? undefined : findApplications(),
  ])

  return { boot, unreached, applications }
}

/** Would the machine survive its next restart? */
export const harmToBoot = async (
  ctx: StepContext,
  machine: string,
  { boot }: NodeBaseline,
): Promise<string[]> => {
  const known = boot?.map(withoutNumbers)
  return (
    (known &&
      (await bootFailures(ctx, machine))?.filter(
        (finding) => !known.includes(withoutNumbers(finding)),
      )) ??
    []
  )
}

/**
 * Does a new pod start there, resolve names and reach Services? A node whose pods may end may also
 * become full.
 */
export const harmToNewPods = async (
  ctx: StepContext,
  machine: string,
  { unreached }: NodeBaseline,
): Promise<string[]> => {
  if (!unreached) return []

  const known = [...unreached, ...(ctx.acceptLoss ? [podFailures.noRoom] : [])]
  const news = (failures: Failures): string[] =>
    [...failures].flatMap(([key, words]) => (known.includes(key) ? [] : [words]))

  return news(await tryPod(ctx, machine, afterMs, (failures) => news(failures).length === 0))
}

/** Are its applications ready again? */
export const harmToApplications = async (
  ctx: StepContext,
  machine: string,
  { applications = [] }: NodeBaseline,
): Promise<string[]> => {
  if (ctx.acceptLoss || applications.length === 0) return []

  const look = (): Promise<string[]> =>
    queryApiServer(
      ctx,
      (client) => harmedApplications(client, machine, applications),
      (error) => [`the API does not answer${error ? `: ${describeError(error)}` : ''}`],
    )

  return lasting(ctx, applicationsMs, look, (lines) => lines.length === 0)
}

/**
 * What is worse on a node than at its baseline, in words. Stops at the first kind of harm, because
 * the others would only take long to follow.
 */
export const harmSince = async (
  ctx: StepContext,
  machine: string,
  baseline: NodeBaseline,
): Promise<string[]> => {
  for (const find of [harmToBoot, harmToNewPods, harmToApplications]) {
    const harm = await find(ctx, machine, baseline)
    if (harm.length > 0) return harm
  }

  return []
}

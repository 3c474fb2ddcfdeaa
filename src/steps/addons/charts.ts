import { until } from '../../base/until.js'
import { findRelease, markFailed, type Release } from '../../client/helm-release.js'
import type { KubernetesClient, KubernetesObject } from '../../client/kubernetes.js'
import { askApiServer } from '../../drain/access.js'
import type { Difference, Edit, Effects } from '../../model/plan.js'
import { ProblemError } from '../../model/problem.js'
import { problemCodes } from '../../model/problem-codes.js'
import { addonDefaults, type Chart } from '../../model/settings/addons.js'
import { unreadyOfRelease } from '../../observe/addons.js'
import { askApi, requireApi } from '../ask-api.js'
import type { StepContext } from '../context.js'
import { declare } from '../declare.js'
import { findObject } from '../edits/managed-objects.js'
import { nameOf, readRecord, recordObject } from '../edits/object-record.js'
import { requireOverwrite } from '../edits/set-aside.js'
import type { Seen, StepWork } from '../step.js'
import { type ChartInput, hasSecrets, inputOf } from './chart-input.js'
import { runHelm } from './helm.js'
import { requireAccepted } from './losses.js'
import { changeOf, firstDeleted, objectsIn, objectsOf, releasesRecord } from './releases.js'
import { readManifests } from './sets.js'

/** A release in the record. `revision` is absent while quorate changes it, and after a failure. */
interface Recorded extends KubernetesObject {
  metadata: { name: string; namespace: string }
  revision?: number
  digest?: string
  hasSecrets?: boolean
}

/** A release that the file or the record names. `chart` is absent if it has left the file. */
interface Subject {
  release: Recorded
  chart?: Chart
  recorded?: Recorded | undefined
}

interface Review extends Effects {
  /** Absent if there is nothing to do. */
  reason?: string
  revisions: Release[]
  input?: ChartInput
}

const releaseOf = ({ name, namespace = addonDefaults.namespace }: Chart): Recorded => ({
  apiVersion: 'quorate.dev/v1',
  kind: 'Release',
  metadata: { name, namespace },
})

const readReleases = async (client: KubernetesClient): Promise<Map<string, Recorded>> =>
  (await readRecord(client, releasesRecord)) as Map<string, Recorded>

/** Releases that have left the file come first, the newest first: a new release may need the names of their objects. */
const subjectsOf = async ({ cluster }: StepContext, client: KubernetesClient): Promise<Subject[]> => {
  const record = await readReleases(client)
  const wanted = (cluster.addons?.charts ?? []).map((chart) => ({
    chart,
    release: releaseOf(chart),
    recorded: record.get(nameOf(releaseOf(chart))),
  }))
  const former = [...record.values()].filter((recorded) => !wanted.some((subject) => subject.recorded === recorded))
  return [...former.reverse().map((recorded) => ({ release: recorded, recorded })), ...wanted]
}

const save = async (ctx: StepContext, release: Recorded, { isGone = false } = {}): Promise<void> => {
  const record = await askApiServer(ctx, readReleases)
  if (isGone) record.delete(nameOf(release))
  else record.set(nameOf(release), release)
  await declare(await requireApi(ctx), recordObject(releasesRecord, [...record.values()]), ctx.signal)
}

// Without --reset-values, helm keeps the previous values if there are no new ones.
const upgrade = ['--install', '--reset-values', '--create-namespace']

/** `isPlan`: a chart that helm cannot render is reported, not thrown. An earlier step may bring what it needs. */
const review = async (
  ctx: StepContext,
  client: KubernetesClient,
  { release, chart, recorded }: Subject,
  isPlan: boolean,
): Promise<Review> => {
  const [of, { namespace }] = [nameOf(release), release.metadata]
  const revisions = await findRelease(client, release.metadata)
  const [last] = revisions
  const from = objectsOf(revisions, namespace)
  const own = (action: Difference['action']): Difference => ({ of, action, lines: [] })
  if (!chart) {
    const { differences, losses } = await changeOf(client, ctx.cluster, { from, to: undefined, showsLines: false })
    return { reason: `${of} is no longer in the file`, revisions, differences: [own('delete'), ...differences], losses }
  }
  const input = await inputOf(chart)
  const isForeign = last !== undefined && (!recorded || (recorded.revision ?? last.revision) !== last.revision)
  const edits = (kept: boolean): Edit[] =>
    isForeign ? [{ of, lines: [`+revision ${last.revision}, made with helm`], field: 'spec.addons.charts', kept }] : []
  const isSame = recorded?.digest === input.digest && last !== undefined
  if (isSame && isForeign && !ctx.overwrite) return { revisions, edits: edits(true) }
  const deleted = isSame && (await firstDeleted(client, from))
  if (isSame && !isForeign && !deleted) return { revisions }
  const reason = deleted
    ? `${deleted} is missing`
    : `${of} ${!last ? 'is missing' : recorded?.digest ? 'differs' : `is ${last.status}, but not as in the file`}`
  const found = { reason, revisions, input, edits: edits(false), differences: [own(last ? 'update' : 'create')] }
  // A first installation deletes nothing, and cannot be rendered before its own kinds exist.
  if (!last && !isPlan) return found
  try {
    const args = [...input.args, ...upgrade, '--dry-run=server', '--output=json']
    const output = await runHelm(ctx, { ...input, verb: 'upgrade', release: release.metadata, args })
    // The download of a chart from a registry prints lines before the result.
    const to = objectsIn(JSON.parse(output.slice(output.search(/^\{/m))).manifest ?? '', namespace)
    const showsLines = !hasSecrets(chart) && !isForeign && !recorded?.hasSecrets
    const { differences, losses } = await changeOf(client, ctx.cluster, { from, to, showsLines })
    return { ...found, differences: [...found.differences, ...differences], losses }
  } catch (error) {
    if (!isPlan || !(error instanceof ProblemError)) throw error
    return {
      ...found,
      reason: `${reason}; its objects are not known: ${String(error.problem.data.said ?? 'helm is missing').split('\n')[0]}`,
    }
  }
}

/** helm refuses to change a release whose last change was killed. The cluster is locked, so a change of quorate no longer runs. */
const forgetKilled = async (client: KubernetesClient, { release, recorded }: Subject): Promise<void> => {
  const [last] = recorded && recorded.revision === undefined ? await findRelease(client, release.metadata) : []
  if (last?.status.startsWith('pending-')) await markFailed(client, last)
}

const reconcileRelease = async (ctx: StepContext, subject: Subject): Promise<void> => {
  const { release, chart, recorded } = subject
  await askApiServer(ctx, (client) => forgetKilled(client, subject))
  const { reason, revisions, input, edits = [], losses = [] } = await askApiServer(ctx, (client) => review(ctx, client, subject, false))
  if (!reason) return
  requireOverwrite(ctx, edits)
  requireAccepted(ctx, losses)
  if (!chart || !input) {
    if (revisions.length > 0) await runHelm(ctx, { verb: 'uninstall', release: release.metadata, args: [] })
    return save(ctx, release, { isGone: true })
  }
  await save(ctx, { ...release, hasSecrets: hasSecrets(chart) || edits.length > 0 || recorded?.hasSecrets === true })
  await runHelm(ctx, {
    ...input,
    verb: 'upgrade',
    release: release.metadata,
    args: [
      ...input.args,
      ...upgrade,
      ...(chart.wait === false ? [] : ['--wait']),
      ...(ctx.overwrite && revisions[0]?.isServerSide ? ['--force-conflicts'] : []),
    ],
    explain: () =>
      askApiServer(
        ctx,
        (client) => unreadyOfRelease(client, release.metadata),
        () => [],
      ),
  })
  const [last] = await askApiServer(ctx, (client) => findRelease(client, release.metadata))
  await save(ctx, { ...release, revision: last?.revision ?? 0, digest: input.digest, hasSecrets: hasSecrets(chart) })
}

/** The manifests are applied at the same time. Their namespaces and kinds come first, and a chart may need them. Their own step reports failures. */
const awaitKinds = async (ctx: StepContext): Promise<void> => {
  const objects = await readManifests(ctx.cluster).catch(() => [])
  const needed = objects.filter(({ kind }) => kind === 'Namespace' || kind === 'CustomResourceDefinition')
  const exist = async (client: KubernetesClient): Promise<true | undefined> =>
    (await Promise.all(needed.map((object) => findObject(client, object)))).every(Boolean) || undefined
  await until(
    { everyMs: 500, withinMs: 30_000, signal: ctx.signal },
    () => askApiServer(ctx, exist),
    () => true,
  )
}

const observeCharts = async (ctx: StepContext, client: KubernetesClient): Promise<Seen> => {
  const reviews: Review[] = []
  for (const subject of await subjectsOf(ctx, client))
    reviews.push(
      await review(ctx, client, subject, true).catch((error: unknown) => {
        // A missing secret of one chart must not hide the losses of another.
        if (!(error instanceof ProblemError) || error.problem.code !== problemCodes['secret-missing']) throw error
        return { reason: `${nameOf(subject.release)} cannot be compared without ${error.problem.data.source}`, revisions: [] }
      }),
    )
  const edits = reviews.flatMap((found) => found.edits ?? [])
  const reason = reviews.flatMap((found) => found.reason ?? []).join('; ')
  if (!reason) return { state: 'done', edits }
  const [differences, losses] = [reviews.flatMap((found) => found.differences ?? []), reviews.flatMap((found) => found.losses ?? [])]
  return { state: 'todo', reason, differences, edits, losses }
}

/** Installs, upgrades and uninstalls releases, one after another. One that fails does not stop the others. */
export const reconcileCharts: StepWork = {
  observe: async (ctx) => {
    if (await ctx.api(1500)) return askApi(ctx, (client) => observeCharts(ctx, client))
    const charts = (await ctx.inService()) ? [] : (ctx.cluster.addons?.charts ?? [])
    const differences = charts.map((chart): Difference => ({ of: nameOf(releaseOf(chart)), action: 'create', lines: [] }))
    return { state: 'todo', reason: 'no API server answers', differences }
  },
  run: async (ctx) => {
    await awaitKinds(ctx)
    const errors: unknown[] = []
    for (const subject of await askApiServer(ctx, (client) => subjectsOf(ctx, client))) {
      ctx.signal?.throwIfAborted()
      await reconcileRelease(ctx, subject).catch((error: unknown) => errors.push(error))
    }
    if (errors.length > 0) throw new AggregateError(errors)
  },
}

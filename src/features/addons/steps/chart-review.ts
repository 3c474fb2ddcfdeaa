// Works out what reconciling a Helm release would change or lose, without changing it. The "record"
// is quorate's list of the releases that it installed. An "edit" is a change by somebody else,
// which is only replaced with --overwrite.

import { isDeepStrictEqual } from 'node:util'
import { mapWithConcurrency } from '../../../base/concurrency.js'
import {
  ApiError,
  type KubernetesClient,
  type KubernetesObject,
} from '../../../client/kubernetes.js'
import { formatObjectName, getObjectKey } from '../../../client/kubernetes-object.js'
import type { Difference, Edit, Effects } from '../../../model/plan.js'
import { ProblemError } from '../../../model/problem.js'
import { problemCodes } from '../../../model/problem-codes.js'
import type { StepContext } from '../../../steps/context.js'
import { findLiveObject } from '../../../steps/edits/managed-objects.js'
import { findRelease, type Release, readReleaseSource } from '../client.js'
import { findDeletedAddonObjects } from '../observe.js'
import type { Chart } from '../settings.js'
import { type ChartInput, hasSecrets, readChartInput } from './chart-input.js'
import { type DesiredAddon, renderChart } from './desired.js'
import { createGeneratedKeysFinder } from './generated-secrets.js'
import { findRemovalLosses } from './losses.js'
import { createArrivalTest, type Departure, isDeclarationOf, planDeparture } from './moves.js'
import { type AddonOwner, getAddonOwner, getFieldManager, withOwnerMarks } from './owners.js'
import {
  diffReleaseObjects,
  isForeignRevision,
  parseReleaseObjects,
  type RecordedRelease,
} from './releases.js'

/**
 * A release in the cluster file or the record. `chart` is absent if it was removed from the file.
 */
export interface ManagedRelease {
  release: RecordedRelease
  chart?: Chart
  recorded?: RecordedRelease | undefined
}

/** An object of the chart that exists already. */
interface ExistingObject {
  declared: KubernetesObject
  live: KubernetesObject
  /** The object is moving to this chart, and still belongs to another add-on. */
  arrives: boolean
  edits: Edit[]
}

export interface ReleaseReview extends Effects {
  /** Why the release has to change. Undefined if there is nothing to do. */
  reason?: string
  /** The installed revisions, latest first. */
  revisions: Release[]
  input?: ChartInput
  /** The rendered chart. Undefined if it was not or could not be rendered. */
  desired?: DesiredAddon
  existing?: ExistingObject[]
  /** What happens to the objects that the chart no longer declares. */
  departure?: Departure
}

const field = 'spec.addons.charts'

const isKept = ({ metadata }: KubernetesObject): boolean =>
  metadata.annotations?.['helm.sh/resource-policy'] === 'keep'

const howToKeep = (): string =>
  'first apply the chart with the annotation helm.sh/resource-policy: keep on it'

interface ReleaseChange {
  owner: AddonOwner
  revisions: readonly Release[]
  from: readonly KubernetesObject[]
  to?: readonly KubernetesObject[]
}

/**
 * What helm deletes to get from one set of objects to the other. `to` is absent for an
 * uninstallation.
 */
const reviewRemoval = async (
  ctx: StepContext,
  client: KubernetesClient,
  { owner, revisions, from, to }: ReleaseChange,
): Promise<Required<Pick<ReleaseReview, 'departure' | 'differences' | 'losses'>>> => {
  const keys = new Set(to?.map(getObjectKey))
  const droppedObjects = from.filter((object) => !keys.has(getObjectKey(object)))
  const liveObjects = await mapWithConcurrency(droppedObjects, 8, (object) =>
    findLiveObject(client, object),
  )
  const previous = liveObjects.flatMap((live) => live ?? [])
  const departure = await planDeparture(ctx, client, { owner, previous, remaining: to ?? [] })

  // An upgrade reads the annotation from the live object, an uninstallation from the stored
  // manifest.
  const isKeptByHelm = (live: KubernetesObject): boolean =>
    to
      ? isKept(live)
      : droppedObjects.some((object) => isDeclarationOf(object, live) && isKept(object))
  const deleted = departure.leaving.filter((live) => !isKeptByHelm(live))
  const differences = deleted.map(
    (live): Difference => ({ of: formatObjectName(live), action: 'delete', lines: [] }),
  )

  const sources = deleted.some(({ kind }) => kind === 'Secret')
    ? await Promise.all(revisions.map((revision) => readReleaseSource(client, revision)))
    : []
  const listGeneratedKeys = createGeneratedKeysFinder(sources)

  return {
    departure,
    differences,
    losses: await findRemovalLosses(client, ctx.cluster, deleted, howToKeep, { listGeneratedKeys }),
  }
}

/**
 * Finds fields that somebody else has changed. helm's dry run sends no objects, so helm itself
 * would only hit these conflicts halfway through an upgrade.
 */
const findConflicts = async (
  client: KubernetesClient,
  declared: KubernetesObject,
  manager: string,
): Promise<Edit[]> => {
  try {
    await client.apply(declared, { manager, force: false, dryRun: true, deadlineMs: 15_000 })
    return []
  } catch (error) {
    if (!(error instanceof ApiError)) throw error

    // An earlier step may fix any other cause of rejection. If not, the upgrade reports it.
    if (error.status !== 409) return []

    const lines = error.text.split('\n').map((line) => `+${line}`)
    return [{ of: formatObjectName(declared), lines, field, kept: false }]
  }
}

const findExistingObjects = async (
  ctx: StepContext,
  client: KubernetesClient,
  owner: AddonOwner,
  { objects }: DesiredAddon,
  isServerSide: boolean,
): Promise<ExistingObject[]> => {
  const isArriving = createArrivalTest(ctx, client, owner)
  const matches = await mapWithConcurrency(
    objects,
    8,
    async (object): Promise<ExistingObject[]> => {
      const live = await findLiveObject(client, object)
      const currentOwner = live && getAddonOwner(live)
      const arrives = live !== undefined && (await isArriving(live))
      if (!currentOwner || !(arrives || currentOwner === owner)) return []

      const edits = isServerSide
        ? await findConflicts(
            client,
            withOwnerMarks(currentOwner, object),
            getFieldManager(currentOwner),
          )
        : []

      // The previous owner's step can hand the object over between the two requests. The conflicts
      // are then stale, so check it again.
      const hasMoved =
        edits.length > 0 &&
        getAddonOwner((await findLiveObject(client, object)) ?? live) !== currentOwner
      return hasMoved
        ? findExistingObjects(ctx, client, owner, { objects: [object] }, true)
        : [{ declared: withOwnerMarks(owner, object), live, arrives, edits }]
    },
  )

  return matches.flat()
}

const describeReleaseState = (
  latest: Release | undefined,
  recorded: RecordedRelease | undefined,
): string => {
  if (!latest) return 'is missing'
  return recorded?.digest ? 'differs' : `is ${latest.status}, but not as in the file`
}

/**
 * Compares a release with the cluster file. With `isPlan`, a chart that helm cannot render is
 * reported instead of thrown, because an earlier step may install what it needs.
 */
export const reviewRelease = async (
  ctx: StepContext,
  client: KubernetesClient,
  { release, chart, recorded }: ManagedRelease,
  isPlan: boolean,
): Promise<ReleaseReview> => {
  const releaseName = formatObjectName(release)
  const revisions = await findRelease(client, release.metadata)
  const [latest] = revisions
  const from = parseReleaseObjects(revisions, release)
  const installAction = latest ? 'update' : 'create'
  const releaseDifference: Difference = {
    of: releaseName,
    action: chart ? installAction : 'delete',
    lines: [],
  }

  if (!chart) {
    const removal = await reviewRemoval(ctx, client, { owner: releaseName, revisions, from })
    return {
      ...removal,
      reason: `${releaseName} is no longer in the file`,
      revisions,
      differences: [releaseDifference, ...removal.differences],
    }
  }

  const input = await readChartInput(chart)
  const isEdited = latest !== undefined && isForeignRevision(latest, recorded)
  const listEdits = (kept: boolean): Edit[] =>
    isEdited
      ? [{ of: releaseName, lines: [`+revision ${latest.revision}, made with helm`], field, kept }]
      : []

  const hasSameInput = recorded?.digest === input.digest && latest !== undefined
  const wasTried = hasSameInput || recorded?.attempt?.digest === input.digest
  if (wasTried && isEdited && !ctx.overwrite) return { revisions, edits: listEdits(true) }

  const [missingObject] = hasSameInput ? await findDeletedAddonObjects(client, from) : []
  if (hasSameInput && !isEdited && !missingObject) return { revisions }

  const reason = missingObject
    ? `${missingObject} is missing`
    : `${releaseName} ${describeReleaseState(latest, recorded)}`
  const baseReview = {
    reason,
    revisions,
    input,
    edits: listEdits(false),
    differences: [releaseDifference],
  }
  let desired: DesiredAddon

  try {
    desired = await renderChart(ctx, chart, input)
  } catch (error) {
    if (!(error instanceof ProblemError)) throw error

    // A first installation deletes nothing, and may only render once helm has created its CRDs.
    const mayNeedCrds = !latest && error.problem.code === problemCodes['helm-failed']
    if (!isPlan && !mayNeedCrds) throw error

    const { said: output, reason: cause = output ?? 'helm is missing' } = error.problem.data
    return {
      ...baseReview,
      reason: `${reason}; its objects are not known: ${String(cause).split('\n')[0]}`,
    }
  }

  const removal = await reviewRemoval(ctx, client, {
    owner: releaseName,
    revisions,
    from,
    to: desired.objects,
  })
  const existing = await findExistingObjects(
    ctx,
    client,
    releaseName,
    desired,
    latest?.isServerSide !== false,
  )

  // A conflict in the plan stops the whole command. If the chart's input is unchanged, that command
  // may be an unrelated repair, so the plan omits the conflicts.
  const conflicts = isPlan && wasTried ? [] : existing.flatMap((object) => object.edits)
  const matchesInstalledRevision =
    recorded !== undefined && isDeepStrictEqual(from, desired.objects)
  const showsLines = !hasSecrets(chart) && !isEdited && !recorded?.hasSecrets
  const changes = diffReleaseObjects(from, desired.objects, showsLines)

  const differences = [releaseDifference, ...changes, ...removal.differences]
  return {
    ...baseReview,
    ...removal,
    desired,
    existing,
    differences,
    edits: [...(matchesInstalledRevision ? [] : baseReview.edits), ...conflicts],
  }
}

import { isDeepStrictEqual } from 'node:util'
import { mapFewAtOnce } from '../../../base/few-at-once.js'
import {
  ApiError,
  type KubernetesClient,
  type KubernetesObject,
} from '../../../client/kubernetes.js'
import { keyOf, nameOf } from '../../../client/kubernetes-object.js'
import type { Difference, Edit, Effects } from '../../../model/plan.js'
import { ProblemError } from '../../../model/problem.js'
import { problemCodes } from '../../../model/problem-codes.js'
import type { StepContext } from '../../../steps/context.js'
import { findObject } from '../../../steps/edits/managed-objects.js'
import { findRelease, type Release } from '../client.js'
import { deletedOf } from '../observe.js'
import type { Chart } from '../settings.js'
import { type ChartInput, hasSecrets, inputOf } from './chart-input.js'
import { removalLosses } from './losses.js'
import { arrivalsAt, type Departure, declares, departureOf } from './moves.js'
import { managerFor, markedFor, type Owner, ownerOf } from './owners.js'
import { changesOf, isForeign, objectsOf, type Recorded } from './releases.js'
import { type Desired, renderChart } from './wanted.js'

/** A release that the file or the record names. `chart` is absent if it has left the file. */
export interface Subject {
  release: Recorded
  chart?: Chart
  recorded?: Recorded | undefined
}

/** An object of the chart that exists already. */
interface Existing {
  declared: KubernetesObject
  live: KubernetesObject
  /** It still belongs to another add-on. */
  arrives: boolean
  edits: Edit[]
}

export interface Review extends Effects {
  /** Absent if there is nothing to do. */
  reason?: string
  revisions: Release[]
  input?: ChartInput
  desired?: Desired
  existing?: Existing[]
  departure?: Departure
}

const field = 'spec.addons.charts'

const isKept = ({ metadata }: KubernetesObject): boolean =>
  metadata.annotations?.['helm.sh/resource-policy'] === 'keep'

const howToKeep = (): string =>
  'first apply the chart with the annotation helm.sh/resource-policy: keep on it'

/**
 * What helm deletes to get from one set of objects to the other. `to` is absent for an
 * uninstallation.
 */
const removalOf = async (
  ctx: StepContext,
  client: KubernetesClient,
  {
    owner,
    from,
    to,
  }: { owner: Owner; from: readonly KubernetesObject[]; to?: readonly KubernetesObject[] },
): Promise<Required<Pick<Review, 'departure' | 'differences' | 'losses'>>> => {
  const keys = new Set(to?.map(keyOf))
  const dropped = from.filter((object) => !keys.has(keyOf(object)))
  const previous = (await mapFewAtOnce(dropped, 8, (object) => findObject(client, object))).flatMap(
    (live) => live ?? [],
  )
  const departure = await departureOf(ctx, client, { owner, previous, remaining: to ?? [] })

  // An upgrade reads the annotation from the live object, an uninstallation from the stored
  // manifest.
  const deleted = departure.leaving.filter(
    (live) => !(to ? [live] : dropped.filter((object) => declares(object, live))).some(isKept),
  )
  const differences = deleted.map(
    (live): Difference => ({ of: nameOf(live), action: 'delete', lines: [] }),
  )

  return {
    departure,
    differences,
    losses: await removalLosses(client, ctx.cluster, deleted, howToKeep),
  }
}

/**
 * The dry run of helm sends no object. So helm would meet a field that somebody else has changed
 * only in the middle of its work.
 */
const conflictsOf = async (
  client: KubernetesClient,
  declared: KubernetesObject,
  manager: string,
): Promise<Edit[]> => {
  try {
    await client.apply(declared, { manager, force: false, dryRun: true, deadlineMs: 15_000 })
    return []
  } catch (error) {
    if (!(error instanceof ApiError)) throw error

    // An earlier step may repair what else rejects the request. If not, the upgrade reports it.
    return error.status === 409
      ? [
          {
            of: nameOf(declared),
            lines: error.text.split('\n').map((line) => `+${line}`),
            field,
            kept: false,
          },
        ]
      : []
  }
}

const existingOf = async (
  ctx: StepContext,
  client: KubernetesClient,
  owner: Owner,
  { objects }: Desired,
  isServerSide: boolean,
): Promise<Existing[]> => {
  const isArriving = arrivalsAt(ctx, client, owner)
  const found = await mapFewAtOnce(objects, 8, async (object): Promise<Existing[]> => {
    const live = await findObject(client, object)
    const present = live && ownerOf(live)
    const arrives = live !== undefined && (await isArriving(live))
    if (!present || !(arrives || present === owner)) return []

    const edits = isServerSide
      ? await conflictsOf(client, markedFor(present, object), managerFor(present))
      : []

    // The step of the previous owner can hand it over between the two requests.
    const hasMoved =
      edits.length > 0 && ownerOf((await findObject(client, object)) ?? live) !== present
    return hasMoved
      ? existingOf(ctx, client, owner, { objects: [object] }, true)
      : [{ declared: markedFor(owner, object), live, arrives, edits }]
  })

  return found.flat()
}

/**
 * Compares a release with the file. `isPlan`: a chart that helm cannot render is reported, not
 * thrown. An earlier step may bring what it needs.
 */
export const reviewRelease = async (
  ctx: StepContext,
  client: KubernetesClient,
  { release, chart, recorded }: Subject,
  isPlan: boolean,
): Promise<Review> => {
  const of = nameOf(release)
  const revisions = await findRelease(client, release.metadata)
  const [last] = revisions
  const from = objectsOf(revisions, release)
  const own: Difference = { of, action: !chart ? 'delete' : last ? 'update' : 'create', lines: [] }

  if (!chart) {
    const removal = await removalOf(ctx, client, { owner: of, from })
    return {
      ...removal,
      reason: `${of} is no longer in the file`,
      revisions,
      differences: [own, ...removal.differences],
    }
  }

  const input = await inputOf(chart)
  const isEdited = last !== undefined && isForeign(last, recorded)
  const edits = (kept: boolean): Edit[] =>
    isEdited ? [{ of, lines: [`+revision ${last.revision}, made with helm`], field, kept }] : []

  const isSame = recorded?.digest === input.digest && last !== undefined
  const wasTried = isSame || recorded?.attempt?.digest === input.digest
  if (wasTried && isEdited && !ctx.overwrite) return { revisions, edits: edits(true) }

  const [deleted] = isSame ? await deletedOf(client, from) : []
  if (isSame && !isEdited && !deleted) return { revisions }

  const reason = deleted
    ? `${deleted} is missing`
    : `${of} ${!last ? 'is missing' : recorded?.digest ? 'differs' : `is ${last.status}, but not as in the file`}`
  const found = { reason, revisions, input, edits: edits(false), differences: [own] }
  let desired: Desired

  try {
    desired = await renderChart(ctx, chart, input)
  } catch (error) {
    // A first installation deletes nothing, and may render only when helm has created its kinds.
    if (
      !(
        error instanceof ProblemError &&
        (isPlan || (!last && error.problem.code === problemCodes['helm-failed']))
      )
    ) {
      throw error
    }

    const { said, reason: cause = said ?? 'helm is missing' } = error.problem.data
    return {
      ...found,
      reason: `${reason}; its objects are not known: ${String(cause).split('\n')[0]}`,
    }
  }

  const removal = await removalOf(ctx, client, { owner: of, from, to: desired.objects })
  const existing = await existingOf(ctx, client, of, desired, last?.isServerSide !== false)

  // An edit in the plan stops the whole command. If the file has nothing new for the chart, that
  // command may be a repair.
  const conflicts = isPlan && wasTried ? [] : existing.flatMap((object) => object.edits)
  const followsEdit = recorded !== undefined && isDeepStrictEqual(from, desired.objects)
  const changes = changesOf(
    from,
    desired.objects,
    !hasSecrets(chart) && !isEdited && !recorded?.hasSecrets,
  )

  const differences = [own, ...changes, ...removal.differences]
  return {
    ...found,
    ...removal,
    desired,
    existing,
    differences,
    edits: [...(followsEdit ? [] : found.edits), ...conflicts],
  }
}

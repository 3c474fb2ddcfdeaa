// Keeps an object from being deleted when it moves between add-ons, such as from a manifest into a
// chart. Its "owner" is the add-on that it belongs to. The move is a "departure" for the old owner
// and an "arrival" for the new one.

import { discardError } from '../../../base/trace.js'
import {
  ApiError,
  type KubernetesClient,
  type KubernetesObject,
} from '../../../client/kubernetes.js'
import { isTransient } from '../../../client/kubernetes-error.js'
import type { CustomResourceDefinition } from '../../../client/kubernetes-extension.js'
import { formatObjectName, getQualifiedKind } from '../../../client/kubernetes-object.js'
import { queryApiServer } from '../../../drain/access.js'
import { ProblemError, problemError } from '../../../model/problem.js'
import type { StepContext } from '../../../steps/context.js'
import { findLiveObject } from '../../../steps/edits/managed-objects.js'
import { findApplyEntry } from '../../../steps/edits/object-fields.js'
import { addonDefaults } from '../settings.js'
import { applyOverDefaults, sendAddonObjects } from './apply.js'
import { type DesiredAddon, listCoreObjects, readDesiredAddon } from './desired.js'
import { isReplaceable } from './kinds.js'
import {
  type AddonOwner,
  getAddonOwner,
  getFieldManager,
  isRelease,
  transferOwnership,
  withOwnerMarks,
} from './owners.js'
import { readReleases, toRecordedRelease } from './releases.js'
import { explainServiceConflict, findServiceConflict } from './service-conflicts.js'

/**
 * Whether both are the same object. A declaration can omit the default namespace, or have one that
 * its kind ignores.
 */
export const isDeclarationOf = (declared: KubernetesObject, live: KubernetesObject): boolean =>
  declared.metadata.name === live.metadata.name &&
  getQualifiedKind(declared) === getQualifiedKind(live) &&
  [undefined, declared.metadata.namespace ?? addonDefaults.namespace].includes(
    live.metadata.namespace,
  )

/** Whether the declared object would be deleted with the live one. */
const dependsOn = (declared: KubernetesObject, live: KubernetesObject): boolean => {
  const { group, names } = (live.spec ?? {}) as Partial<CustomResourceDefinition['spec']>
  const isItsCrd =
    live.kind === 'CustomResourceDefinition' &&
    getQualifiedKind(declared) === `${names?.kind}.${group}`
  if (isItsCrd) return true

  const isItsNamespace =
    getQualifiedKind(live) === 'Namespace' && declared.metadata.namespace === live.metadata.name
  return isItsNamespace || isDeclarationOf(declared, live)
}

/**
 * Returns what another add-on declares, or the problem that prevents reading it. That add-on's own
 * step reports the problem, so here it only blocks deletions.
 */
const tryReadDeclarations = (
  ...args: Parameters<typeof readDesiredAddon>
): Promise<DesiredAddon | ProblemError> =>
  readDesiredAddon(...args).catch((error: unknown) => {
    if (error instanceof ProblemError && !isTransient(error)) return error
    throw error
  })

/**
 * Returns a predicate for the live objects that `newOwner` declares. It is true if the object is
 * moving: it belongs to another add-on, which no longer declares it.
 */
export const createArrivalTest = (
  ctx: StepContext,
  client: KubernetesClient,
  newOwner: AddonOwner,
): ((live: KubernetesObject) => Promise<boolean>) => {
  const declarationsByOwner = new Map<AddonOwner, Promise<DesiredAddon | ProblemError>>()
  return async (live) => {
    const owner = getAddonOwner(live)
    if (!owner || owner === newOwner) return false
    if (isRelease(owner) && !(await readReleases(client)).has(owner)) return false

    const declarations = declarationsByOwner.get(owner) ?? tryReadDeclarations(ctx, client, owner)
    declarationsByOwner.set(owner, declarations)

    const desired = await declarations
    if (desired instanceof ProblemError) return false

    return !desired.objects.some((declared) => isDeclarationOf(declared, live))
  }
}

/**
 * Transfers the live objects to `newOwner`, if all of them pass a dry run. Throws
 * addon-not-applied.
 */
export const takeOverObjects = async (
  ctx: StepContext,
  newOwner: AddonOwner,
  { objects, secrets }: DesiredAddon,
): Promise<void> => {
  const dryRun = async (client: KubernetesClient, object: KubernetesObject): Promise<void> => {
    const live = await findLiveObject(client, object)
    const owner =
      live && !findApplyEntry(live, getFieldManager(newOwner)) ? getAddonOwner(live) : newOwner
    await applyOverDefaults(client, withOwnerMarks(newOwner, object), {
      manager: getFieldManager(owner),
      dryRun: true,
    })
  }

  await sendAddonObjects(ctx, objects, dryRun, secrets)
  for (const object of objects) {
    await queryApiServer(ctx, (client) => transferOwnership(client, object, newOwner))
  }
}

/** What becomes of the live objects that their owner no longer declares. */
export interface Departure {
  /** To be deleted, because no add-on needs them. */
  leaving: KubernetesObject[]
  /** These are still needed, or already have another owner. */
  staying: KubernetesObject[]
  /** What each of the other add-ons declares. */
  others: Map<AddonOwner, DesiredAddon | ProblemError>
}

/**
 * Decides which of the `previous` objects can be deleted. `remaining` is what the owner still
 * declares. Changes nothing.
 */
export const planDeparture = async (
  ctx: StepContext,
  client: KubernetesClient,
  {
    owner,
    previous,
    remaining,
  }: {
    owner: AddonOwner
    previous: readonly KubernetesObject[]
    remaining: readonly KubernetesObject[]
  },
): Promise<Departure> => {
  const others: Departure['others'] = new Map()
  if (previous.length === 0) return { leaving: [], staying: [], others }

  const releases = (ctx.cluster.addons?.charts ?? []).map(toRecordedRelease)
  const includeCrds = previous.some(({ kind }) => kind === 'CustomResourceDefinition')
  for (const otherOwner of ['built-in', 'manifests', ...releases.map(formatObjectName)]) {
    if (otherOwner !== owner) {
      others.set(otherOwner, await tryReadDeclarations(ctx, client, otherOwner, includeCrds))
    }
  }

  const otherOwnersObjects = [...others.values()].flatMap((desired) =>
    desired instanceof ProblemError ? [] : desired.objects,
  )
  const declared = [
    ...remaining,
    ...releases,
    ...listCoreObjects(ctx.cluster),
    ...otherOwnersObjects,
  ]
  const staying = previous.filter(
    (live) =>
      (getAddonOwner(live) ?? owner) !== owner ||
      declared.some((object) => dependsOn(object, live)),
  )

  return { leaving: previous.filter((live) => !staying.includes(live)), staying, others }
}

/**
 * A dry run accepts a cluster IP that is in use. The step of the new Service would then fail, while
 * this one deletes the Service that serves. A disabled component, which has no owner, goes first.
 */
const requireNoServiceConflict = async (
  ctx: StepContext,
  declared: readonly KubernetesObject[],
  leaving: readonly KubernetesObject[],
): Promise<void> => {
  const conflict = findServiceConflict(declared, leaving.filter(getAddonOwner))
  if (!conflict) return

  const { service, field, value } = conflict
  const rejection = problemError('addon-not-applied', {
    of: formatObjectName(service),
    reason: `the ${field} ${value} is already allocated`,
  })
  throw await explainServiceConflict(ctx, rejection, [service])
}

/**
 * Hands over the objects that move to another add-on. Call this before deleting: any new object of
 * another add-on may replace a deleted one, so each must first pass a dry run.
 *
 * With `isUpgrade`, missing CRDs and namespaces are tolerated, because the caller may be about to
 * create them. Throws addon-not-applied, or the problem of an add-on that cannot be read.
 */
export const prepareDeparture = async (
  ctx: StepContext,
  owner: AddonOwner,
  { leaving, staying, others }: Departure,
  isUpgrade = false,
): Promise<void> => {
  const ownedObjects = staying.filter((live) => (getAddonOwner(live) ?? owner) === owner)
  for (const [otherOwner, desired] of others) {
    if (desired instanceof ProblemError) throw desired

    const dryRun = async (client: KubernetesClient, object: KubernetesObject): Promise<void> => {
      if (isUpgrade && !isReplaceable(object)) return
      if (await findLiveObject(client, object)) return

      await applyOverDefaults(client, withOwnerMarks(otherOwner, object), {
        manager: getFieldManager(otherOwner),
        dryRun: true,
      }).catch((error: unknown) => {
        if (!(isUpgrade && error instanceof ApiError && error.status === 404)) throw error
        discardError(error)
      })
    }

    if (leaving.length > 0) await sendAddonObjects(ctx, desired.objects, dryRun, desired.secrets)
    await requireNoServiceConflict(ctx, desired.objects, leaving)
    await takeOverObjects(ctx, otherOwner, {
      ...desired,
      objects: desired.objects.filter((object) =>
        ownedObjects.some((live) => isDeclarationOf(object, live)),
      ),
    })
  }
}

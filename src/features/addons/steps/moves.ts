import { discardError } from '../../../base/trace.js'
import {
  ApiError,
  type KubernetesClient,
  type KubernetesObject,
} from '../../../client/kubernetes.js'
import { isTransient } from '../../../client/kubernetes-error.js'
import { fullKindOf, nameOf } from '../../../client/kubernetes-object.js'
import { queryApiServer } from '../../../drain/access.js'
import { ProblemError } from '../../../model/problem.js'
import type { StepContext } from '../../../steps/context.js'
import { findObject } from '../../../steps/edits/managed-objects.js'
import { appliedBy } from '../../../steps/edits/object-fields.js'
import { addonDefaults } from '../settings.js'
import { applyAll, applyOverDefaults } from './apply.js'
import { isReplaceable } from './kinds.js'
import { handOver, isRelease, managerFor, markedFor, type Owner, ownerOf } from './owners.js'
import { readReleases, releaseOf } from './releases.js'
import { type Desired, ownObjects, wantedBy } from './wanted.js'

/** A declaration can omit the default namespace, or have one that its kind ignores. */
export const declares = (declared: KubernetesObject, live: KubernetesObject): boolean =>
  declared.metadata.name === live.metadata.name &&
  fullKindOf(declared) === fullKindOf(live) &&
  [undefined, declared.metadata.namespace ?? addonDefaults.namespace].includes(
    live.metadata.namespace,
  )

/** Whether the declared object would be deleted with the live one. */
const needs = (declared: KubernetesObject, live: KubernetesObject): boolean => {
  const { group, names } = (live.spec ?? {}) as { group?: string; names?: { kind: string } }
  if (
    live.kind === 'CustomResourceDefinition' &&
    fullKindOf(declared) === `${names?.kind}.${group}`
  ) {
    return true
  }

  return (
    (fullKindOf(live) === 'Namespace' && declared.metadata.namespace === live.metadata.name) ||
    declares(declared, live)
  )
}

/**
 * What another add-on declares, or why that is not known. Its own step reports that problem, so it
 * stops nothing else but deleting.
 */
const declarationsOf = (
  ...question: Parameters<typeof wantedBy>
): Promise<Desired | ProblemError> =>
  wantedBy(...question).catch((error: unknown) => {
    if (error instanceof ProblemError && !isTransient(error)) return error
    throw error
  })

/**
 * Returns a test whether a live object that `heir` declares belongs to another add-on, which no
 * longer declares it.
 */
export const arrivalsAt = (
  ctx: StepContext,
  client: KubernetesClient,
  heir: Owner,
): ((live: KubernetesObject) => Promise<boolean>) => {
  const known = new Map<Owner, Promise<Desired | ProblemError>>()
  return async (live) => {
    const owner = ownerOf(live)
    if (
      !owner ||
      owner === heir ||
      (isRelease(owner) && !(await readReleases(client)).has(owner))
    ) {
      return false
    }

    const asked = known.get(owner) ?? declarationsOf(ctx, client, owner)
    known.set(owner, asked)

    const desired = await asked
    return !(
      desired instanceof ProblemError ||
      desired.objects.some((declared) => declares(declared, live))
    )
  }
}

/**
 * Gives the live versions of these objects to `heir`, if the API accepts all of them. Throws
 * addon-not-applied.
 */
export const takeOver = async (
  ctx: StepContext,
  heir: Owner,
  { objects, secrets }: Desired,
): Promise<void> => {
  const attempt = async (client: KubernetesClient, object: KubernetesObject): Promise<void> => {
    const live = await findObject(client, object)
    const owner = live && !appliedBy(live, managerFor(heir)) ? ownerOf(live) : heir
    await applyOverDefaults(client, markedFor(heir, object), {
      manager: managerFor(owner),
      dryRun: true,
    })
  }

  await applyAll(ctx, objects, attempt, secrets)
  for (const object of objects) {
    await queryApiServer(ctx, (client) => handOver(client, object, heir))
  }
}

/** What becomes of the live objects that their owner no longer declares. */
export interface Departure {
  /** No add-on needs these. */
  leaving: KubernetesObject[]
  staying: KubernetesObject[]
  others: Map<Owner, Desired | ProblemError>
}

/** `remaining`: what the owner still declares. Changes nothing. */
export const departureOf = async (
  ctx: StepContext,
  client: KubernetesClient,
  {
    owner,
    previous,
    remaining,
  }: {
    owner: Owner
    previous: readonly KubernetesObject[]
    remaining: readonly KubernetesObject[]
  },
): Promise<Departure> => {
  const others: Departure['others'] = new Map()
  if (previous.length === 0) return { leaving: [], staying: [], others }

  const releases = (ctx.cluster.addons?.charts ?? []).map(releaseOf)
  const withKinds = previous.some(({ kind }) => kind === 'CustomResourceDefinition')
  for (const other of ['built-in', 'manifests', ...releases.map(nameOf)]) {
    if (other !== owner) others.set(other, await declarationsOf(ctx, client, other, withKinds))
  }

  const ofOthers = [...others.values()].flatMap((desired) =>
    desired instanceof ProblemError ? [] : desired.objects,
  )
  const declared = [...remaining, ...releases, ...ownObjects(ctx.cluster), ...ofOthers]
  const staying = previous.filter(
    (live) => (ownerOf(live) ?? owner) !== owner || declared.some((object) => needs(object, live)),
  )

  return { leaving: previous.filter((live) => !staying.includes(live)), staying, others }
}

/**
 * Call this before deleting. Any new object of another add-on may be the replacement, so the API
 * must accept each in a dry run. Hands over the objects that move. `isUpgrade`: the others may need
 * the kinds and namespaces that the caller is about to bring, so it cannot wait for them. Throws
 * addon-not-applied, or the problem of an add-on whose objects are not known.
 */
export const prepareDeparture = async (
  ctx: StepContext,
  owner: Owner,
  { leaving, staying, others }: Departure,
  isUpgrade = false,
): Promise<void> => {
  const owned = staying.filter((live) => (ownerOf(live) ?? owner) === owner)
  for (const [other, desired] of others) {
    if (desired instanceof ProblemError) throw desired

    const attempt = async (client: KubernetesClient, object: KubernetesObject): Promise<void> => {
      if ((isUpgrade && !isReplaceable(object)) || (await findObject(client, object))) return

      await applyOverDefaults(client, markedFor(other, object), {
        manager: managerFor(other),
        dryRun: true,
      }).catch((error: unknown) => {
        if (!(isUpgrade && error instanceof ApiError && error.status === 404)) throw error
        discardError(error)
      })
    }

    if (leaving.length > 0) await applyAll(ctx, desired.objects, attempt, desired.secrets)
    await takeOver(ctx, other, {
      ...desired,
      objects: desired.objects.filter((object) => owned.some((live) => declares(object, live))),
    })
  }
}

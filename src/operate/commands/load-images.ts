// `quorate image load` and `image remove` put the user's container images on every node without a
// registry. The images are also stored in the local state, so that other nodes can get them later.

import { join } from 'node:path'
import { groupBy } from '../../base/group-by.js'
import { fallBackTo } from '../../base/trace.js'
import { getComponentImage, readPins } from '../../bundle/pins.js'
import { pinnedModules } from '../../config/component-versions.js'
import { isSupported, knownVersions } from '../../config/versions.js'
import { withScratchDirectory } from '../../image/blobs.js'
import { imageCacheDirectory } from '../../image/cache.js'
import {
  addLoadedImages,
  type LoadedImage,
  type NamedImage,
  readLoadedImages,
  removeLoadedImages,
} from '../../image/loaded.js'
import { defaultPlatform } from '../../image/manifest.js'
import { reconcileNodeImages } from '../../image/on-node.js'
import { normalizeImageName } from '../../image/reference.js'
import { readImagesForPlatforms } from '../../image/sources.js'
import { queryArchitecture } from '../../machine/architecture.js'
import { type MachineSpec, nodes } from '../../model/cluster.js'
import type { Emit } from '../../model/event.js'
import {
  type Problem,
  ProblemError,
  problem,
  problemError,
  throwIfProblems,
} from '../../model/problem.js'
import { stepTitles } from '../../model/step-titles.js'
import { asProblem } from '../../run/runner.js'
import { buildImageStoreAccess } from '../../steps/loaded-images.js'
import { createTarget, type Target } from '../access/cluster-target.js'
import { findRunningTarget, withSession } from '../access/find-target.js'
import { requireRunning } from '../access/require-running.js'
import type { ChangeOutcome } from '../change/command.js'
import { DryRun, withThrownRefusals } from '../change/dry-run.js'
import { planListedSteps } from '../change/listed-steps.js'
import { requireLocallyUnlocked, withLocalLocks } from '../change/locks.js'
import { runChange } from '../change/path.js'
import type { ChangeOptions } from '../options.js'
import { requireNotObserved } from '../state/observed.js'
import { getStateRoot } from '../state/state.js'
import { validateImagesUnused } from './image-users.js'
import { findBuiltTarget, withoutParts } from './images.js'

export interface ImageChange {
  images: Omit<LoadedImage, 'parts'>[]
  /**
   * Every node. Empty if the cluster is not built yet. A node with a problem catches up at the next
   * `up` or `apply`.
   */
  machines: { name: string; changed: boolean; problem?: Problem }[]
}

export interface LoadOptions extends ChangeOptions {
  /** Loads the image under this name instead of its original name. */
  name?: string | undefined
}

export interface RemoveOptions extends ChangeOptions {
  /** Also remove images that pods or workloads need. */
  force?: boolean | undefined
}

/** Runs `work` and emits step events for it. `work` returns whether it changed anything. */
const runAsStep = async (
  emit: Emit,
  eventFields: { step: string; title: string; machine?: string },
  work: () => Promise<boolean>,
): Promise<boolean> => {
  const startedMs = performance.now()
  emit({ type: 'step.started', ...eventFields })
  try {
    const changed = await work()
    emit({ type: 'step.done', ...eventFields, ms: performance.now() - startedMs, changed })
    return changed
  } catch (error) {
    emit({
      type: 'step.failed',
      ...eventFields,
      ms: performance.now() - startedMs,
      problem: asProblem(error, eventFields.machine),
    })

    throw error
  }
}

type NodeResult = ImageChange['machines'][number]

/** Imports and removes images on one node. A failure is returned as the node's problem. */
const syncNode = async (
  target: Target,
  { name: machine, address }: MachineSpec,
  imageList: Awaited<ReturnType<typeof readLoadedImages>>,
  namesToRemove: readonly string[],
  { emit, signal }: ChangeOptions,
): Promise<NodeResult> => {
  const step = `images/load/${machine}`
  const title = namesToRemove.length > 0 ? stepTitles.removedImages : 'has the loaded images'

  const work = async (): Promise<boolean> => {
    if (await target.provider.isPoweredOff(machine)) {
      throw problemError('machine-unreachable', { address, reason: 'it does not run' }, { machine })
    }

    const access = buildImageStoreAccess(target, machine)
    const { missing, stale } = await reconcileNodeImages(access, target.state.images, imageList, {
      signal,
      removing: namesToRemove,
      onProgress: ({ name, sizeBytes: total }, bytes) => {
        const done = Math.min(bytes, total)
        emit({ type: 'step.progress', step, machine, done, total, unit: 'bytes', note: name })
      },
    })

    return missing.length + stale.length > 0
  }

  try {
    signal.throwIfAborted()
    return { name: machine, changed: await runAsStep(emit, { step, title, machine }, work) }
  } catch (error) {
    return { name: machine, changed: false, problem: asProblem(error, machine) }
  }
}

/**
 * Syncs all nodes in parallel, except that etcd nodes take turns: unpacking keeps a disk busy, and
 * a quorum must still write in time. A node that fails does not stop the others.
 */
const reconcileNodes = async (
  target: Target,
  options: ChangeOptions,
  namesToRemove: readonly string[],
): Promise<NodeResult[]> => {
  const { signal } = options
  const imageList = await readLoadedImages(target.state.images)

  let previousEtcdNode: Promise<unknown> = Promise.resolve()
  const syncs = nodes(target.cluster).map((node) => {
    const runsEtcd = node.roles.includes('etcd')
    const turn = runsEtcd ? previousEtcdNode : Promise.resolve()
    const sync = turn.then(() => syncNode(target, node, imageList, namesToRemove, options))

    if (runsEtcd) previousEtcdNode = sync
    return sync
  })
  const results = await Promise.all(syncs)

  if (signal.reason instanceof ProblemError) throw signal.reason
  if (signal.aborted) {
    throw problemError('interrupted', {
      done: results.filter((result) => !('problem' in result)).length,
      total: results.length,
    })
  }

  return results
}

/**
 * Changes the local image list and then the nodes, under the cluster lock. A dry run calls
 * `changeList` too, which must then stop before it writes the list.
 */
const changeImages = async (
  action: 'load' | 'remove',
  target: Target,
  options: ChangeOptions,
  changeList: (runningTarget: Target | undefined, options: ChangeOptions) => Promise<LoadedImage[]>,
): Promise<ImageChange> => {
  const runningTarget = await findBuiltTarget(target)
  const commandName = `image ${action}`
  const isRemoval = action === 'remove'

  const work = async (lockedOptions: ChangeOptions): Promise<ImageChange> => {
    const images = (await changeList(runningTarget, lockedOptions)).map(withoutParts)
    const namesToRemove = isRemoval ? images.map(({ name }) => name) : []
    return {
      images,
      machines: runningTarget
        ? await reconcileNodes(runningTarget, lockedOptions, namesToRemove)
        : [],
    }
  }

  const getOutcome = ({ machines }: ImageChange): ChangeOutcome => ({
    ok: machines.every((machine) => !machine.problem),
    changed: machines.filter((machine) => machine.changed).length,
  })

  const title = isRemoval ? stepTitles.removedImages : 'has the loaded images'
  const nodeSteps = (runningTarget ? nodes(runningTarget.cluster) : []).map(({ name }) => ({
    id: `images/load/${name}`,
    title,
    machine: name,
  }))

  const plan = planListedSteps(target.cluster.name, 'Loaded images', [
    { id: 'images/list', title: 'the list on this computer changes' },
    ...nodeSteps,
  ])

  if (runningTarget) {
    return runChange(
      {
        verb: commandName,
        intent: { kind: 'operation' },
        plan: async () => plan,
        checkPreconditions: (context) => changeList(runningTarget, context.options),
        run: (context) => work(context.options),
        getOutcome,
      },
      runningTarget,
      options,
    )
  }

  // Without a cluster, only the list on this computer changes.
  if (options.dryRun) {
    await requireLocallyUnlocked([target])
    await requireNotObserved(target.state)
    throw new DryRun(await withThrownRefusals(plan, () => changeList(undefined, options)))
  }

  return withLocalLocks(commandName, [target], options, () => work(options), getOutcome)
}

/** The names of the cluster's own images, for every Kubernetes version that this release lists. */
const listSystemImages = async (): Promise<Set<string>> => {
  const pinnedArtifacts = await Promise.all(knownVersions.map((version) => readPins(version)))
  const componentImages = (['etcd', 'coredns'] as const).flatMap((name) =>
    Object.keys(pinnedModules[name]).map((version) => getComponentImage(name, version)),
  )

  const images = [...pinnedArtifacts.flatMap(({ images }) => images), ...componentImages]
  return new Set(images.map((image) => image.reference))
}

/**
 * Leaves out images that would replace those of the cluster itself. Throws image-of-system if there
 * are no others.
 */
const withoutSystemImages = async (
  images: readonly NamedImage[],
  emit: Emit,
): Promise<NamedImage[]> => {
  const systemNames = await listSystemImages()
  // Also protect these images when they are tagged with any other supported Kubernetes version.
  for (const { name } of images) {
    const [, image, tag = ''] = /^(.*):([^:]+)$/.exec(name) ?? []
    if (isSupported(tag) && systemNames.has(`${image}:${knownVersions[0]}`)) systemNames.add(name)
  }

  const names = images.map(({ name }) => name).filter((name) => systemNames.has(name))
  const data = { names: [...new Set(names)].join(', ') }
  if (names.length === images.length) throw problemError('image-of-system', data)

  if (names.length > 0) {
    emit({ type: 'warned', problem: problem('image-of-system', data, { severity: 'warning' }) })
  }
  return images.filter(({ name }) => !systemNames.has(name))
}

/** The platforms of the reachable nodes. Falls back to the local platform. */
const listNodePlatforms = async ({ cluster, provider, state }: Target): Promise<string[]> => {
  if (provider.isLocal) return [defaultPlatform()]

  const { fleet } = createTarget(cluster, state.providerName)
  const queries = nodes(cluster).map(({ name }) =>
    queryArchitecture(fleet.machine(name)).then(
      (architecture) => [`linux/${architecture}`],
      fallBackTo([]),
    ),
  )
  const platforms = (await Promise.all(queries).finally(() => fleet.close())).flat()

  return platforms.length > 0 ? [...new Set(platforms)].sort() : [defaultPlatform()]
}

const parseImageName = (reference: string, command: string): string => {
  const name = normalizeImageName(reference)
  if (name) return name

  throw problemError('invalid-usage', {
    command,
    what: `"${reference}" is not the name of an image`,
    remedy: 'use a name like example.com/web:1.0',
  })
}

/**
 * Reads all sources into `scratchDir`. If two contain an image of the same name, the later one
 * wins.
 */
const readSources = async (
  sources: readonly string[],
  scratchDir: string,
  platforms: string[],
  { name, emit, signal }: Pick<LoadOptions, 'name' | 'emit' | 'signal'>,
): Promise<NamedImage[]> => {
  const onMissing = ({ problem }: ProblemError): void =>
    emit({ type: 'warned', problem: { ...problem, severity: 'warning' } })

  const variantsByName = new Map<string, NamedImage[]>()
  for (const source of sources) {
    const step = `images/read/${source}`
    const title = `reading ${source}`
    const onProgress = (done: number, total: number): void =>
      emit({ type: 'step.progress', step, done, total, unit: 'bytes' })

    // There is no step.failed event: a failure aborts the command, which already reports it.
    const startedMs = performance.now()
    emit({ type: 'step.started', step, title })

    const readOptions = { name, emit, signal, onProgress, onMissing }
    const images = await readImagesForPlatforms(source, scratchDir, platforms, readOptions)
    for (const [imageName, variants] of groupBy(images, (image) => image.name)) {
      variantsByName.set(imageName, variants)
    }

    emit({ type: 'step.done', step, title, ms: performance.now() - startedMs, changed: false })
  }

  return [...variantsByName.values()].flat()
}

/**
 * Stores images for a cluster and imports them on its nodes. A source is an archive, or the name of
 * an image in a local Docker, in podman or in a registry. Nothing changes unless all sources can be
 * read. Throws the problems of `readImageSource` and image-of-system.
 */
export const loadImages = async (
  file: string | undefined,
  sources: readonly string[],
  options: LoadOptions,
): Promise<ImageChange> => {
  const name = options.name === undefined ? undefined : parseImageName(options.name, 'image load')
  if (name && (sources.length > 1 || name.includes('@'))) {
    throw problemError('invalid-usage', {
      command: 'image load',
      what: '--name gives one image a tag',
      remedy: 'quorate image load --help',
    })
  }

  const target = await findRunningTarget(file, options.emit)
  // The cluster must be running, unless the user names one that is not built yet.
  if (file === undefined || (await findBuiltTarget(target))) {
    await requireRunning(target, 'image load --file NAME ARCHIVE')
  }

  const directory = target.state.images

  // The scratch directory is outside the cluster's state directory, so that an unreadable source
  // does not create the latter. A dry run moves nothing there, so it can use another disk.
  const scratchRoot = options.dryRun ? imageCacheDirectory() : join(getStateRoot(), 'loading')

  return changeImages('load', target, options, (_, { emit, signal }) =>
    withScratchDirectory(scratchRoot, async (scratchDir) => {
      // Throws for a damaged list before the sources are read.
      await readLoadedImages(directory)

      const platforms = await listNodePlatforms(target)
      const images = await readSources(sources, scratchDir, platforms, { name, emit, signal })
      const userImages = await withoutSystemImages(images, emit)

      return options.dryRun ? [] : addLoadedImages(directory, scratchDir, userImages)
    }),
  )
}

/**
 * Deletes loaded images from the nodes and from this computer. Throws image-not-loaded,
 * image-in-use.
 */
export const removeImages = async (
  file: string | undefined,
  references: readonly string[],
  options: RemoveOptions,
): Promise<ImageChange> => {
  const names = references.map((reference) => parseImageName(reference, 'image remove'))
  const target = await findRunningTarget(file, options.emit)
  if (file === undefined || (await findBuiltTarget(target))) {
    await requireRunning(target, 'image remove --file NAME IMAGE')
  }

  const directory = target.state.images
  return changeImages('remove', target, options, async (runningTarget, lockedOptions) => {
    const { images, removed } = await readLoadedImages(directory)
    const unknownName = names.find(
      (name) => !removed.includes(name) && !images.some((image) => image.name === name),
    )
    if (unknownName) {
      throw problemError('image-not-loaded', { name: unknownName, cluster: target.cluster.name })
    }

    const imagesToRemove = images.filter(({ name }) => names.includes(name))
    if (runningTarget && imagesToRemove.length > 0 && !options.force) {
      const remainingImages = images.filter((image) => !imagesToRemove.includes(image))
      const apiTarget = createTarget(runningTarget.cluster, runningTarget.state.providerName)
      const refusals = await withSession(apiTarget, lockedOptions, ({ ctx }) =>
        validateImagesUnused(ctx, imagesToRemove, remainingImages),
      )
      throwIfProblems(refusals)
    }

    if (!options.dryRun) await removeLoadedImages(directory, names)
    return imagesToRemove
  })
}

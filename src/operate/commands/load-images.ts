import { join } from 'node:path'
import { groupBy } from '../../base/group-by.js'
import { fallBackTo } from '../../base/trace.js'
import { readPins } from '../../bundle/pins.js'
import { isSupported, knownVersions } from '../../config/versions.js'
import { isLeaving, type Pod, podName } from '../../drain/pods.js'
import { withScratch } from '../../image/blobs.js'
import {
  addLoaded,
  type LoadedImage,
  type NamedImage,
  readLoaded,
  removeLoaded,
} from '../../image/loaded.js'
import { ownPlatform } from '../../image/manifest.js'
import { reconcileNode } from '../../image/on-node.js'
import { nameByDigest, normalName } from '../../image/reference.js'
import { readForPlatforms } from '../../image/sources.js'
import { queryProcessor } from '../../machine/processor.js'
import { nodes } from '../../model/cluster.js'
import type { Emit } from '../../model/event.js'
import { type Problem, ProblemError, problem, problemError } from '../../model/problem.js'
import { asProblem } from '../../run/runner.js'
import { nodeAccess } from '../../steps/loaded-images.js'
import { type Target, targetOf } from '../access/place.js'
import { requireRunning } from '../access/running.js'
import { findRunning, withSession } from '../access/target.js'
import type { Outcome } from '../change/command.js'
import { DryRun } from '../change/dry-run.js'
import { planOfSteps } from '../change/listed-steps.js'
import { changing } from '../change/locks.js'
import { change } from '../change/path.js'
import type { ChangeOptions } from '../options.js'
import { stateRoot } from '../state/state.js'
import { builtTarget, withoutParts } from './images.js'

export interface ImageChange {
  images: Omit<LoadedImage, 'parts'>[]
  /**
   * Every node. Empty if the cluster is not built yet. A node with a problem catches up at the next
   * `up` or `apply`.
   */
  machines: { name: string; changed: boolean; problem?: Problem }[]
}

export interface LoadOptions extends ChangeOptions {
  /** The name that the image gets instead of its own. */
  name?: string | undefined
}

export interface RemoveOptions extends ChangeOptions {
  /** Also remove images that pods use. */
  force?: boolean | undefined
}

/** Shows work as a step. It returns whether it changed anything. */
const asStep = async (
  emit: Emit,
  label: { step: string; title: string; machine?: string },
  work: () => Promise<boolean>,
): Promise<boolean> => {
  const startedMs = performance.now()
  emit({ type: 'step.started', ...label })
  try {
    const changed = await work()
    emit({ type: 'step.done', ...label, ms: performance.now() - startedMs, changed })
    return changed
  } catch (error) {
    emit({
      type: 'step.failed',
      ...label,
      ms: performance.now() - startedMs,
      problem: asProblem(error, label.machine),
    })

    throw error
  }
}

/**
 * Works on all nodes at once, except those with an etcd member: unpacking keeps a disk busy, and a
 * quorum must write in time. A node that fails does not stop the others.
 */
const reconcileNodes = async (
  target: Target,
  { emit, signal }: ChangeOptions,
  removing: readonly string[],
): Promise<ImageChange['machines']> => {
  const { cluster, provider, state } = target
  const loaded = await readLoaded(state.images)
  let lastMember: Promise<unknown> = Promise.resolve()

  const results = await Promise.all(
    nodes(cluster).map(({ name: machine, address, roles }) => {
      const step = `images/load/${machine}`

      const work = async (): Promise<boolean> => {
        if (await provider.isPoweredOff(machine)) {
          throw problemError(
            'machine-unreachable',
            { address, reason: 'it does not run' },
            { machine },
          )
        }

        const { missing, stale } = await reconcileNode(
          nodeAccess(target, machine),
          state.images,
          loaded,
          {
            signal,
            removing,
            onProgress: ({ name, sizeBytes: total }, bytes) =>
              emit({
                type: 'step.progress',
                step,
                machine,
                done: Math.min(bytes, total),
                total,
                unit: 'bytes',
                note: name,
              }),
          },
        )

        return missing.length + stale.length > 0
      }

      const title = removing.length > 0 ? 'images are removed' : 'has the loaded images'
      const result = (roles.includes('etcd') ? lastMember : Promise.resolve())
        .then(() => signal.throwIfAborted())
        .then(() => asStep(emit, { step, title, machine }, work))
        .then(
          (changed) => ({ name: machine, changed }),
          (error: unknown) => ({
            name: machine,
            changed: false,
            problem: asProblem(error, machine),
          }),
        )

      if (roles.includes('etcd')) lastMember = result
      return result
    }),
  )

  if (signal.reason instanceof ProblemError) throw signal.reason
  if (signal.aborted) {
    throw problemError('interrupted', {
      done: results.filter((result) => !('problem' in result)).length,
      total: results.length,
    })
  }

  return results
}

/** Changes the list of images with the lock of the cluster, then its nodes. */
const changeImages = async (
  verb: string,
  target: Target,
  options: ChangeOptions,
  changeList: (built: Target | undefined, options: ChangeOptions) => Promise<LoadedImage[]>,
): Promise<ImageChange> => {
  const built = await builtTarget(target)

  const work = async (locked: ChangeOptions): Promise<ImageChange> => {
    const images = (await changeList(built, locked)).map(withoutParts)
    const removing = verb === 'image remove' ? images.map(({ name }) => name) : []
    return { images, machines: built ? await reconcileNodes(built, locked, removing) : [] }
  }

  const outcomeOf = ({ machines }: ImageChange): Outcome => ({
    ok: machines.every((machine) => !machine.problem),
    changed: machines.filter((machine) => machine.changed).length,
  })

  const title = verb === 'image remove' ? 'images are removed' : 'has the loaded images'
  const onNodes = (built ? nodes(built.cluster) : []).map(({ name }) => ({
    id: `images/load/${name}`,
    title,
    machine: name,
  }))

  const plan = planOfSteps(target.cluster.name, 'Loaded images', [
    { id: 'images/list', title: 'the list on this computer changes' },
    ...onNodes,
  ])

  if (built) {
    return change(
      {
        verb,
        intent: { kind: 'operation' },
        plan: async () => plan,
        run: (context) => work(context.options),
        outcomeOf,
      },
      built,
      options,
    )
  }

  // Without a cluster, only the list on this computer changes.
  if (options.dryRun) throw new DryRun(plan)

  return changing(verb, [target], options, () => work(options), outcomeOf)
}

/** The names of the cluster's own images, in every pinned version. */
const systemImages = async (): Promise<Set<string>> =>
  new Set(
    (await Promise.all(knownVersions.map((version) => readPins(version)))).flatMap(({ images }) =>
      images.map((image) => image.reference),
    ),
  )

/**
 * Leaves out images that would replace those of the cluster itself. Throws image-of-system if there
 * are no others.
 */
const withoutSystemImages = async (
  found: readonly NamedImage[],
  emit: Emit,
): Promise<NamedImage[]> => {
  const system = await systemImages()
  for (const { name } of found) {
    const [, image, tag = ''] = /^(.*):([^:]+)$/.exec(name) ?? []
    if (isSupported(tag) && system.has(`${image}:${knownVersions[0]}`)) system.add(name)
  }

  const names = found.flatMap(({ name }) => (system.has(name) ? [name] : []))
  const data = { names: [...new Set(names)].join(', ') }
  if (names.length === found.length) throw problemError('image-of-system', data)

  if (names.length > 0) {
    emit({ type: 'warned', problem: problem('image-of-system', data, { severity: 'warning' }) })
  }
  return found.filter(({ name }) => !system.has(name))
}

/** Those of the nodes that respond. */
const platformsOf = async ({ cluster, provider, state }: Target): Promise<string[]> => {
  if (provider.isLocal) return [ownPlatform()]

  const { fleet } = targetOf(cluster, state.place)
  const asked = nodes(cluster).map(({ name }) =>
    queryProcessor(fleet.machine(name)).then((one) => [`linux/${one}`], fallBackTo([])),
  )
  const platforms = (await Promise.all(asked).finally(() => fleet.close())).flat()

  return platforms.length > 0 ? [...new Set(platforms)].sort() : [ownPlatform()]
}

const requireName = (given: string, command: string): string => {
  const name = normalName(given)
  if (name) return name

  throw problemError('invalid-usage', {
    command,
    what: `"${given}" is not the name of an image`,
    remedy: 'use a name like example.com/web:1.0',
  })
}

/**
 * Stores images for a cluster and imports them on its nodes. A source is an archive, or the name of
 * an image in a local Docker, in podman or in a registry. Nothing changes unless all sources can be
 * read. Throws the problems of `readSource` and image-of-system.
 */
export const loadImages = async (
  file: string | undefined,
  sources: readonly string[],
  options: LoadOptions,
): Promise<ImageChange> => {
  const name = options.name === undefined ? undefined : requireName(options.name, 'image load')
  if (name && (sources.length > 1 || name.includes('@'))) {
    throw problemError('invalid-usage', {
      command: 'image load',
      what: '--name gives one image a tag',
      remedy: 'quorate image load --help',
    })
  }

  const target = await findRunning(file, options.emit)
  // A cluster that the user names can get its images before it is built.
  if (file === undefined || (await builtTarget(target))) {
    await requireRunning(target, 'image load --file NAME ARCHIVE')
  }

  const directory = target.state.images
  return changeImages('image load', target, options, (_, { emit, signal }) =>
    // Not in the directory of the cluster, which a source that cannot be read must not create.
    withScratch(join(stateRoot(), 'loading'), async (scratch) => {
      const platforms = await platformsOf(target)
      const onLacking = ({ problem }: ProblemError): void =>
        emit({ type: 'warned', problem: { ...problem, severity: 'warning' } })

      const found = new Map<string, NamedImage[]>()
      for (const source of sources) {
        const step = `images/read/${source}`
        const onProgress = (done: number, total: number): void =>
          emit({ type: 'step.progress', step, done, total, unit: 'bytes' })

        const [title, startedMs] = [`reading ${source}`, performance.now()]
        // A failure ends the command, which reports it. An event would repeat that message.
        emit({ type: 'step.started', step, title })

        const images = await readForPlatforms(source, scratch, platforms, {
          name,
          emit,
          signal,
          onProgress,
          onLacking,
        })

        for (const [full, forms] of groupBy(images, (one) => one.name)) found.set(full, forms)
        emit({ type: 'step.done', step, title, ms: performance.now() - startedMs, changed: false })
      }

      return addLoaded(
        directory,
        scratch,
        await withoutSystemImages([...found.values()].flat(), emit),
      )
    }),
  )
}

interface PodWithImages extends Pod {
  spec?: Pod['spec'] & Partial<Record<'containers' | 'initContainers', { image: string }[]>>
}

/** Throws image-in-use: without a registry, these pods could not start again. */
const requireUnused = (
  built: Target,
  images: readonly LoadedImage[],
  options: ChangeOptions,
): Promise<void> =>
  withSession(targetOf(built.cluster, built.state.place), options, async ({ ctx }) => {
    const api = await ctx.api(5000)
    if (!api) {
      throw problemError('image-in-use', {
        name: images.map(({ name }) => name).join(', '),
        users: 'unknown, because no API server answers',
      })
    }

    const { items } = await api.list<PodWithImages>('/api/v1/pods', {
      fieldSelector: 'status.phase!=Succeeded,status.phase!=Failed',
    })

    for (const { name, digest } of images) {
      const isOwn = ({ image }: { image: string }): boolean =>
        [name, nameByDigest(name, digest)].includes(normalName(image) ?? '')

      const pods = items.filter(
        (pod) =>
          !isLeaving(pod) &&
          [...(pod.spec?.initContainers ?? []), ...(pod.spec?.containers ?? [])].some(isOwn),
      )

      const more = pods.length > 3 ? ` and ${pods.length - 3} more` : ''
      if (pods.length > 0) {
        throw problemError('image-in-use', {
          name,
          users: `${pods.slice(0, 3).map(podName).join(', ')}${more}`,
        })
      }
    }
  })

/**
 * Deletes loaded images from the nodes and from this computer. Throws image-not-loaded,
 * image-in-use.
 */
export const removeImages = async (
  file: string | undefined,
  given: readonly string[],
  options: RemoveOptions,
): Promise<ImageChange> => {
  const names = given.map((one) => requireName(one, 'image remove'))
  const target = await findRunning(file, options.emit)
  if (file === undefined || (await builtTarget(target))) {
    await requireRunning(target, 'image remove --file NAME IMAGE')
  }

  const directory = target.state.images
  return changeImages('image remove', target, options, async (built, locked) => {
    const { images, removed } = await readLoaded(directory)
    const unknown = names.find(
      (name) => !removed.includes(name) && !images.some((image) => image.name === name),
    )
    if (unknown) {
      throw problemError('image-not-loaded', { name: unknown, cluster: target.cluster.name })
    }

    const leaving = images.filter(({ name }) => names.includes(name))
    if (built && leaving.length > 0 && !options.force) await requireUnused(built, leaving, locked)
    await removeLoaded(directory, names)
    return leaving
  })
}

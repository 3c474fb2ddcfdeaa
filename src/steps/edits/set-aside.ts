// Before quorate overwrites a manually edited file or object, it "sets it aside": it saves a copy
// under /var/lib/quorate/set-aside on a machine, and tells the user where.

import type { KubernetesObject } from '../../client/kubernetes-object.js'
import { guestScript } from '../../machine/guest-script.js'
import { controlPlanes } from '../../model/cluster.js'
import { toMachineName } from '../../model/host-names.js'
import type { FileSpec } from '../../model/managed-file.js'
import type { Edit } from '../../model/plan.js'
import { problem, problemError } from '../../model/problem.js'
import type { ProblemNameWith } from '../../model/problem-data.js'
import type { StepContext } from '../context.js'
import type { Comparison } from './compare.js'
import { formatObjectName, formatObjectYaml, getObjectKey } from './object-record.js'

/** How many machines are tried when any machine can store the copies. */
const maxMachinesToTry = 5

const isOverwritten = ({ kept }: Edit): boolean => !kept

export const setAsideDirectory = '/var/lib/quorate/set-aside'

/** Returns a new, timestamped directory path for the copies that are set aside on a machine. */
export const buildSetAsidePath = (): string =>
  `${setAsideDirectory}/${new Date().toISOString().replace(/[-:]|\.\d+/g, '')}`

/**
 * Throws edit-in-the-way if an edit would be lost without --overwrite. Steps check this themselves,
 * because someone can make an edit after the guards have evaluated the plan.
 */
export const requireOverwrite = (
  ctx: Pick<StepContext, 'overwrite'>,
  edits: readonly Edit[],
  machine?: string,
): void => {
  const lostNames = edits.filter(isOverwritten).map(({ of }) => of)
  if (lostNames.length > 0 && !ctx.overwrite) {
    throw problemError('edit-in-the-way', { of: lostNames.join(', ') }, machine ? { machine } : {})
  }
}

const warnSetAside = (
  ctx: StepContext,
  problemName: ProblemNameWith<'of' | 'folder' | 'machine'>,
  names: readonly string[],
  machine: string,
  directory: string,
): void => {
  if (names.length === 0) return

  ctx.emit({
    type: 'warned',
    problem: problem(
      problemName,
      { of: names.join(', '), folder: directory },
      { machine, severity: 'warning' },
    ),
  })
}

const listPaths = (comparisons: readonly Comparison[]): string[] =>
  comparisons.flatMap(({ difference }) => difference?.of ?? [])

/**
 * Saves a copy of each file that may contain manual edits, and emits a warning. Call this before
 * the files are overwritten. Throws edit-in-the-way without --overwrite.
 */
export const setAsideFiles = async (
  ctx: StepContext,
  machine: string,
  comparisons: readonly Comparison[],
): Promise<void> => {
  const replacedFiles = comparisons.filter(({ setAside }) => setAside)
  if (replacedFiles.length === 0) return

  const edits = replacedFiles.flatMap(({ edit }) => edit ?? [])
  requireOverwrite(ctx, edits, machine)

  const directory = buildSetAsidePath()
  const script = guestScript('edits/set-aside.sh', {
    folder: directory,
    paths: listPaths(replacedFiles).join('\n'),
  })
  await ctx.fleet.machine(machine).sh(script, { timeoutMs: 30_000 })

  const editedPaths = listPaths(replacedFiles.filter(({ edit }) => edit))
  const unrecordedPaths = listPaths(replacedFiles.filter(({ edit }) => !edit))
  warnSetAside(ctx, 'edit-set-aside', editedPaths, machine, directory)
  warnSetAside(ctx, 'unrecorded-set-aside', unrecordedPaths, machine, directory)
}

/** Like `setAsideFiles`, for Kubernetes objects. They are saved as YAML. */
export const setAsideObjects = async (
  ctx: StepContext,
  reviews: readonly { live: KubernetesObject | undefined; edits: readonly Edit[] }[],
): Promise<void> => {
  const edits = reviews.flatMap((review) => review.edits)

  // Refuse only for a cluster in service. The edits in a backup appear after the data has been
  // replaced, when a refusal would leave the cluster half restored.
  if (edits.some(isOverwritten) && (await ctx.inService())) requireOverwrite(ctx, edits)

  const objects = reviews
    .filter((review) => review.edits.some(isOverwritten))
    .flatMap(({ live }) => live ?? [])
  const files = objects.map((object) => ({
    path: `/objects/${getObjectKey(object).replace(' ', '/')}.yaml`,
    content: formatObjectYaml(object),
  }))

  await setAsideInCluster(ctx, objects.map(formatObjectName), files)
}

/**
 * Saves edited versions on the first reachable machine, preferably a control plane, and never on
 * `leavingMachine`.
 */
export const setAsideInCluster = async (
  ctx: StepContext,
  names: readonly string[],
  files: readonly FileSpec[],
  leavingMachine = '',
): Promise<void> => {
  if (files.length === 0) return

  const directory = buildSetAsidePath()
  const candidates = new Set(
    [...controlPlanes(ctx.cluster), ...ctx.cluster.machines].map(({ name }) => name),
  )
  candidates.delete(toMachineName(leavingMachine))

  let lastError: unknown = problemError('unexpected-step-error', {
    reason: 'no machine can take the edited files',
  })

  for (const name of [...candidates].slice(0, maxMachinesToTry)) {
    try {
      const machine = ctx.fleet.machine(name)
      await machine.sh(`umask 077; mkdir -p ${directory}`, { timeoutMs: 30_000 })
      await machine.write(
        files.map(({ path, content }) => ({ path: directory + path, content, mode: 0o600 })),
      )

      return warnSetAside(ctx, 'edit-set-aside', names, name, directory)
    } catch (error) {
      lastError = error
    }
  }

  throw lastError
}

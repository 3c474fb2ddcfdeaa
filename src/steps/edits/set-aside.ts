import type { KubernetesObject } from '../../client/kubernetes-object.js'
import { guestScript } from '../../machine/guest-script.js'
import { controlPlanes } from '../../model/cluster.js'
import { machineOfHost } from '../../model/host-names.js'
import type { FileSpec } from '../../model/managed-file.js'
import type { Edit } from '../../model/plan.js'
import { problem, problemError } from '../../model/problem.js'
import type { ProblemName } from '../../model/problem-codes.js'
import type { StepContext } from '../context.js'
import type { Comparison } from './compare.js'
import { keyOf, nameOf, objectText } from './object-record.js'

/** A new directory for what is set aside on a machine. */
export const setAsideDirectory = (): string =>
  `/var/lib/quorate/set-aside/${new Date().toISOString().replace(/[-:]|\.\d+/g, '')}`

/**
 * A person can edit something after the guards have evaluated the plan. Throws edit-in-the-way if
 * that edit would be lost.
 */
export const requireOverwrite = (
  ctx: Pick<StepContext, 'overwrite'>,
  edits: readonly Edit[],
  machine?: string,
): void => {
  const lost = edits.filter(({ kept }) => !kept).map(({ of }) => of)
  if (lost.length > 0 && !ctx.overwrite) {
    throw problemError('edit-in-the-way', { of: lost.join(', ') }, machine ? { machine } : {})
  }
}

const warn = (
  ctx: StepContext,
  name: ProblemName,
  names: readonly string[],
  machine: string,
  folder: string,
): void => {
  if (names.length > 0) {
    ctx.emit({
      type: 'warned',
      problem: problem(name, { of: names.join(', '), folder }, { machine, severity: 'warning' }),
    })
  }
}

/**
 * Call this before the files are written. Copies those that may be a person's, and says so. Throws
 * edit-in-the-way without --overwrite.
 */
export const setAsideFiles = async (
  ctx: StepContext,
  machine: string,
  comparisons: readonly Comparison[],
): Promise<void> => {
  const replaced = comparisons.filter(({ setAside }) => setAside)
  if (replaced.length === 0) return

  requireOverwrite(
    ctx,
    replaced.flatMap(({ edit }) => edit ?? []),
    machine,
  )

  const folder = setAsideDirectory()
  const pathsOf = (some: readonly Comparison[]): string[] =>
    some.flatMap(({ difference }) => difference?.of ?? [])

  const script = guestScript('edits/set-aside.sh', { folder, paths: pathsOf(replaced).join('\n') })
  await ctx.fleet.machine(machine).sh(script, { timeoutMs: 30_000 })
  warn(ctx, 'edit-set-aside', pathsOf(replaced.filter(({ edit }) => edit)), machine, folder)
  warn(ctx, 'unrecorded-set-aside', pathsOf(replaced.filter(({ edit }) => !edit)), machine, folder)
}

/** The same for objects. They are saved as YAML. */
export const setAsideObjects = async (
  ctx: StepContext,
  reviews: readonly { live: KubernetesObject | undefined; edits: readonly Edit[] }[],
): Promise<void> => {
  const edits = reviews.flatMap((review) => review.edits)
  // The edits in a backup appear only after the data was replaced, when a refusal would leave the
  // cluster half restored.
  if (edits.some(({ kept }) => !kept) && (await ctx.inService())) requireOverwrite(ctx, edits)

  const objects = reviews.flatMap(({ live, edits }) =>
    live && edits.some(({ kept }) => !kept) ? [live] : [],
  )
  const files = objects.map((object) => ({
    path: `/objects/${keyOf(object).replace(' ', '/')}.yaml`,
    content: objectText(object),
  }))

  await setAsideInCluster(ctx, objects.map(nameOf), files)
}

/**
 * Saves edited versions on the first machine that responds, by preference a control plane, and
 * never on the one that is `leaving`.
 */
export const setAsideInCluster = async (
  ctx: StepContext,
  names: readonly string[],
  files: readonly FileSpec[],
  leaving = '',
): Promise<void> => {
  if (files.length === 0) return

  const directory = setAsideDirectory()
  const machines = new Set(
    [...controlPlanes(ctx.cluster), ...ctx.cluster.machines].map(({ name }) => name),
  )
  machines.delete(machineOfHost(leaving))

  let failure: unknown = problemError('unexpected-step-error', {
    reason: 'no machine can take the edited files',
  })

  for (const name of [...machines].slice(0, 5)) {
    try {
      const machine = ctx.fleet.machine(name)
      await machine.sh(`umask 077; mkdir -p ${directory}`, { timeoutMs: 30_000 })
      await machine.write(
        files.map(({ path, content }) => ({ path: directory + path, content, mode: 0o600 })),
      )

      return warn(ctx, 'edit-set-aside', names, name, directory)
    } catch (error) {
      failure = error
    }
  }

  throw failure
}

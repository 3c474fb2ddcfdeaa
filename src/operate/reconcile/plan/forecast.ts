import { sha256 } from '../../../base/sha256.js'
import type { Cluster, MachineSpec } from '../../../model/cluster.js'
import type { Plan, PlannedStep } from '../../../model/plan.js'
import { kubeadmStamp } from '../../../steps/control-plane.js'
import type { Session } from '../../access/session.js'

type Files = Readonly<Record<string, string>>

/** The plan of a round, and what it leaves for the next one, which cannot be observed yet. */
export interface Forecast {
  plan: Plan
  /** The same without its preparations. */
  phases: Plan
  cluster: Cluster
  /** The steps that this round and the earlier ones do. */
  done: ReadonlySet<string>
  files: ReadonlyMap<string, Files>
}

/** Digests of the files on each machine after this round. Without those that have no keys yet. */
export const filesAfter = async ({
  cluster,
  ctx,
}: Session): Promise<ReadonlyMap<string, Files>> => {
  const found = cluster.machines.map(async ({ name }): Promise<[string, Files]> => {
    const files = (await ctx.desired(name)) ?? []
    const stamp = await kubeadmStamp(ctx, name)
    const written = files.map((file): [string, string] => [file.path, sha256(file.content)])
    return [
      name,
      Object.fromEntries([...written, ...(stamp ? [[stamp.file.path, stamp.digest]] : [])]),
    ]
  })

  return new Map(await Promise.all(found))
}

/**
 * Lets the session see machines as the earlier round leaves them. Returns those whose files change
 * again.
 */
export const assume = async (
  { cluster, ctx }: Session,
  after: ReadonlyMap<string, Files>,
): Promise<ReadonlySet<string>> => {
  const changed = cluster.machines.map(async ({ name }) => {
    const files = after.get(name) ?? {}
    await ctx.facts(name)
    ctx.learn(name, { files })

    const desired = await ctx.desired(name)
    // The files of a new machine are not known yet. They list the other machines.
    return !desired || desired.some((file) => files[file.path] !== sha256(file.content))
      ? [name]
      : []
  })

  return new Set((await Promise.all(changed)).flat())
}

/** The next round, without the work that earlier ones have `done` by then. */
export const remaining = (
  next: Plan,
  done: ReadonlySet<string>,
  changed: ReadonlySet<string>,
): Plan => {
  const after = (step: PlannedStep): PlannedStep => {
    const { reason: _, problem: _none, interrupts, ...rest } = step
    if (step.state === 'done' || !done.has(step.id) || step.id === 'claims/hold') return step
    if (step.id.startsWith('machines/configure/') && changed.has(step.machine ?? '')) {
      return { ...step, reason: 'its files change again' }
    }

    // The static pods run with the configuration of the earlier round.
    return step.id.startsWith('control-plane/start/') && interrupts?.length
      ? step
      : { ...rest, state: 'done' }
  }

  return { ...next, steps: next.steps.map(after) }
}

/** The next round, if only the keys of these machines differ. They change in the same order. */
export const withOtherKeys = (earlier: Plan, machines: readonly MachineSpec[]): Plan => {
  const getsKeys = (name: string | undefined): boolean =>
    machines.some((machine) => machine.name === name)

  const after = ({ id, stage, title, machine, needs, lane, risk }: PlannedStep): PlannedStep => {
    const step = {
      id,
      stage,
      title,
      ...(machine === undefined ? {} : { machine }),
      needs,
      lane,
      risk,
    }

    if (id === 'claims/hold') return { ...step, state: 'todo', reason: 'something changed' }

    const readsKeys = /^(machines\/configure|control-plane\/start)\//.test(id) && getsKeys(machine)
    if (!readsKeys && id !== 'hosted/declare') return { ...step, state: 'done' }

    return {
      ...step,
      state: 'todo',
      reason: 'other keys',
      ...(stage === 'control-plane' ? { interrupts: ['api-server'] } : {}),
    }
  }

  return {
    ...earlier,
    steps: earlier.steps.map(after),
    batches: earlier.batches.filter((batch) => batch.machines.some(getsKeys)),
  }
}

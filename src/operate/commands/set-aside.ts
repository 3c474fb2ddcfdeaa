import { describeError } from '../../base/reason.js'
import { type SetAside, setAsideOn } from '../../observe/set-aside.js'
import type { StepStatus } from '../../steps/step.js'
import { findOperated, findRunning } from '../access/target.js'
import type { Context } from '../change/context.js'
import { inOneStep, requested } from '../change/listed-steps.js'
import { change } from '../change/path.js'
import type { ChangeOptions, CommandOptions } from '../options.js'

export interface SetAsideList {
  cluster: string
  items: SetAside[]
  /** Machines that could not be asked. */
  unknown: { machine: string; reason: string }[]
}

/** What is set aside on the machines of a cluster. Changes nothing. */
export const listSetAside = async (
  file: string | undefined,
  { emit }: CommandOptions,
): Promise<SetAsideList> => {
  const { cluster, fleet } = await findRunning(file, emit)
  const unknown: SetAsideList['unknown'] = []
  const found = cluster.machines.map(({ name }) =>
    setAsideOn(fleet.machine(name)).catch((error: unknown) => {
      unknown.push({ machine: name, reason: describeError(error) })
      return []
    }),
  )

  const items = (await Promise.all(found)).flat()
  await fleet.close()
  return { cluster: cluster.name, items, unknown }
}

/**
 * Deletes those of these items that are still set aside, and returns them. The originals of a host
 * stay, because `leave` puts them back. `confirmed` is the name that the user typed. Throws
 * name-not-confirmed.
 */
export const pruneSetAside = async (
  file: string | undefined,
  items: readonly Pick<SetAside, 'machine' | 'path'>[],
  confirmed: string | undefined,
  options: ChangeOptions,
): Promise<SetAside[]> => {
  const target = await findOperated(file, options.emit)

  const run = async ({ target: { fleet } }: Context): Promise<SetAside[]> => {
    const deleted: SetAside[] = []
    for (const name of new Set(items.map(({ machine }) => machine))) {
      const isChosen = (found: SetAside): boolean =>
        items.some(({ machine, path }) => machine === name && path === found.path)

      const chosen = (await setAsideOn(fleet.machine(name))).filter(
        (found) => found.kind !== 'original' && isChosen(found),
      )
      const paths = chosen.map(({ path }) => path)
      if (paths.length > 0) {
        await fleet
          .machine(name)
          .exec(['rm', '-rf', '--one-file-system', '--', ...paths], { timeoutMs: 300_000 })
      }

      deleted.push(...chosen)
    }

    return deleted
  }

  const intent = { kind: 'operation', confirmation: { typed: confirmed } } as const
  const differences = items.map(({ machine, path }) => ({
    of: `${machine}:${path}`,
    action: 'delete' as const,
    lines: [],
  }))

  const observe = async (): Promise<StepStatus> => ({ ...requested, differences })
  const step = {
    id: 'set-aside/prune',
    title: 'what is set aside is deleted',
    risk: 'destructive',
    observe,
  } as const

  return change(
    inOneStep(step, {
      verb: 'set-aside prune',
      intent,
      run,
      outcomeOf: ({ length }) => ({ changed: length }),
    }),
    target,
    options,
  )
}

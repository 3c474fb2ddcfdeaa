// `quorate set-aside list` and `prune`. Instead of deleting old etcd data or overwritten files,
// quorate "sets them aside": it moves them to another directory on the same machine.

import { describeError } from '../../base/describe-error.js'
import type { Machine } from '../../machine/machine.js'
import { listSetAsideFiles, type SetAside } from '../../observe/set-aside.js'
import type { StepStatus } from '../../steps/step.js'
import { findMaintenanceTarget, findRunningTarget } from '../access/find-target.js'
import type { ChangeContext } from '../change/context.js'
import { createSingleStepCommand, requestedStatus } from '../change/listed-steps.js'
import { runChange } from '../change/path.js'
import type { ChangeOptions, CommandOptions } from '../options.js'

export interface SetAsideList {
  cluster: string
  items: SetAside[]
  /** Machines that could not be queried. */
  unknown: { machine: string; reason: string }[]
}

/** What is set aside on the machines of a cluster. Changes nothing. */
export const listSetAside = async (
  file: string | undefined,
  { emit }: CommandOptions,
): Promise<SetAsideList> => {
  const { cluster, fleet } = await findRunningTarget(file, emit)
  const failures: SetAsideList['unknown'] = []
  const queries = cluster.machines.map(({ name }) =>
    listSetAsideFiles(fleet.machine(name)).catch((error: unknown) => {
      failures.push({ machine: name, reason: describeError(error) })
      return []
    }),
  )

  const items = (await Promise.all(queries)).flat()
  await fleet.close()
  return { cluster: cluster.name, items, unknown: failures }
}

const pruneMachine = async (
  machine: Machine,
  requestedPaths: readonly string[],
): Promise<SetAside[]> => {
  const currentItems = await listSetAsideFiles(machine)
  const items = currentItems.filter(
    ({ kind, path }) => kind !== 'original' && requestedPaths.includes(path),
  )
  if (items.length === 0) return []

  const paths = items.map(({ path }) => path)
  await machine.exec(['rm', '-rf', '--one-file-system', '--', ...paths], { timeoutMs: 300_000 })
  return items
}

/**
 * Deletes the given items if they are still set aside, and returns what it deleted. A host's
 * original files stay, because `leave` restores them. `typedName` is the cluster name that the user
 * typed. Throws name-not-confirmed.
 */
export const pruneSetAside = async (
  file: string | undefined,
  items: readonly Pick<SetAside, 'machine' | 'path'>[],
  typedName: string | undefined,
  options: ChangeOptions,
): Promise<SetAside[]> => {
  const target = await findMaintenanceTarget(file, options.emit)

  const run = async ({ target: { fleet } }: ChangeContext): Promise<SetAside[]> => {
    const deletedItems: SetAside[] = []
    for (const name of new Set(items.map(({ machine }) => machine))) {
      const paths = items.filter(({ machine }) => machine === name).map(({ path }) => path)
      deletedItems.push(...(await pruneMachine(fleet.machine(name), paths)))
    }

    return deletedItems
  }

  const intent = { kind: 'operation', confirmation: { typed: typedName } } as const
  const differences = items.map(({ machine, path }) => ({
    of: `${machine}:${path}`,
    action: 'delete' as const,
    lines: [],
  }))

  const observe = async (): Promise<StepStatus> => ({ ...requestedStatus, differences })
  const step = {
    id: 'set-aside/prune',
    title: 'what is set aside is deleted',
    risk: 'destructive',
    observe,
  } as const

  const command = createSingleStepCommand(step, {
    verb: 'set-aside prune',
    intent,
    run,
    getOutcome: (deletedItems) => ({ changed: deletedItems.length }),
  })

  return runChange(command, target, options)
}

// `quorate set-aside list` and `prune`. Instead of deleting old etcd data or overwritten files,
// quorate "sets them aside": it moves them to another directory on the same machine. Released local
// volumes are listed with them, but are deleted only by name.

import { describeError } from '../../base/describe-error.js'
import { searchReleasedVolumes } from '../../features/addons/operate/released-volumes.js'
import {
  deleteReleasedVolume,
  type ReleasedVolume,
} from '../../features/addons/steps/released-volumes.js'
import type { Machine } from '../../machine/machine.js'
import { listSetAsideFiles, type SetAside } from '../../observe/set-aside.js'
import type { StepStatus } from '../../steps/step.js'
import { findMaintenanceTarget, withReadOnlySession, withSession } from '../access/find-target.js'
import type { ChangeContext } from '../change/context.js'
import { createSingleStepCommand, requestedStatus } from '../change/listed-steps.js'
import { runChange } from '../change/path.js'
import type { ChangeOptions, CommandOptions } from '../options.js'
import { type SetAsideList, withVolumes } from './set-aside-list.js'

/** What is set aside on the machines of a cluster. Changes nothing. */
export const listSetAside = (
  file: string | undefined,
  options: CommandOptions,
): Promise<SetAsideList> =>
  withReadOnlySession(file, options, async ({ cluster, fleet, ctx }) => {
    const failures: SetAsideList['unknown'] = []
    const queries = cluster.machines.map(({ name }) =>
      listSetAsideFiles(fleet.machine(name)).catch((error: unknown) => {
        failures.push({ machine: name, reason: describeError(error) })
        return []
      }),
    )

    const [items, released] = await Promise.all([Promise.all(queries), searchReleasedVolumes(ctx)])
    return {
      cluster: cluster.name,
      ...withVolumes({ items: items.flat(), unknown: failures }, released),
    }
  })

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

/** Runs a deletion that needs the name of the cluster. */
const runPrune = async <Item>(
  file: string | undefined,
  items: readonly Pick<SetAside, 'machine' | 'path'>[],
  typedName: string | undefined,
  options: ChangeOptions,
  run: (context: ChangeContext) => Promise<Item[]>,
): Promise<Item[]> => {
  const target = await findMaintenanceTarget(file, options.emit)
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

/**
 * Deletes the given items if they are still set aside, and returns what it deleted. A host's
 * original files stay, because `leave` restores them. `typedName` is the cluster name that the user
 * typed. Throws name-not-confirmed.
 */
export const pruneSetAside = (
  file: string | undefined,
  items: readonly Pick<SetAside, 'machine' | 'path'>[],
  typedName: string | undefined,
  options: ChangeOptions,
): Promise<SetAside[]> =>
  runPrune(file, items, typedName, options, async ({ target: { fleet } }) => {
    const deletedItems: SetAside[] = []
    for (const name of new Set(items.map(({ machine }) => machine))) {
      const paths = items.filter(({ machine }) => machine === name).map(({ path }) => path)
      deletedItems.push(...(await pruneMachine(fleet.machine(name), paths)))
    }

    return deletedItems
  })

/** Deletes volumes that `listSetAside` has returned. Throws name-not-confirmed and volume-not-released. */
export const pruneVolumes = (
  file: string | undefined,
  volumes: readonly ReleasedVolume[],
  typedName: string | undefined,
  options: ChangeOptions,
): Promise<ReleasedVolume[]> =>
  runPrune(file, volumes, typedName, options, (context) =>
    withSession(context.target, context.options, async ({ ctx }) => {
      for (const volume of volumes) await deleteReleasedVolume(ctx, volume)
      return [...volumes]
    }),
  )

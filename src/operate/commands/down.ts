import { existsSync } from 'node:fs'
import { removeHosted } from '../../features/hosted/operate/remove.js'
import { labPaths } from '../../lab/paths.js'
import { listLabMachines, mayExist, removeLab, requireRemovable } from '../../lab/remove.js'
import type { Emit } from '../../model/event.js'
import type { Plan } from '../../model/plan.js'
import { isPath } from '../access/find-target.js'
import { loadClusterName } from '../access/load.js'
import { DryRun, withThrownRefusals } from '../change/dry-run.js'
import { type ListedStep, planListedSteps } from '../change/listed-steps.js'
import { requireLocallyUnlocked, withLocalLocks } from '../change/locks.js'
import type { ChangeOptions } from '../options.js'
import { getStateRoot } from '../state/state.js'

/**
 * Removes the lab of a cluster with everything that belongs to it, including keys. Accepts a file
 * or a name; the name is sufficient if the file is lost. Works only in the lab directory, so
 * it cannot change hosts or the state of clusters on hosts.
 */
export const down = async (
  fileOrName: string | undefined,
  options: ChangeOptions,
): Promise<{ removed: string[]; ms: number }> => {
  const startedMs = performance.now()
  const name = await resolveLabName(fileOrName, options.emit)
  const lab = { cluster: { name }, state: { providerName: 'lab' as const } }

  if (options.dryRun) {
    await requireLocallyUnlocked([lab])
    throw new DryRun(await planRemoval(name))
  }

  const remove = async (): Promise<string[]> => {
    // A hosted control plane has objects in its host cluster. Removing them needs the lab, so
    // remove the lab last: a killed command can then be run again.
    if (labExists(name)) await removeHosted(name, options.emit)
    return removeLab(name, getStateRoot())
  }

  const removed = await withLocalLocks('down', [lab], options, remove, (machines) => ({
    ok: true,
    changed: machines.length,
  }))

  return { removed, ms: performance.now() - startedMs }
}

const labExists = (name: string): boolean => existsSync(labPaths(getStateRoot(), name).dir)

const planRemoval = async (name: string): Promise<Plan> => {
  const plan = planListedSteps(name, 'Machines on this computer', await listRemovalSteps(name))
  if (!mayExist(labPaths(getStateRoot(), name).dir)) return plan

  return withThrownRefusals(plan, () => requireRemovable(name, getStateRoot()))
}

const listRemovalSteps = async (labName: string): Promise<ListedStep[]> => {
  const machines = await listLabMachines(labPaths(getStateRoot(), labName))

  return machines.map((machine) => ({
    id: `lab/remove/${machine}`,
    title: 'is deleted with its disk',
    machine,
    risk: 'destructive',
  }))
}

const resolveLabName = async (fileOrName: string | undefined, emit: Emit): Promise<string> => {
  const [, name] = /^(?:lab\/)?([a-z0-9-]+)$/.exec(fileOrName ?? '') ?? []
  const isName = name !== undefined && !isPath(fileOrName ?? '')
  if (isName && labExists(name)) return name

  return loadClusterName(fileOrName, emit)
}

import { lstatSync } from 'node:fs'
import { readdir, rename, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { describeError } from '../base/describe-error.js'
import { discardError, fallBackTo } from '../base/trace.js'
import { getControlDir, stopControlMasters } from '../machine/control-dir.js'
import { combineErrors, ProblemError, problemError } from '../model/problem.js'
import { problemCodes } from '../model/problem-codes.js'
import { removeMachine } from './container.js'
import { detectCgroups } from './detect-cgroups.js'
import { listHostedLabs, readHostLab } from './lab.js'
import { beginRemoval } from './locks.js'
import { removeNetwork } from './network.js'
import { labPaths } from './paths.js'
import { stopRelay } from './relay.js'
import { requireRoot } from './require-root.js'

/**
 * Removes a lab completely: processes, connections, mounts, cgroups, namespace, disks. It needs
 * only the name, so it also works after a crash or if the cluster file is lost. The lab of a hosted
 * cluster leaves the network of its host. Returns the removed machines. Throws root-required
 * without root, lab-has-hosted-clusters if labs of hosted clusters exist. If one part cannot be
 * removed, the others still are; each failure is thrown at the end as machine-not-stopping or
 * lab-not-removed, and the next removal retries.
 */
export const removeLab = async (cluster: string, stateRoot: string): Promise<string[]> => {
  const host = await readHostLab(cluster, stateRoot)
  const paths = labPaths(stateRoot, cluster, host)
  const trashDir = join(dirname(paths.dir), `.removed-${cluster}`)
  if (!mayExist(paths.dir) && !mayExist(trashDir)) return []

  await requireRemovable(cluster, stateRoot)

  // Remains of a removal that was killed near its end.
  await rm(trashDir, { recursive: true, force: true })
  if (!mayExist(paths.dir)) return []

  await beginRemoval(paths)
  const machines = await listLabMachines(paths)
  const failures: ProblemError[] = []
  const tryRemove = (part: string, work: Promise<unknown>): Promise<unknown> =>
    work.catch((error: unknown) => failures.push(toRemovalError(cluster, part, error)))

  // First, because the SSH connections would otherwise try to reach machines that no longer exist.
  await tryRemove('shared connections', stopControlMasters(getControlDir(`lab/${cluster}`)))
  await Promise.all(
    machines.map((machine) =>
      tryRemove(`machine ${machine}`, removeMachine(paths, cluster, machine)),
    ),
  )
  await tryRemove('relay', stopRelay(paths))
  await tryRemove('control groups', detectCgroups(paths.cgroup).remove())
  if (host === undefined) await tryRemove('network', removeNetwork(paths))
  if (failures.length > 0) throw combineErrors(failures)

  // An atomic rename: later commands find either the whole directory or none.
  await rename(paths.dir, trashDir)
  await rm(trashDir, { recursive: true, force: true })
  return machines
}

/** Throws root-required and lab-has-hosted-clusters. Changes nothing. */
export const requireRemovable = async (cluster: string, stateRoot: string): Promise<void> => {
  requireRoot()

  const hostedLabs = await listHostedLabs(cluster, stateRoot)
  const [first] = hostedLabs
  if (first === undefined) return

  throw problemError('lab-has-hosted-clusters', { cluster, first, guests: hostedLabs.join(', ') })
}

const toRemovalError = (cluster: string, part: string, error: unknown): ProblemError =>
  error instanceof ProblemError && error.problem.code === problemCodes['machine-not-stopping']
    ? error
    : problemError(
        'lab-not-removed',
        { cluster, what: part, reason: describeError(error) },
        { cause: error },
      )

/** Also true if permission is denied, because there may be a lab. */
export const mayExist = (dir: string): boolean => {
  try {
    return lstatSync(dir).isDirectory()
  } catch (error) {
    discardError(error)
    return (error as NodeJS.ErrnoException).code === 'EACCES'
  }
}

export const listLabMachines = async ({ dir }: { dir: string }): Promise<string[]> =>
  (await readdir(join(dir, 'machines')).catch(fallBackTo([]))).sort()

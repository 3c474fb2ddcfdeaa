import { existsSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { fallBackTo } from '../../base/trace.js'
import { hostLabOf, listLabs } from '../../lab/lab.js'
import { labPaths } from '../../lab/paths.js'
import { problemError } from '../../model/problem.js'
import { isObserved } from '../state/observed.js'
import { stateOf, stateRoot } from '../state/state.js'
import type { Target } from './place.js'

/**
 * Without its network namespace, no machine of a lab runs, for example after a restart of the
 * computer.
 */
const labRuns = async (cluster: string): Promise<boolean> =>
  existsSync(
    `/run/netns/${labPaths(stateRoot(), cluster, await hostLabOf(cluster, stateRoot())).namespace}`,
  )

/**
 * Other clusters that the command could use: created from this computer, in a running lab or on
 * hosts.
 */
const others = async (): Promise<string[]> => {
  const labs = (await listLabs(stateRoot())).filter((name) =>
    existsSync(stateOf(name, 'lab').cluster),
  )
  const running = await Promise.all(labs.map(labRuns))
  const onHosts = (await readdir(join(stateRoot(), 'clusters')).catch(fallBackTo([]))).filter(
    (name) => existsSync(stateOf(name, 'hosts').cluster) || isObserved(stateOf(name, 'hosts')),
  )

  return [...new Set([...labs.filter((_, i) => running[i]), ...onHosts.sort()])]
}

/**
 * Throws lab-not-running if a cluster's lab does not run, or other-lab-running with the clusters
 * that do. `command` is the command line after `quorate`, with --file NAME at the right position.
 */
export const requireRunning = async (
  { cluster, provider }: Target,
  command: string,
): Promise<void> => {
  if (!provider.isLocal || (await labRuns(cluster.name))) return

  const [first, ...more] = await others()
  if (first === undefined) throw problemError('lab-not-running', { cluster: cluster.name })

  const running = [first, ...more].join(', ')
  throw problemError('other-lab-running', {
    cluster: cluster.name,
    running,
    command: command.replace('NAME', first),
  })
}

import { existsSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { fallBackTo } from '../../base/trace.js'
import { listLabs, readHostLab } from '../../lab/lab.js'
import { labPaths } from '../../lab/paths.js'
import { problemError } from '../../model/problem.js'
import { isObserved } from '../state/observed.js'
import { getStateDir, getStateRoot } from '../state/state.js'
import type { Target } from './cluster-target.js'

/**
 * No machine of a lab can run without its network namespace, which is lost in a reboot of this
 * computer, for example.
 */
const isLabRunning = async (cluster: string): Promise<boolean> => {
  const hostLab = await readHostLab(cluster, getStateRoot())
  const { namespace } = labPaths(getStateRoot(), cluster, hostLab)
  return existsSync(`/run/netns/${namespace}`)
}

const listRunningLabs = async (): Promise<string[]> => {
  const labs = await listLabs(getStateRoot())
  const builtLabs = labs.filter((name) => existsSync(getStateDir(name, 'lab').cluster))
  const isRunning = await Promise.all(builtLabs.map(isLabRunning))

  return builtLabs.filter((_, i) => isRunning[i])
}

const listClustersOnHosts = async (): Promise<string[]> => {
  const isUsable = (name: string): boolean => {
    const state = getStateDir(name, 'hosts')
    return existsSync(state.cluster) || isObserved(state)
  }

  const names = await readdir(join(getStateRoot(), 'clusters')).catch(fallBackTo([]))
  return names.filter(isUsable).sort()
}

/**
 * Throws if the target is a lab that is not running: other-lab-running if there are other clusters
 * that the user may have meant, otherwise lab-not-running. `command` is the command line to
 * suggest, without `quorate` and with the placeholder --file NAME.
 */
export const requireRunning = async (
  { cluster, provider }: Target,
  command: string,
): Promise<void> => {
  if (!provider.isLocal || (await isLabRunning(cluster.name))) return

  const labs = await listRunningLabs()
  const clustersOnHosts = await listClustersOnHosts()
  const alternatives = [...new Set([...labs, ...clustersOnHosts])]

  const [suggestion] = alternatives
  if (suggestion === undefined) throw problemError('lab-not-running', { cluster: cluster.name })

  throw problemError('other-lab-running', {
    cluster: cluster.name,
    running: alternatives.join(', '),
    command: command.replace('NAME', suggestion),
  })
}

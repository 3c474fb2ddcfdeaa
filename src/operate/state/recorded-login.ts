import { existsSync } from 'node:fs'
import type { Cluster } from '../../model/cluster.js'
import type { StateDir } from './layout.js'

/**
 * The first release logged in as root on port 22 unless the file said otherwise. A cluster that it
 * built keeps these defaults, in place of those of ssh_config.
 */
export const withRecordedLogin = (
  cluster: Cluster,
  { rootLogin }: Pick<StateDir, 'rootLogin'>,
): Cluster => {
  if (!existsSync(rootLogin)) return cluster

  const machines = cluster.machines.map((machine) => ({
    ...machine,
    ssh: { user: 'root', port: 22, ...machine.ssh },
  }))
  return { ...cluster, machines }
}

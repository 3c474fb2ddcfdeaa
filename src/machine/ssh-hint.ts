import type { Cluster } from '../model/cluster.js'
import { hintContext } from '../model/hint-context.js'
import { formatShellCommand } from './process.js'

/** The value of --file in hints. A lab can have the same name as a cluster on hosts. */
export const formatClusterArgument = ({ name }: Cluster): string =>
  hintContext.place === 'lab' ? `lab/${name}` : name

/** The command line with which an operator runs `script` as root on a machine, for hints. */
export const formatSshHint = (cluster: Cluster, machine: string, script: string): string => {
  const { user } = cluster.machines.find(({ name }) => name === machine)?.ssh ?? { user: 'root' }

  // A user from ssh_config may be root, on a machine without sudo.
  const sudo = user === undefined ? '$(command -v sudo)' : 'sudo'
  const escapedScript = script.replace(/["$`\\]/g, '\\$&')
  const command = user === 'root' ? script : `${sudo} sh -c "${escapedScript}"`

  const file = formatClusterArgument(cluster)
  return formatShellCommand(['quorate', 'ssh', '--file', file, machine, '--', command])
}

import type { ManagedFile } from '../model/managed-file.js'
import type { MachineFacts } from '../model/observed.js'
import { containerdUnitPath } from '../render/containerd.js'
import { networkScriptPath } from '../render/routes.js'
import { balancerConfigPaths } from './units.js'

/**
 * The user's own files that are about to be replaced. quorate marks its configuration files in the
 * first line. Unit files have no mark, and belong to the user until quorate has configured the
 * machine.
 */
export const listReplacedUserFiles = (
  changedFiles: readonly ManagedFile[],
  { files, written }: MachineFacts,
): string[] => {
  const isNewMachine = files[networkScriptPath] === undefined

  const belongsToUser = (path: string): boolean => {
    if (balancerConfigPaths.includes(path)) return !written.includes(path)
    return path === containerdUnitPath && isNewMachine
  }

  return changedFiles
    .map(({ path }) => path)
    .filter((path) => files[path] !== undefined && belongsToUser(path))
}

/**
 * A shell script that keeps a copy of each file next to it. An existing copy stays, because a later
 * one would contain quorate's file. So a copy gets its name only when it is complete.
 */
export const renderKeepCopiesScript = (paths: readonly string[]): string => `set -e
for path in ${paths.join(' ')}; do
  [ -e "$path.before-quorate" ] || { cp -p "$path" "$path.before-quorate.new"; mv "$path.before-quorate.new" "$path.before-quorate"; }
done
`

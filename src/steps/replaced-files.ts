import type { ManagedFile } from '../model/managed-file.js'
import type { MachineFacts } from '../model/observed.js'
import { containerdUnitPath } from '../render/containerd.js'
import { networkScriptPath } from '../render/routes.js'
import { entryConfigPaths } from './units.js'

/**
 * Files of the host's owner that are about to be replaced. In configuration files, quorate's own
 * have a mark in the first line. Units have no mark; they belong to the owner until quorate has
 * configured the machine.
 */
export const ownersFiles = (
  differs: readonly ManagedFile[],
  { files, written }: MachineFacts,
): string[] => {
  const isNew = files[networkScriptPath] === undefined
  return differs
    .map(({ path }) => path)
    .filter((path) => files[path] !== undefined)
    .filter((path) =>
      entryConfigPaths.includes(path)
        ? !written.includes(path)
        : path === containerdUnitPath && isNew,
    )
}

/**
 * Shell text that keeps a copy of each file next to it. An existing copy stays, because a later one
 * would contain quorate's file. So a copy gets its name only when it is complete.
 */
export const keepCopies = (paths: readonly string[]): string => `set -e
for path in ${paths.join(' ')}; do
  [ -e "$path.before-quorate" ] || { cp -p "$path" "$path.before-quorate.new"; mv "$path.before-quorate.new" "$path.before-quorate"; }
done
`

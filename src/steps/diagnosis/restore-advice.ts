// Builds the commands that set edited or damaged files aside, and bring back quorate's versions.
// --overwrite would also replace the edits of all other files and objects.

import { formatShellCommand } from '../../machine/process.js'
import { formatSshHint } from '../../machine/ssh-hint.js'
import { controlPlanes } from '../../model/cluster.js'
import type { StepContext } from '../context.js'
import { recordPath } from '../edits/last-written.js'
import { setAsideDirectory } from '../edits/set-aside.js'
import { findStaticPodByPath } from '../static-pods/files.js'
import type { ComponentCause } from './causes.js'
import { readEdit } from './edits.js'

export type FileRestore = Pick<ComponentCause, 'machine' | 'component'> & { path: string }

/** Its name has no time, so that the advice stays the same from one check to the next. */
const directory = `${setAsideDirectory}/repairs`

const renderScript = ({ component: { name, isUnresponsive }, path }: FileRestore): string => {
  const commands = [['mkdir', '-pm700', directory]]

  if (findStaticPodByPath(path)) {
    // `apply` does not create a manifest that lacks the edits of the other control planes.
    commands.push(['cp', '--backup=numbered', path, directory])
    commands.push(['cp', '--remove-destination', recordPath(path), path])
  } else {
    commands.push(['mv', '--backup=numbered', path, directory])
  }

  // Such a proxy has no clients, and may have closed the socket that it needs for a reload.
  if (isUnresponsive) commands.push(['systemctl', 'stop', name])

  return commands.map(formatShellCommand).join(' && ')
}

/** The other control planes that keep an edit of this manifest, which this one may need too. */
const findEditedPeers = async (
  { cluster, fleet }: StepContext,
  restores: readonly FileRestore[],
): Promise<string[]> => {
  const path = restores.find((restore) => findStaticPodByPath(restore.path))?.path
  if (!path) return []

  const peers = controlPlanes(cluster)
    .map(({ name }) => name)
    .filter((name) => !restores.some(({ machine }) => machine === name))
  const edits = await Promise.all(peers.map((name) => readEdit(fleet.machine(name), path)))

  return peers.filter((_, i) => edits[i]?.addedLines.length)
}

/** Returns the template of a hint. */
export const adviseOnRestore = async (
  ctx: StepContext,
  restores: readonly FileRestore[],
): Promise<string> => {
  const commands = restores.map((restore) =>
    formatSshHint(ctx.cluster, restore.machine, renderScript(restore)),
  )
  const advice = [...commands, '{apply}'].join(' && ')

  const [peer] = await findEditedPeers(ctx, restores)
  if (!peer) return advice

  return `${peer} has an edit of this file too. If all control planes need it, correct the file by hand. Otherwise: ${advice}`
}

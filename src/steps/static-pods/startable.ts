import { guestScript } from '../../machine/guest-script.js'
import type { Machine } from '../../machine/machine.js'
import { problemError } from '../../model/problem.js'
import { programOf } from './files.js'
import type { Output } from './inspect.js'
import { commandOf } from './manifest.js'

const keysIn = (manifest: string): string[] =>
  commandOf(manifest).flatMap(
    (flag) => flag.match(/\/etc\/kubernetes\/pki\/[\w./-]+\.(?:crt|key|pub)\b/g) ?? [],
  )

/**
 * Throws restart-not-survived if an API server runs on the machine, and something would fail with
 * both the new and the previous files. Taking the change back would not help then. Call it when the
 * earlier steps have restored what quorate manages.
 */
export const requireStartable = async (
  machine: Machine,
  outputs: readonly Output[],
): Promise<void> => {
  const changed = outputs.filter(({ action }) => action === 'write')
  const keys = changed.flatMap(({ path, live, desired }) =>
    programOf(path) && live !== undefined
      ? keysIn(live).filter((key) => keysIn(desired).includes(key))
      : [],
  )

  // New files of the kubelet may be the repair.
  const ofKubelet = changed.every(({ path }) => programOf(path))
    ? ['observe/kubelet-flags.sh', 'observe/startup-kubelet.sh']
    : []

  const { stdout } = await machine.sh(
    guestScript(
      'steps/startable.sh',
      { keys: keys.join(' ') },
      ...ofKubelet,
      'faults/functions.sh',
    ),
  )

  const reasons = new Set(stdout.match(/(?<=^boot ).*/gm))
  if (/^serves$/m.test(stdout) && reasons.size > 0) {
    throw problemError(
      'restart-not-survived',
      { reason: [...reasons].join(', ') },
      { machine: machine.name },
    )
  }
}

import { guestScript } from '../../machine/guest-script.js'
import type { Machine } from '../../machine/machine.js'
import { type Problem, problem } from '../../model/problem.js'
import { hideSecrets } from '../edits/hide-secrets.js'
import { programOf } from './files.js'
import { fieldFor, type Output } from './inspect.js'
import { commandOf, imageOf } from './manifest.js'

/**
 * Asks each program whose flags change whether it can parse them. Only the running version can be
 * asked, so one with a new image is not.
 */
export const rejectedFlag = async (
  machine: Machine,
  outputs: readonly Output[],
): Promise<Problem | undefined> => {
  for (const { path, action, live, desired } of outputs) {
    if (action !== 'write' || live === undefined || imageOf(live) !== imageOf(desired)) continue

    const [program, { field }] = [programOf(path), fieldFor(path, live, desired)]
    const flags = commandOf(desired).slice(1)

    // The kubelet replaces $(NAME), and the script separates flags by lines.
    if (!program || program === 'etcd' || !field || flags.some((flag) => /\n|\$\(/.test(flag))) {
      continue
    }

    const { stdout } = await machine.sh(
      guestScript(
        'steps/try-flags.sh',
        { program, flags: flags.join('\n') },
        'faults/functions.sh',
      ),
    )

    const complaint = hideSecrets(stdout.trim()).join(' ')
    if (complaint !== '') {
      return problem('flag-rejected', { program, complaint, field }, { machine: machine.name })
    }
  }

  return undefined
}

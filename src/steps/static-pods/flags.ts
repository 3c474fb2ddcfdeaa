import { guestScript } from '../../machine/guest-script.js'
import type { Machine } from '../../machine/machine.js'
import { type Problem, problem } from '../../model/problem.js'
import { hideSecrets } from '../edits/hide-secrets.js'
import { findStaticPodByPath } from './files.js'
import { findFieldForEdit, type KubeadmOutput } from './inspect.js'
import { getManifestCommand, getManifestImage } from './manifest.js'

/**
 * Has each component whose flags change parse them, and returns the first rejection. Only the
 * running version is available for that, so a component with a new image is skipped.
 */
export const findRejectedFlag = async (
  machine: Machine,
  outputs: readonly KubeadmOutput[],
): Promise<Problem | undefined> => {
  for (const { path, action, live, desired } of outputs) {
    if (
      action !== 'write' ||
      live === undefined ||
      getManifestImage(live) !== getManifestImage(desired)
    ) {
      continue
    }

    const component = findStaticPodByPath(path)
    const { field } = findFieldForEdit(path, live, desired)
    if (!component || component === 'etcd' || !field) continue

    // The kubelet expands $(NAME), and the script takes one flag on each line.
    const flags = getManifestCommand(desired).slice(1)
    if (flags.some((flag) => /\n|\$\(/.test(flag))) continue

    const parameters = { program: component, flags: flags.join('\n') }
    const script = guestScript('steps/try-flags.sh', parameters, 'faults/functions.sh')
    const { stdout } = await machine.sh(script)

    const errorMessage = hideSecrets(stdout.trim()).join(' ')
    if (errorMessage !== '') {
      return problem(
        'flag-rejected',
        { program: component, complaint: errorMessage, field },
        { machine: machine.name },
      )
    }
  }

  return undefined
}

import { guestScript } from '../../machine/guest-script.js'
import type { Machine } from '../../machine/machine.js'
import { type Problem, problem } from '../../model/problem.js'
import { hideSecrets } from '../edits/hide-secrets.js'
import { findStaticPodByPath } from './files.js'
import { findFieldForEdit, type KubeadmOutput } from './inspect.js'
import { getManifestCommand, getManifestImage } from './manifest.js'

/**
 * Validates changed flags before a static pod restarts, by passing them to the running binary with
 * --help. Returns the first rejection. Covers the Kubernetes components, not etcd.
 */
export const findRejectedFlag = async (
  machine: Machine,
  outputs: readonly KubeadmOutput[],
): Promise<Problem | undefined> => {
  for (const { path, action, live, desired } of outputs) {
    if (action !== 'write' || live === undefined) continue

    // The running binary cannot validate the flags of another version.
    if (getManifestImage(live) !== getManifestImage(desired)) continue

    const component = findStaticPodByPath(path)
    // The cluster file's extraArgs field for this component. Undefined if no flag changes.
    const { field } = findFieldForEdit(path, live, desired)
    if (!component || component === 'etcd' || !field) continue

    // Skip flags that cannot be passed on faithfully: only the kubelet expands $(NAME), and the
    // script takes one flag on each line.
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

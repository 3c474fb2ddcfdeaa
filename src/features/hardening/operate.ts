import type { Session } from '../../operate/access/session.js'
import type { Contribution } from '../../operate/change/contribution.js'
import { readPossibleSpecs } from '../../operate/state/applied.js'
import { encryptsSecrets } from '../encryption/model.js'
import { enforcesBaseline, isHardened } from './model.js'
import { hardeningStage } from './plan.js'
import { exemptWorkloads, removeExemptions } from './steps/pod-security.js'
import { protectFiles } from './steps/private-files.js'

/**
 * The phases of the hardened profile, for a cluster that has it, or may have had it. They also
 * remove the keys of a cluster whose Secrets have been decrypted.
 */
export const contributeHardening = async ({ cluster, state }: Session): Promise<Contribution> => {
  const recordedSpecs = await readPossibleSpecs(state)
  const losesKeys = !encryptsSecrets(cluster) && recordedSpecs.some(encryptsSecrets)
  if (!losesKeys && ![cluster, ...recordedSpecs].some(isHardened)) return {}

  const [runningCluster] = recordedSpecs
  const isNewlyEnforced = runningCluster !== undefined && !enforcesBaseline(runningCluster)
  const { before, after } = exemptWorkloads(isNewlyEnforced)

  return {
    stages: [hardeningStage(cluster)],
    work: {
      'hardening/exempt': before,
      'hardening/namespaces': enforcesBaseline(cluster) ? after : removeExemptions,
      'hardening/files': protectFiles,
    },
  }
}

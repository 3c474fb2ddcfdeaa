import { enforcesBaseline, isHardened } from '../../model/hardened.js'
import { hardeningStage } from '../../plan/hardening-phases.js'
import { exemptWorkloads, removeExemptions } from '../../steps/hardening/pod-security.js'
import { protectFiles } from '../../steps/hardening/private-files.js'
import type { Session } from '../access/session.js'
import type { Contribution } from '../change/contribution.js'
import { possibleFiles } from '../state/applied.js'

/** The phases of the hardened profile, for a cluster that has it, or may have had it. */
export const hardening = async ({ cluster, state }: Session): Promise<Contribution> => {
  const files = await possibleFiles(state)
  if (![cluster, ...files].some(isHardened)) return {}
  const [running] = files
  const { before, after } = exemptWorkloads(running !== undefined && !enforcesBaseline(running))
  return {
    stages: [hardeningStage(cluster)],
    work: {
      'hardening/exempt': before,
      'hardening/namespaces': enforcesBaseline(cluster) ? after : removeExemptions,
      'hardening/files': protectFiles,
    },
  }
}

import { enforcesBaseline, isHardened } from '../../model/hardened.js'
import { withHardening } from '../../plan/hardening-phases.js'
import { exemptWorkloads, removeExemptions } from '../../steps/hardening/pod-security.js'
import { protectFiles } from '../../steps/hardening/private-files.js'
import type { Session } from '../access/session.js'
import type { Tree } from '../change/engine.js'
import { possibleFiles } from '../state/applied.js'

/** Adds the phases of the hardened profile to the tree of a cluster that has it, or may have had it. */
export const hardeningTree = async ({ cluster, state }: Session, tree: Tree): Promise<Tree> => {
  const files = await possibleFiles(state)
  if (![cluster, ...files].some(isHardened)) return tree
  const [running] = files
  const { before, after } = exemptWorkloads(running !== undefined && !enforcesBaseline(running))
  return {
    ...tree,
    stages: withHardening(tree.stages, cluster),
    work: {
      ...tree.work,
      'hardening/exempt': before,
      'hardening/namespaces': enforcesBaseline(cluster) ? after : removeExemptions,
      'hardening/files': protectFiles,
    },
  }
}

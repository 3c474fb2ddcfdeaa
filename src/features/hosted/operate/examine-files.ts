import type { Cluster } from '../../../model/cluster.js'
import { type Problem, problem } from '../../../model/problem.js'
import { partOf } from '../../../render/control-plane-parts.js'
import { components } from '../../../render/part.js'

const mountedBy = (cluster: Cluster): string[] =>
  components.flatMap((component) => {
    const { files, writes } = partOf(cluster, component)
    return [...files.map(({ name }) => name), ...writes]
  })

/**
 * Hosted pods get a new version and its flags before their Secrets and volumes change. A flag must
 * not name what they lack then.
 */
export const validateHostedFiles = (desired: Cluster, running: Cluster | undefined): Problem[] => {
  if (!desired.hosted || !running || running.kubernetesVersion === desired.kubernetesVersion) {
    return []
  }

  const added = mountedBy(desired).filter((name) => !mountedBy(running).includes(name))
  return added.length > 0
    ? [
        problem('hosted-files-with-version', {
          names: added.join(', '),
          version: running.kubernetesVersion,
        }),
      ]
    : []
}

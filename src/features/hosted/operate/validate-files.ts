import type { Cluster } from '../../../model/cluster.js'
import { type Problem, problem } from '../../../model/problem.js'
import { mergeComponentParts } from '../../../render/control-plane-parts.js'
import { components } from '../../../render/part.js'

const listMountedFiles = (cluster: Cluster): string[] =>
  components.flatMap((component) => {
    const { files, writes } = mergeComponentParts(cluster, component)
    return [...files.map(({ name }) => name), ...writes]
  })

/**
 * Rejects a change that adds mounted files and changes the Kubernetes version at once. Hosted pods
 * get the new version and its flags before their Secrets and volumes are updated, so a flag would
 * name a file that is not mounted yet.
 */
export const validateHostedFiles = (desired: Cluster, running: Cluster | undefined): Problem[] => {
  if (!desired.hosted || !running || running.kubernetesVersion === desired.kubernetesVersion) {
    return []
  }

  const added = listMountedFiles(desired).filter(
    (name) => !listMountedFiles(running).includes(name),
  )
  return added.length > 0
    ? [
        problem('hosted-files-with-version', {
          names: added.join(', '),
          version: running.kubernetesVersion,
        }),
      ]
    : []
}

import { type Cluster, nodes, sameMachine } from '../../../model/cluster.js'
import { type Problem, ProblemError } from '../../../model/problem.js'
import { containerdFiles } from '../../../render/containerd.js'

/**
 * Refuses a change that needs a password of a registry or proxy for a new or replaced node, if the
 * operator lacks it. The step of that node would notice only after the previous machine is gone.
 * `running` is undefined for a new cluster.
 */
export const validatePullPasswords = (
  cluster: Cluster,
  running: Cluster | undefined,
  replaced: readonly string[],
  isLab: boolean,
): Problem[] => {
  const staying = (running ? nodes(running) : []).filter(({ name }) => !replaced.includes(name))
  if (nodes(cluster).every((node) => staying.some((other) => sameMachine(node, other)))) return []

  try {
    for (const { filled } of containerdFiles(cluster, { lab: isLab, isHost: !isLab })) {
      filled?.content()
    }
    return []
  } catch (error) {
    if (error instanceof ProblemError) return [error.problem]
    throw error
  }
}

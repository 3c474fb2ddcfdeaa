import { type Cluster, isSameMachine, nodes } from '../../../model/cluster.js'
import { type Problem, ProblemError } from '../../../model/problem.js'
import { containerdFiles } from '../../../render/containerd.js'

/**
 * Refuses a change if a new or replaced node needs a registry or proxy password that the operator
 * has not provided. The node's own step would notice only after the previous machine is gone.
 * `running` is undefined for a new cluster.
 */
export const validatePullPasswords = (
  cluster: Cluster,
  running: Cluster | undefined,
  replacedNames: readonly string[],
  isLab: boolean,
): Problem[] => {
  const runningNodes = running ? nodes(running) : []
  const keptNodes = runningNodes.filter(({ name }) => !replacedNames.includes(name))
  const hasNewNode = nodes(cluster).some(
    (node) => !keptNodes.some((other) => isSameMachine(node, other)),
  )
  if (!hasNewNode) return []

  try {
    // Rendering a file throws if one of its passwords is missing.
    for (const { filled } of containerdFiles(cluster, { lab: isLab, isHost: !isLab })) {
      filled?.content()
    }
    return []
  } catch (error) {
    if (error instanceof ProblemError) return [error.problem]
    throw error
  }
}

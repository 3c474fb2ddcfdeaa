// The options and the result of a drain. `steps/move-pods.ts` has its procedure.

import { describeError } from '../base/describe-error.js'
import { problemError } from '../model/problem.js'
import { type ApiAccess, queryApiServer } from './access.js'
import { uncordon } from './cordon.js'
import type { DrainIntent } from './intent.js'
import { isMovable, listPodsOnNode } from './pods.js'

export interface DrainOptions extends DrainIntent {
  /**
   * Time limit for the whole drain. By default, it fails only after ten minutes without progress.
   */
  withinMs?: number
}

/** All pods are given as namespace/name. */
export interface DrainResult {
  /** Pods that were evicted or restarted, and that their controller can replace. */
  evicted: string[]
  /** Pods that stay on the node on purpose: see `assessWorkloads`. */
  left: string[]
  /** Replacement pods that were scheduled on the same node, although it is cordoned. */
  returned: string[]
  /** Pods that cannot start elsewhere, because the kubelet does not confirm their termination. */
  held: string[]
}

/** Whether the node has no more pods that could run on another node. */
export const isDrained = async (access: ApiAccess, node: string): Promise<boolean> =>
  !(await queryApiServer(access, (client) => listPodsOnNode(client, node))).some(isMovable)

/**
 * Uncordons the node after a failed drain, because a half-drained, cordoned node would be worse
 * than before. Runs even if the caller's signal has aborted.
 */
export const rollBackCordon = async (
  access: ApiAccess,
  node: string,
  reason: string,
  drainError: unknown,
): Promise<void> => {
  const { signal: _, ...accessWithoutSignal } = access

  await uncordon(accessWithoutSignal, node, reason).catch((error: unknown) => {
    throw problemError(
      'node-still-cordoned',
      { node, reason: describeError(error) },
      { machine: node, cause: drainError },
    )
  })
}

/** Throws pods-held-by-silent-node or pods-return-to-node. */
export const requirePodsMoved = (node: string, { held, returned }: DrainResult): void => {
  if (held.length > 0) {
    const pods = held.join(', ')
    throw problemError('pods-held-by-silent-node', { node, pods }, { machine: node })
  }

  if (returned.length > 0) {
    const pods = returned.join(', ')
    throw problemError('pods-return-to-node', { node, pods }, { machine: node })
  }
}

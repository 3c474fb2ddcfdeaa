// Runs a drain (src/drain) as part of a step, and reports its progress and warnings as events.

import { assessDrain, type DrainIntent } from '../drain/assess.js'
import { terminateDaemonPods } from '../drain/daemon-pods.js'
import { type DrainOptions, type DrainResult, drainNode } from '../drain/drain.js'
import { reportPods } from '../drain/report-pods.js'
import type { StepContext } from './context.js'
import type { StepStatus } from './step.js'

/** Emits a warning that lists `names`, unless there are none. */
export const warnAbout = (
  { emit }: StepContext,
  machine: string,
  names: readonly string[],
  message: string,
): void => {
  if (names.length === 0) return

  emit({ type: 'note', level: 'warning', text: `${message}: ${names.join(', ')}`, machine })
}

/**
 * Adds the losses that draining a node would cause to a step's status. The step is blocked if the
 * node can never be drained.
 */
export const withDrainLosses = async (
  ctx: StepContext,
  node: string,
  intent: DrainIntent,
  status: StepStatus,
): Promise<StepStatus> => {
  const { losses, obstacles } = await assessDrain(ctx, node, {
    ...intent,
    acceptLoss: ctx.acceptLoss,
  })
  const [problem] = obstacles

  return {
    ...(problem ? { state: 'blocked', problem } : status),
    ...(losses.length > 0 ? { losses } : {}),
  }
}

/**
 * Drains a node, reports the progress under the step ID `step`, and warns about pods that stay.
 * Throws the errors of `drainNode`.
 */
export const movePods = async (
  ctx: StepContext,
  node: string,
  step: string,
  options: DrainOptions,
): Promise<DrainResult> => {
  const result = await drainNode(ctx, node, {
    acceptLoss: ctx.acceptLoss,
    onProgress: reportPods(ctx.emit, step, node),
    onWait: (condition) =>
      ctx.emit({
        type: 'note',
        level: 'info',
        text: `waits for ${condition}, so that no application stops`,
        machine: node,
      }),
    ...options,
  })

  warnAbout(ctx, node, result.left, 'these pods cannot move, and stay on the machine')
  warnAbout(
    ctx,
    node,
    result.returned,
    'these pods returned to the machine, because they tolerate a cordon or name its node',
  )

  warnAbout(
    ctx,
    node,
    result.held,
    'these pods have not moved, because the kubelet does not report',
  )

  return result
}

/** Terminates the DaemonSet pods. This is the last action before a drained node stops. */
export const stopDaemonPods = async (ctx: StepContext, node: string): Promise<void> => {
  const remainingPods = await terminateDaemonPods(ctx, node)
  const message = 'these DaemonSet pods did not terminate in time, and stop with the machine'
  warnAbout(ctx, node, remainingPods, message)
}

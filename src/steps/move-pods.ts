import { assessDrain, type Departure } from '../drain/assess.js'
import { endDaemonPods } from '../drain/daemon-pods.js'
import { type Drained, type DrainOptions, drainNode } from '../drain/drain.js'
import { reportPods } from '../drain/report-pods.js'
import type { StepContext } from './context.js'
import type { StepStatus } from './step.js'

export const warnAbout = (
  { emit }: StepContext,
  machine: string,
  pods: readonly string[],
  what: string,
): void => {
  if (pods.length > 0) {
    emit({ type: 'note', level: 'warning', text: `${what}: ${pods.join(', ')}`, machine })
  }
}

/**
 * Adds what the drain of a node would lose to the state of its step. The step is blocked if the
 * node can never be drained.
 */
export const withLosses = async (
  ctx: StepContext,
  node: string,
  departure: Departure,
  seen: StepStatus,
): Promise<StepStatus> => {
  const { losses, obstacles } = await assessDrain(ctx, node, {
    ...departure,
    acceptLoss: ctx.acceptLoss,
  })
  const [problem] = obstacles

  return {
    ...(problem ? { state: 'blocked', problem } : seen),
    ...(losses.length > 0 ? { losses } : {}),
  }
}

/**
 * Drains a node as the step `step`, and names the pods that stay. Throws the errors of `drainNode`.
 */
export const movePods = async (
  ctx: StepContext,
  node: string,
  step: string,
  options: DrainOptions,
): Promise<Drained> => {
  const drained = await drainNode(ctx, node, {
    acceptLoss: ctx.acceptLoss,
    onProgress: reportPods(ctx.emit, step, node),
    onWait: (what) =>
      ctx.emit({
        type: 'note',
        level: 'info',
        text: `waits for ${what}, so that no application stops`,
        machine: node,
      }),
    ...options,
  })

  warnAbout(ctx, node, drained.left, 'these pods cannot move, and stay on the machine')
  warnAbout(
    ctx,
    node,
    drained.returned,
    'these pods returned to the machine, because they tolerate a cordon or name its node',
  )

  warnAbout(
    ctx,
    node,
    drained.held,
    'these pods have not moved, because the kubelet does not report',
  )

  return drained
}

/** The last thing before a drained node stops. */
export const stopDaemonPods = async (ctx: StepContext, node: string): Promise<void> =>
  warnAbout(
    ctx,
    node,
    await endDaemonPods(ctx, node),
    'these pods of DaemonSets did not end in time, and stop with the machine',
  )

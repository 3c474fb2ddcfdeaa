// Runs a drain (src/drain) as part of a step, and reports its progress and warnings as events.

import { groupBy } from '../base/group-by.js'
import { getApplicationName, podName } from '../client/kubernetes-pod.js'
import {
  assessDrain,
  type DrainAssessment,
  type DrainIntent,
  listDeletedEmptyDirs,
  returnsToService,
} from '../drain/assess.js'
import { describeBlockedEviction } from '../drain/blocked-evictions.js'
import { terminateDaemonPods } from '../drain/daemon-pods.js'
import { type DrainOptions, type DrainResult, drainNode, requireDrainable } from '../drain/drain.js'
import { reportPods } from '../drain/report-pods.js'
import { controlPlanes, nodes } from '../model/cluster.js'
import { recordApplications, requireApplications } from './applications/guard.js'
import { findImageLosses, reviewImages } from './applications/images.js'
import { listRecordedNames } from './applications/record.js'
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

/** The nodes that a rollout usually reaches before `node`: control planes, then zone by zone. */
export const listEarlierNodes = ({ cluster }: StepContext, node: string): string[] => {
  const workers = nodes(cluster).filter(({ roles }) => !roles.includes('control-plane'))
  const zones = groupBy(workers, ({ zone }) => zone).values()
  const names = [controlPlanes(cluster), ...zones].flat().map(({ name }) => name)

  return names.slice(0, names.indexOf(node))
}

const emptyDirNote = 'deletes the emptyDir data of these pods'

export interface DrainPreview extends Pick<DrainAssessment, 'losses' | 'obstacles'> {
  /** What the user should know, although it refuses nothing. */
  notes: string[]
}

/** Predicts a drain for a plan. Changes nothing. */
export const previewDrain = async (
  ctx: StepContext,
  node: string,
  intent: DrainIntent,
): Promise<DrainPreview> => {
  const assessment = await assessDrain(
    ctx,
    node,
    { ...intent, acceptLoss: ctx.acceptLoss },
    listRecordedNames,
  )
  const { losses, obstacles, delayed, lastReplicas } = assessment
  const unreportedReplicas = lastReplicas.filter(
    ({ pod }) => !losses.some(({ application }) => application === getApplicationName(pod)),
  )
  const images = await reviewImages(ctx, unreportedReplicas)
  const untested = images.tests.map(({ pod }) => getApplicationName(pod))

  const toNote = (topic: string, names: readonly string[]): string[] =>
    names.length > 0 ? [`${topic} ${[...new Set(names)].join(', ')}`] : []

  const notes = [
    ...toNote(`${emptyDirNote}:`, listDeletedEmptyDirs(assessment, intent.kind)),
    ...toNote('waits for', delayed.map(describeBlockedEviction)),
    ...toNote('only the run can test whether other nodes can pull the images of', untested),
  ]

  return { losses: [...losses, ...images.losses], obstacles, notes }
}

export const withNotes = (status: StepStatus, notes: readonly string[]): StepStatus =>
  status.state === 'todo' ? { ...status, reason: [status.reason, ...notes].join('; ') } : status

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
  const { losses, obstacles, notes } = await previewDrain(ctx, node, intent)
  const [problem] = obstacles

  return {
    ...(problem ? { state: 'blocked', problem } : withNotes(status, notes)),
    ...(losses.length > 0 ? { losses } : {}),
  }
}

/** If the user accepts losses, a pod whose image only this node has waits there for its return. */
const requireImages = async (
  ctx: StepContext,
  { lastReplicas, pods, kept }: DrainAssessment,
  deadlineMs: number,
): Promise<void> => {
  const losses = await findImageLosses(ctx, lastReplicas, deadlineMs)
  requireDrainable({ losses, obstacles: [] }, ctx.acceptLoss)

  const applications = losses.map(({ application }) => application)
  for (const pod of pods) {
    if (applications.includes(getApplicationName(pod))) kept.add(podName(pod))
  }
}

/**
 * Drains a node, reports the progress under the step ID `step`, and warns about pods that stay.
 * If the node does not return, this also waits for its applications. Otherwise the caller does so
 * after the uncordon, because they may need the node. Throws the errors of `drainNode` and
 * `requireApplications`.
 */
export const movePods = async (
  ctx: StepContext,
  node: string,
  step: string,
  options: DrainOptions,
): Promise<DrainResult> => {
  const { kind } = options
  const staysAway = !returnsToService(kind)

  const prepare = async (assessment: DrainAssessment, deadlineMs: number): Promise<void> => {
    const evictsAnyway = ctx.acceptLoss && staysAway
    if (!evictsAnyway) await requireImages(ctx, assessment, deadlineMs)

    // The baseline of an upgrade is part of its smoke test.
    if (kind !== 'upgrade') await recordApplications(ctx, node)
    warnAbout(ctx, node, listDeletedEmptyDirs(assessment, kind), emptyDirNote)
  }

  const verify = async (withinMs: number): Promise<void> => {
    if (staysAway) await requireApplications(ctx, node, { staysAway, withinMs })
  }

  const result = await drainNode(ctx, node, {
    prepare,
    verify,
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

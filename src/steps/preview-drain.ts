// What a plan says about the drain of a node. Changes nothing.

import { groupBy } from '../base/group-by.js'
import { getApplicationName } from '../client/kubernetes-pod.js'
import type { DrainAssessment } from '../drain/assess.js'
import { describeBlockedEviction } from '../drain/blocked-evictions.js'
import {
  listAbandonedHostPaths,
  listDeletedEmptyDirs,
  listDisruptions,
} from '../drain/disruptions.js'
import type { DrainIntent } from '../drain/intent.js'
import { assessDrain } from '../drain/predict-drain.js'
import { controlPlanes, nodes } from '../model/cluster.js'
import type { Disruption } from '../model/plan.js'
import { listImageNeeds, reviewImages } from './applications/images.js'
import { listRecordedNames } from './applications/record.js'
import { listJobNames } from './applications/wait-for-jobs.js'
import type { StepContext } from './context.js'
import type { StepStatus } from './step.js'

/** The nodes that a rollout usually reaches before `node`: control planes, then zone by zone. */
export const listEarlierNodes = ({ cluster }: StepContext, node: string): string[] => {
  const workers = nodes(cluster).filter(({ roles }) => !roles.includes('control-plane'))
  const zones = groupBy(workers, ({ zone }) => zone).values()
  const names = [controlPlanes(cluster), ...zones].flat().map(({ name }) => name)

  return names.slice(0, names.indexOf(node))
}

export interface DrainPreview extends Pick<DrainAssessment, 'losses' | 'obstacles'> {
  disruptions: Disruption[]
  /** What the user should know, although it refuses nothing. */
  notes: string[]
}

const toNote = (topic: string, names: readonly string[]): string[] =>
  names.length > 0 ? [`${topic} ${[...new Set(names)].join(', ')}`] : []

/** What the drain discards. The plan and the run both say this. */
export const listDiscardNotes = (
  assessment: DrainAssessment,
  { kind, acceptLoss }: DrainIntent,
): string[] => {
  const endedPods = assessment.jobPods.filter((pod) => assessment.podsToEvict.includes(pod))

  return [
    ...toNote('deletes the emptyDir data of these pods:', listDeletedEmptyDirs(assessment, kind)),
    ...toNote('moves these pods away from their hostPath:', listAbandonedHostPaths(assessment)),
    ...toNote(
      'ends these Jobs, which have no retry left:',
      acceptLoss ? listJobNames(endedPods) : [],
    ),
  ]
}

export const previewDrain = async (
  ctx: StepContext,
  node: string,
  drainIntent: DrainIntent,
): Promise<DrainPreview> => {
  const intent = { ...drainIntent, acceptLoss: ctx.acceptLoss }
  const assessment = await assessDrain(ctx, node, intent, listRecordedNames)
  const { losses, obstacles, delayed, jobPods } = assessment

  const unreportedNeeds = listImageNeeds(assessment).filter(
    ({ pod }) => !losses.some(({ application }) => application === getApplicationName(pod)),
  )
  const images = await reviewImages(ctx, unreportedNeeds)
  const untested = images.tests.map(({ pod }) => getApplicationName(pod))
  const awaitedJobs = ctx.acceptLoss ? [] : listJobNames(jobPods)

  const notes = [
    ...listDiscardNotes(assessment, intent),
    ...toNote('waits up to ten minutes for Jobs without a retry:', awaitedJobs),
    ...toNote('waits for', delayed.map(describeBlockedEviction)),
    ...toNote('only the run can test whether other nodes can pull the images of', untested),
  ]

  // With accepted losses, an application without its image is not restarted.
  const toOutage = (disruption: Disruption): Disruption => {
    const loss = images.losses.find(({ application }) => application === disruption.application)
    const reason = `is down, because ${loss?.problem.data.reason}`
    return loss ? { ...disruption, effect: 'down', minReady: 0, reason } : disruption
  }
  const disruptions = listDisruptions(assessment, intent).map(toOutage)

  return { losses: [...losses, ...images.losses], obstacles, disruptions, notes }
}

/** Adds what a drain does to applications to the status of a pending step. */
export const withDisruptions = (
  status: StepStatus,
  { notes, disruptions }: DrainPreview,
): StepStatus =>
  status.state === 'todo'
    ? { ...status, reason: [status.reason, ...notes].join('; '), disruptions }
    : status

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
  const preview = await previewDrain(ctx, node, intent)
  const { losses, obstacles } = preview
  const [problem] = obstacles

  return {
    ...(problem ? { state: 'blocked', problem } : withDisruptions(status, preview)),
    ...(losses.length > 0 ? { losses } : {}),
  }
}

// Emits progress events and measures durations for stages: the titled groups of steps that the user
// sees, such as "Load balancers".

import type { Emit, EventBody } from '../../model/event.js'

export interface StageTime {
  id: string
  title: string
  ms: number
}

type Period = readonly [fromMs: number, toMs: number]

/** The time that at least one of the periods covers. */
const sumCoveredMs = (periods: readonly Period[]): number => {
  let sumMs = 0
  let endMs = Number.NEGATIVE_INFINITY

  for (const [fromMs, toMs] of periods.toSorted((a, b) => a[0] - b[0])) {
    sumMs += Math.max(0, toMs - Math.max(fromMs, endMs))
    endMs = Math.max(endMs, toMs)
  }

  return sumMs
}

interface StagedSteps {
  stages: readonly { id: string; title: string }[]
  steps: readonly { id: string; stage: string }[]
}

/**
 * Wraps `emit` to derive stage events from step events. A stage starts with its first step and ends
 * with its last. Stages overlap, which makes a build fast, so a stage's duration excludes the time
 * in which it only waits for others.
 */
export const withStageEvents = (
  { stages, steps }: StagedSteps,
  emit: Emit,
  nowMs = (): number => performance.now(),
): Emit => {
  const stageByStep = new Map(steps.map((step) => [step.id, step.stage]))
  const stepCounts = new Map<string, number>()
  for (const { stage } of steps) stepCounts.set(stage, (stepCounts.get(stage) ?? 0) + 1)

  const periodsByStage = new Map<string, Period[]>()

  return (event) => {
    const stage = 'step' in event ? stageByStep.get(event.step) : undefined
    if (stage === undefined) return emit(event)

    if (!periodsByStage.has(stage)) {
      emit({
        type: 'stage.started',
        stage,
        title: stages.find(({ id }) => id === stage)?.title ?? stage,
      })
    }

    const periods = periodsByStage.get(stage) ?? []
    periodsByStage.set(stage, periods)
    emit(event)
    if (event.type !== 'step.done' && event.type !== 'step.failed') return

    const endMs = nowMs()
    periods.push([endMs - event.ms, endMs])
    if (periods.length === stepCounts.get(stage)) {
      emit({ type: 'stage.done', stage, ms: sumCoveredMs(periods) })
    }
  }
}

/** Records the duration of each stage and passes all events on. */
export const collectStages = (emit: Emit): { emit: Emit; stages: StageTime[] } => {
  const titles = new Map<string, string>()
  const stages: StageTime[] = []

  return {
    stages,
    emit: (event: EventBody) => {
      if (event.type === 'stage.started') titles.set(event.stage, event.title)
      if (event.type === 'stage.done') {
        stages.push({
          id: event.stage,
          title: titles.get(event.stage) ?? event.stage,
          ms: event.ms,
        })
      }
      emit(event)
    },
  }
}

/** Adds up the stage durations of two consecutive parts of a change. */
export const sumStageTimes = (
  first: readonly StageTime[],
  second: readonly StageTime[],
): StageTime[] => {
  const totals = first.map((stage) => {
    const extraMs = second.find(({ id }) => id === stage.id)?.ms ?? 0
    return { ...stage, ms: stage.ms + extraMs }
  })
  const newStages = second.filter(({ id }) => !first.some((stage) => stage.id === id))

  return [...totals, ...newStages]
}

/** Shows work outside of the step graph as a separate stage. */
export const runAsStage = async <T>(
  emit: Emit,
  stage: string,
  title: string,
  work: () => Promise<T>,
): Promise<T> => {
  const startedMs = performance.now()
  emit({ type: 'stage.started', stage, title })

  const value = await work()
  emit({ type: 'stage.done', stage, ms: performance.now() - startedMs })
  return value
}

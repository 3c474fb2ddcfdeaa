import type { Emit, EventBody } from '../../model/event.js'

export interface StageTime {
  id: string
  title: string
  ms: number
}

type Period = readonly [fromMs: number, toMs: number]

/** The time that at least one of the periods covers. */
const coveredMs = (periods: readonly Period[]): number => {
  let [sumMs, endMs] = [0, Number.NEGATIVE_INFINITY]
  for (const [fromMs, toMs] of periods.toSorted((a, b) => a[0] - b[0])) {
    sumMs += Math.max(0, toMs - Math.max(fromMs, endMs))
    endMs = Math.max(endMs, toMs)
  }

  return sumMs
}

/**
 * Emits events for stages. A stage starts with its first step and ends with its last. Stages
 * overlap, which makes building fast. The duration of a stage does not include the time in which it
 * only waits for others.
 */
export const withStages = (
  {
    stages,
    steps,
  }: {
    stages: readonly { id: string; title: string }[]
    steps: readonly { id: string; stage: string }[]
  },
  emit: Emit,
  nowMs = (): number => performance.now(),
): Emit => {
  const stageOf = new Map(steps.map((step) => [step.id, step.stage]))
  const sizes = new Map<string, number>()
  for (const { stage } of steps) sizes.set(stage, (sizes.get(stage) ?? 0) + 1)

  const ended = new Map<string, Period[]>()
  return (body) => {
    const stage = 'step' in body ? stageOf.get(body.step) : undefined
    if (stage === undefined) return emit(body)

    if (!ended.has(stage)) {
      emit({
        type: 'stage.started',
        stage,
        title: stages.find(({ id }) => id === stage)?.title ?? stage,
      })
    }

    const periods = ended.get(stage) ?? []
    ended.set(stage, periods)
    emit(body)
    if (body.type !== 'step.done' && body.type !== 'step.failed') return

    const endMs = nowMs()
    periods.push([endMs - body.ms, endMs])
    if (periods.length === sizes.get(stage)) {
      emit({ type: 'stage.done', stage, ms: coveredMs(periods) })
    }
  }
}

/** Records the duration of each stage and passes all events on. */
export const collectStages = (emit: Emit): { emit: Emit; stages: StageTime[] } => {
  const titles = new Map<string, string>()
  const stages: StageTime[] = []
  return {
    stages,
    emit: (body: EventBody) => {
      if (body.type === 'stage.started') titles.set(body.stage, body.title)
      if (body.type === 'stage.done') {
        stages.push({ id: body.stage, title: titles.get(body.stage) ?? body.stage, ms: body.ms })
      }
      emit(body)
    },
  }
}

/** The stages of two parts of a change, which run one after the other. */
export const sumOfStages = (
  first: readonly StageTime[],
  second: readonly StageTime[],
): StageTime[] => {
  const added = second.filter(({ id }) => !first.some((one) => one.id === id))
  return [
    ...first.map((one) => ({
      ...one,
      ms: one.ms + (second.find(({ id }) => id === one.id)?.ms ?? 0),
    })),
    ...added,
  ]
}

/** Shows work outside of the step graph as a separate stage. */
export const asStage = async <T>(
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

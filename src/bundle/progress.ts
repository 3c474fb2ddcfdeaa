import type { Emit } from '../model/event.js'
import { ProblemError, problem } from '../model/problem.js'

export type ReportAmount = (done: number, total: number, unit: string, note?: string) => void

/**
 * Shows `work` as a step with progress. The step starts at the first progress report, so cached
 * work is not shown. Errors are shown and rethrown. After an abort they are only rethrown, because
 * another task caused them.
 */
export const shownStep = async <T>(
  emit: Emit,
  id: string,
  title: string,
  work: (reportProgress: ReportAmount) => Promise<T>,
  signal?: AbortSignal,
): Promise<T> => {
  let startedMs: number | undefined
  try {
    const value = await work((done, total, unit, note) => {
      if (startedMs === undefined) {
        startedMs = performance.now()
        emit({ type: 'step.started', step: id, title })
      }

      emit({ type: 'step.progress', step: id, done, total, unit, ...(note ? { note } : {}) })
    })

    if (startedMs !== undefined) {
      emit({ type: 'step.done', step: id, title, ms: performance.now() - startedMs, changed: true })
    }
    return value
  } catch (error) {
    if (signal?.aborted) throw error

    const failure =
      error instanceof ProblemError
        ? error.problem
        : problem('build-failed', { module: title, output: String(error) })

    if (startedMs !== undefined) {
      emit({
        type: 'step.failed',
        step: id,
        title,
        ms: performance.now() - startedMs,
        problem: failure,
      })
    }

    throw error
  }
}

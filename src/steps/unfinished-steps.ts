// Lets a step see which steps of its run have not finished, because they may repair what it waits
// for.

import { AsyncLocalStorage } from 'node:async_hooks'
import type { Step } from './step.js'

export interface UnfinishedStep extends Pick<Step, 'id' | 'machine'> {
  /** It has started, and does more than wait. */
  isChanging: boolean
}

type ListSteps = () => UnfinishedStep[]

const currentRun = new AsyncLocalStorage<ListSteps>()

export const withUnfinishedSteps = <T>(list: ListSteps, work: () => T): T =>
  currentRun.run(list, work)

/** Includes the calling step. Empty outside of a run. */
export const listUnfinishedSteps: ListSteps = () => currentRun.getStore()?.() ?? []

import type { WaitReport } from '../../base/waiting.js'
import { formatElapsed } from '../duration.js'

const formatWhole = (ms: number): string =>
  formatElapsed(Math.round(ms / 1000) * 1000).replace(/\.0| 0 (s|min)$/, '')

/** "8 s of at most 3 min" */
export const describeWaitTime = ({ ms, withinMs }: WaitReport): string =>
  withinMs === null
    ? `${formatWhole(ms)}, no time limit`
    : `${formatWhole(ms)} of at most ${formatWhole(withinMs)}`

/** A subject can quote an error from the cluster, with line breaks or escape sequences. */
export const describeWaitSubject = ({ waitsFor }: WaitReport, machine?: string): string =>
  `${machine ? `${machine}: ` : ''}waiting for ${waitsFor.replace(/\p{Cc}+/gu, ' ')}`

export const describeWait = (report: WaitReport, machine?: string): string =>
  `${describeWaitSubject(report, machine)}, ${describeWaitTime(report)}`

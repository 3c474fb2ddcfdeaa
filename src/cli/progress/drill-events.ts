import type { Event } from '../../model/event.js'
import { renderVerdictLabel, renderVerdictSign } from '../draw/fault-verdict.js'
import { formatElapsed } from '../duration.js'
import type { Glyphs } from '../glyphs.js'
import type { Palette } from '../style.js'

type FaultStarted = Extract<Event, { type: 'drill.fault.started' }>
type FaultDone = Extract<Event, { type: 'drill.fault.done' }>

const formatVictims = (victims: readonly string[]): string =>
  victims.length > 4 ? `${victims.length} machines` : victims.join(', ')

const formatPrediction = (ms: number | null): string => {
  if (ms === null) return ''
  return `, predicted ${ms === 0 ? 'none' : formatElapsed(ms)}`
}

const describeTarget = ({ role, victims }: FaultStarted): string => {
  if (victims.length > 0) return `: ${formatVictims(victims)}`
  return role === 'nothing' ? '' : `: no machine is ${role}`
}

/** Renders the start of a fault: "3/40  etcd leader killed: cp-2 (predicted 600 ms)". */
export const renderFaultStarted = (event: FaultStarted): string => {
  const { predictedMs } = event
  const prediction =
    predictedMs === null || predictedMs === 0 ? '' : ` (predicted ${formatElapsed(predictedMs)})`

  return `${event.n}/${event.of}  ${event.title}${describeTarget(event)}${prediction}`
}

/**
 * Renders the result of a fault: verdict, fault and machine, outage, time until redundancy was
 * restored; and the reason if it did not pass.
 */
export const renderFaultDone = (event: FaultDone, glyphs: Glyphs, palette: Palette): string[] => {
  const { n, of, title, victims, verdict, spanMs, longestMs, predictedMs, redundancyMs, reasons } =
    event
  const sign = renderVerdictSign(verdict, { glyphs, palette })
  const label = renderVerdictLabel(verdict, palette)

  // A fault can fail because of other clients, or of requests after its revert.
  const noOutage = verdict === 'pass' ? 'no request failed' : 'no outage'
  const outage =
    spanMs < 0.5
      ? noOutage
      : `${formatElapsed(spanMs)} (longest run ${formatElapsed(longestMs)}${formatPrediction(predictedMs)})`
  const recovery = redundancyMs === null ? '' : `  redundant after ${formatElapsed(redundancyMs)}`
  const machines = victims.length > 0 ? `  ${palette.dim(formatVictims(victims))}` : ''
  const lines = [
    `${sign} ${palette.dim(`${n}/${of}`)} ${title}${machines}  ${outage}${recovery}  ${label}`,
  ]

  if (event.safety === 'violated') {
    lines.push(`    ${palette.red('acknowledged writes were lost or corrupted')}`)
  }
  if (verdict !== 'pass') lines.push(...reasons.slice(0, 4).map((reason) => `    ${reason}`))
  for (const application of event.applications ?? []) {
    const text = `${application.url}: ${application.says}`
    lines.push(`    ${application.verdict === 'fail' ? palette.red(text) : palette.dim(text)}`)
  }

  return lines
}

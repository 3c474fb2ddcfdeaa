import { joinNames } from '../../base/join-names.js'
import { nameRequests } from '../../drill/report/client-names.js'
import type { Event } from '../../model/event.js'
import { renderVerdictLabel, renderVerdictSign } from '../draw/fault-verdict.js'
import { formatElapsed } from '../duration.js'
import type { Glyphs } from '../glyphs.js'
import type { Palette } from '../style.js'

type FaultStarted = Extract<Event, { type: 'drill.fault.started' }>
type FaultDone = Extract<Event, { type: 'drill.fault.done' }>

const maxListedClients = 3

const formatTitle = ({ title, isControl }: FaultStarted | FaultDone): string =>
  isControl ? `${title} (control)` : title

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

  return `${event.n}/${event.of}  ${formatTitle(event)}${describeTarget(event)}${prediction}`
}

const describeOutage = ({ probe, spanMs, longestMs, predictedMs }: FaultDone): string => {
  const requests = nameRequests(probe)
  if (spanMs < 0.5) return `no ${requests.one} failed`

  const details = `longest run ${formatElapsed(longestMs)}${formatPrediction(predictedMs)}`
  return `${requests.many} failed for ${formatElapsed(spanMs)} (${details})`
}

/** New connections come first, because they show for how long the API was down. */
const describeOtherOutages = ({ others = [] }: FaultDone): string => {
  const isApi = ({ probe }: { probe: string }): number => Number(probe === 'new connection')
  const listed = others
    .toSorted((a, b) => isApi(b) - isApi(a))
    .slice(0, maxListedClients)
    .map(({ probe, spanMs }) => `${nameRequests(probe).many} for ${formatElapsed(spanMs)}`)
  if (others.length > listed.length) listed.push(`${others.length - listed.length} more`)

  return `other clients failed: ${joinNames(listed)}`
}

/**
 * Renders the result of a fault: verdict, fault and machine, outage, time until redundancy was
 * restored; and the reason if it did not pass.
 */
export const renderFaultDone = (event: FaultDone, glyphs: Glyphs, palette: Palette): string[] => {
  const { n, of, victims, verdict, redundancyMs, reasons } = event
  const sign = renderVerdictSign(verdict, { glyphs, palette })
  const label = renderVerdictLabel(verdict, palette)

  const outage = describeOutage(event)
  const recovery = redundancyMs === null ? '' : `  redundant after ${formatElapsed(redundancyMs)}`
  const machines = victims.length > 0 ? `  ${palette.dim(formatVictims(victims))}` : ''
  const lines = [
    `${sign} ${palette.dim(`${n}/${of}`)} ${formatTitle(event)}${machines}  ${outage}${recovery}  ${label}`,
  ]

  if (event.others) lines.push(`    ${palette.dim(describeOtherOutages(event))}`)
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

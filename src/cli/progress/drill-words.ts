import type { Event } from '../../model/event.js'
import { duration } from '../duration.js'
import type { Glyphs } from '../glyphs.js'
import type { Palette } from '../style.js'

type Started = Extract<Event, { type: 'drill.fault.started' }>
type Done = Extract<Event, { type: 'drill.fault.done' }>

const many = (victims: readonly string[]): string =>
  victims.length > 4 ? `${victims.length} machines` : victims.join(', ')

const limit = (ms: number | null): string =>
  ms === null ? '' : ms === 0 ? ', predicted none' : `, predicted ${duration(ms)}`

/** "3/40  etcd leader killed: cp-2 (predicted 600 ms)". */
export const startedLine = ({ n, of, title, role, victims, predictedMs }: Started): string => {
  const where =
    victims.length > 0 ? `: ${many(victims)}` : role === 'nothing' ? '' : `: no machine is ${role}`
  return `${n}/${of}  ${title}${where}${predictedMs === null || predictedMs === 0 ? '' : ` (predicted ${duration(predictedMs)})`}`
}

/**
 * One line for each fault: verdict, fault and machine, outage, time until redundancy was restored;
 * and the reason if it did not pass.
 */
export const doneLines = (event: Done, glyphs: Glyphs, palette: Palette): string[] => {
  const { n, of, title, victims, verdict, spanMs, longestMs, predictedMs, redundancyMs, reasons } =
    event
  const sign =
    verdict === 'pass'
      ? palette.green(glyphs.good)
      : verdict === 'fail'
        ? palette.red(glyphs.bad)
        : palette.yellow(glyphs.unknown)

  const word =
    verdict === 'pass'
      ? palette.green('pass')
      : verdict === 'fail'
        ? palette.red('FAIL')
        : palette.yellow('not evaluated')

  // A fault can fail because of other clients, or of requests after its revert.
  const none = verdict === 'pass' ? 'no request failed' : 'no outage'
  const felt =
    spanMs < 0.5
      ? none
      : `${duration(spanMs)} (longest run ${duration(longestMs)}${limit(predictedMs)})`
  const back = redundancyMs === null ? '' : `  redundant after ${duration(redundancyMs)}`
  const where = victims.length > 0 ? `  ${palette.dim(many(victims))}` : ''
  const lines = [`${sign} ${palette.dim(`${n}/${of}`)} ${title}${where}  ${felt}${back}  ${word}`]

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

// Draws a fault's SVG timelines for the HTML report. Each row (lane) shows a client class, a
// virtual IP holder or a leader over time.

import type { FaultReport, Lane, LaneGroup, Segment } from '../drill-report.js'
import { formatMs } from '../format.js'
import {
  type ChartWindow,
  chartWidth,
  drawTimeAxis,
  labelWidth,
  layOutTimeMarkers,
  overlapsWindow,
  plotRight,
  type TimeMarker,
  timeToX,
} from './axis.js'
import { compactLaneSize, drawLane, fullLaneSize, type TimelineView } from './lanes.js'
import { html, type Markup, px } from './markup.js'

const groupOrder: readonly LaneGroup[] = [
  'application',
  'probe',
  'watch',
  'virtual-ip',
  'leader',
  'redundancy',
]

const groupGap = 7

const isOutage = ({ kind }: Segment): boolean => kind === 'failing' || kind === 'missing'
const isOwnership = ({ kind }: Segment): boolean => kind === 'owner' || kind === 'holder'

/** Time zero is when the fault took effect or, if it never did, when its revert timer started. */
const getOriginMs = ({ times }: FaultReport): number =>
  times.effectiveMs ?? times.armedMs ?? times.plannedMs

const listMarkers = (fault: FaultReport, originMs: number): TimeMarker[] => {
  const { armedMs, effectiveMs, healedMs, redundancyBackMs } = fault.times
  const toMarker = (ms: number | undefined, text: string, strong: boolean): TimeMarker[] =>
    ms === undefined ? [] : [{ atMs: ms - originMs, text, strong }]

  return [
    ...toMarker(armedMs, 'undo armed', false),
    ...toMarker(effectiveMs, 'fault in force', true),
    ...toMarker(healedMs, 'reverted', true),
    ...toMarker(redundancyBackMs, 'redundancy back', false),
  ]
}

/**
 * The period around the fault, from just before it to just after the last disturbance, so that 50
 * ms are visible in a drill of a minute. Undefined if the whole drill is not much longer.
 */
const findCloseUpWindow = (
  fault: FaultReport,
  originMs: number,
  fullWindow: ChartWindow,
): ChartWindow | undefined => {
  if (fault.times.effectiveMs === undefined) return undefined

  let lastDisturbanceMs = 0
  for (const lane of fault.timeline.lanes) {
    if (lane.group === 'redundancy') continue

    for (const segment of lane.segments) {
      if (isOutage(segment)) {
        lastDisturbanceMs = Math.max(lastDisturbanceMs, segment.toMs - originMs)
      } else if (isOwnership(segment) && segment.fromMs - originMs < 10_000) {
        // Include a change of holder or leader soon after the fault, but not one after the revert.
        lastDisturbanceMs = Math.max(lastDisturbanceMs, segment.fromMs - originMs)
      }
    }

    for (const point of lane.points) {
      if (point.kind === 'failed') {
        lastDisturbanceMs = Math.max(lastDisturbanceMs, point.atMs - originMs)
      }
    }
  }

  const width = Math.max(800, lastDisturbanceMs * 1.25)
  const window = {
    fromMs: Math.max(fullWindow.fromMs, -width * 0.12),
    toMs: Math.min(fullWindow.toMs, width),
  }

  const zoomFactor = (fullWindow.toMs - fullWindow.fromMs) / (window.toMs - window.fromMs)
  return zoomFactor < 2 ? undefined : window
}

const drawTimeline = (
  fault: FaultReport,
  view: TimelineView,
  caption: string,
  highlight?: ChartWindow,
): Markup => {
  const { window, shiftMs: originMs, size } = view
  const lanes = groupOrder.flatMap((group) =>
    fault.timeline.lanes.filter((lane) => lane.group === group),
  )

  const markers = layOutTimeMarkers(listMarkers(fault, originMs), window)
  const top = markers.height

  const laneDrawings: Markup[] = []
  let bottom = top
  for (const [i, lane] of lanes.entries()) {
    const startsGroup = i > 0 && lanes[i - 1]?.group !== lane.group
    if (startsGroup) bottom += groupGap

    laneDrawings.push(drawLane(lane, bottom, view))
    bottom += size.height
  }

  const getLeft = (period: ChartWindow): number => timeToX(period.fromMs, window)
  const getWidth = (period: ChartWindow): number => timeToX(period.toMs, window) - getLeft(period)

  const { effectiveMs, healedMs } = fault.times
  const activePeriod = effectiveMs !== undefined && {
    fromMs: effectiveMs - originMs,
    toMs: (healedMs ?? fault.timeline.toMs) - originMs,
  }
  const shading =
    activePeriod &&
    overlapsWindow(activePeriod.fromMs, activePeriod.toMs, window) &&
    html`<rect x="${px(getLeft(activePeriod))}" y="${top}" \
width="${px(Math.max(1, getWidth(activePeriod)))}" height="${px(bottom - top)}" \
fill="var(--force)" opacity=".45"/>`
  const frame =
    highlight &&
    html`<rect x="${px(getLeft(highlight))}" y="${top - 2}" \
width="${px(Math.max(2, getWidth(highlight)))}" height="${px(bottom - top + 4)}" fill="none" \
stroke="var(--accent)" stroke-width="1.3" stroke-dasharray="2 2"/>`

  return html`<svg class="timeline" viewBox="0 0 ${chartWidth} ${px(bottom + 22)}" role="img" \
aria-label="${caption}"><title>${caption}</title><desc>${describeTimeline(fault, originMs)}</desc>
${shading}
${frame}
${drawTimeAxis(window, top, bottom)}\
<path d="M${labelWidth} ${px(top)}V${px(bottom)}M${labelWidth} ${px(bottom)}H${plotRight}" \
stroke="var(--line)" fill="none"/>
${laneDrawings}${markers.draw(0, bottom)}</svg>`
}

const describeLane = (lane: Lane, originMs: number): string => {
  const formatStart = ({ fromMs }: Segment): string =>
    `${((fromMs - originMs) / 1000).toFixed(2)} s`

  const outages = lane.segments.filter(isOutage)
  if (outages.length > 0) {
    const descriptions = outages
      .slice(0, 5)
      .map((outage) => `${formatMs(outage.toMs - outage.fromMs)} away from ${formatStart(outage)}`)
    const remainder = outages.length > 5 ? ` and ${outages.length - 5} more times` : ''
    return `${descriptions.join(', ')}${remainder}`
  }

  const terms = lane.segments.filter(isOwnership)
  if (terms.length > 0) {
    return terms.map((term) => `${term.label ?? 'held'} from ${formatStart(term)}`).join(', ')
  }

  return lane.group === 'virtual-ip' ? 'never held' : 'undisturbed'
}

/** The timeline as text, for screen readers. */
const describeTimeline = (fault: FaultReport, originMs: number): string => {
  const parts = fault.timeline.lanes.map((lane) => `${lane.name}: ${describeLane(lane, originMs)}`)
  return `${parts.join('. ')}.`
}

/**
 * Two timelines of one fault: a close-up of the disturbance, and the whole drill. Each is an SVG
 * without scripts.
 */
export const renderTimelines = (
  fault: FaultReport,
  leaderCandidates: readonly string[],
): Markup => {
  const originMs = getOriginMs(fault)
  const fullWindow = {
    fromMs: fault.timeline.fromMs - originMs,
    toMs: fault.timeline.toMs - originMs,
  }
  if (fullWindow.toMs <= fullWindow.fromMs || fault.timeline.lanes.length === 0) {
    return html`<p class="small">No timeline was recorded.</p>`
  }

  const closeUpWindow = findCloseUpWindow(fault, originMs, fullWindow)
  const formatLength = (window: ChartWindow): string => formatMs(window.toMs - window.fromMs)

  const detail =
    closeUpWindow &&
    drawTimeline(
      fault,
      { window: closeUpWindow, shiftMs: originMs, names: leaderCandidates, size: fullLaneSize },
      `Timeline around ${fault.title}`,
    )
  const overview = drawTimeline(
    fault,
    {
      window: fullWindow,
      shiftMs: originMs,
      names: leaderCandidates,
      size: closeUpWindow ? compactLaneSize : fullLaneSize,
    },
    `Timeline of the whole drill of ${fault.title}`,
    closeUpWindow,
  )
  const frameNote =
    closeUpWindow && html` <span class="small">(dashed frame: the part shown above)</span>`

  return html`${
    closeUpWindow &&
    html`<h4>Around the fault: ${formatLength(closeUpWindow)}</h4>\
${detail}`
  }
<h4>The whole drill: ${formatLength(fullWindow)}${frameNote}</h4>
${overview}`
}

// Draws the rows (lanes) of a fault's SVG timeline. A segment is a bar for a period in one state,
// and a point marks a single failed request or event.

import type { Lane, Segment } from '../drill-report.js'
import { formatMs } from '../format.js'
import { type ChartWindow, labelWidth, overlapsWindow, plotRight, timeToX } from './axis.js'
import { html, type Markup, px } from './markup.js'

/**
 * The close-up uses full-size lanes. The overview is compact, so a fault fits on a printed page.
 */
export interface LaneSize {
  height: number
  /** Scale of the drawing, whose original height is 24 pixels. */
  scale: number
  font: number
}

export const fullLaneSize: LaneSize = { height: 24, scale: 1, font: 11 }
export const compactLaneSize: LaneSize = { height: 15, scale: 15 / 24, font: 9.5 }

/** Settings that all lanes of one timeline share. */
export interface TimelineView {
  window: ChartWindow
  /** Subtracted from recorded times. */
  shiftMs: number
  /** Names of the machines that can be leaders, to choose their colours. */
  names: readonly string[]
  size: LaneSize
}

const segmentLabels: Record<Segment['kind'], string> = {
  ok: 'answered',
  failing: 'failing',
  degraded: 'slow',
  owner: 'holds the virtual IP',
  holder: 'leads',
  open: 'connected',
  void: 'load client stalled, not counted',
  missing: 'missing',
}

/**
 * Colour of a machine as leader. It is the same in every lane and fault, and the name is always
 * next to it.
 */
export const getLeaderColour = (name: string, names: readonly string[]): string =>
  `var(--h${Math.max(0, names.indexOf(name)) % 6})`

const formatTooltip = (lane: Lane, segment: Segment, shiftMs: number): string => {
  const subject = segment.label ? `${segment.label} ` : ''
  const duration = formatMs(segment.toMs - segment.fromMs)
  const startSeconds = ((segment.fromMs - shiftMs) / 1000).toFixed(3)

  return `${lane.name}: ${subject}${segmentLabels[segment.kind]}, ${duration} from ${startSeconds} s`
}

/**
 * One segment. Failures are tall and hatched, successes thin and plain, so that they differ without
 * colour.
 */
const drawSegment = (
  lane: Lane,
  segment: Segment,
  y: number,
  view: TimelineView,
): Markup | undefined => {
  const { window, shiftMs, names, size } = view
  const scale = size.scale
  const from = segment.fromMs - shiftMs
  const to = segment.toMs - shiftMs
  if (!overlapsWindow(from, to, window)) return undefined

  const x = timeToX(from, window)
  const width = Math.max(1.2, timeToX(to, window) - x)
  const title = html`<title>${formatTooltip(lane, segment, shiftMs)}</title>`
  const drawBox = (top: number, height: number, fill: string, attributes?: Markup): Markup =>
    html`<rect x="${px(x)}" y="${px(y + top * scale)}" width="${px(width)}" \
height="${px(height * scale)}" rx="1.5" fill="${fill}" ${attributes}>${title}</rect>`

  const drawLabel = (text: string | undefined): Markup | undefined =>
    text !== undefined && width > text.length * size.font * 0.6 + 10
      ? html`<text x="${px(x + 6)}" y="${px(y + 12 * scale + size.font * 0.36)}" \
font-size="${size.font}" style="fill:#fff">${text}</text>`
      : undefined

  switch (segment.kind) {
    case 'ok':
    case 'open':
      return drawBox(10, 4, 'var(--ok)')
    case 'failing':
      return html`${drawBox(4, 16, 'var(--bad-fill)')}${
        width > 5 &&
        html`<rect x="${px(x)}" \
y="${px(y + 4 * scale)}" width="${px(width)}" height="${px(16 * scale)}" fill="url(#hatch)" \
pointer-events="none"/>`
      }`
    case 'missing':
      return html`${drawBox(
        6,
        12,
        'none',
        html`stroke="var(--bad-fill)" stroke-width="1.4" \
stroke-dasharray="4 2.5"`,
      )}${
        width > 70 &&
        html`<text x="${px(x + 6)}" y="${px(y + 12 * scale + size.font * 0.36)}" \
font-size="${size.font}" class="soft">${segment.label ?? 'missing'}</text>`
      }`
    case 'degraded':
      return drawBox(7, 10, 'var(--open-fill)')
    case 'void':
      return drawBox(7, 10, 'var(--void)')
    case 'owner':
      return html`${drawBox(4, 16, 'var(--owner)')}${drawLabel(segment.label ?? 'holds the VIP')}`
    case 'holder':
      return html`${drawBox(4, 16, getLeaderColour(segment.label ?? '', names))}${drawLabel(segment.label)}`
  }
}

/**
 * A lane with its name. Each failed request has a tick below the bar, so that a single one is
 * visible.
 */
export const drawLane = (lane: Lane, y: number, view: TimelineView): Markup => {
  const { window, shiftMs, size } = view
  const visiblePoints = lane.points
    .map((point) => ({ ...point, atMs: point.atMs - shiftMs }))
    .filter((point) => point.atMs >= window.fromMs && point.atMs <= window.toMs)

  // Ticks on the same pixel are drawn once.
  const pointsByPixel = new Map<number, (typeof visiblePoints)[number]>()
  for (const point of visiblePoints) {
    const x = Math.round(timeToX(point.atMs, window))
    if (!pointsByPixel.has(x)) pointsByPixel.set(x, point)
  }

  const name = lane.name.length > 25 ? `${lane.name.slice(0, 24)}…` : lane.name
  return html`<g><text x="${labelWidth - 10}" y="${px(y + size.height / 2 + 4)}" \
font-size="${size === fullLaneSize ? 12 : 10.5}" text-anchor="end">${name}</text>
<path d="M${labelWidth} ${px(y + size.height - 0.5)}H${plotRight}" stroke="var(--rule)"/>
${lane.segments.map((segment) => drawSegment(lane, segment, y, view))}
${[...pointsByPixel].map(([x, point]) =>
  point.kind === 'failed'
    ? html`<path d="M${x} ${px(y + 20 * size.scale)}v${px(3.5 * size.scale)}" stroke="var(--bad)" \
stroke-width="1.1"><title>failed${point.label ? `: ${point.label}` : ''}, ${(point.atMs / 1000).toFixed(3)} s</title></path>`
    : html`<circle cx="${x}" cy="${px(y + size.height / 2)}" r="${px(3.5 * size.scale)}" \
fill="var(--accent-fill)"><title>\
${point.label ?? 'event'}, ${(point.atMs / 1000).toFixed(3)} s</title></circle>`,
)}</g>`
}

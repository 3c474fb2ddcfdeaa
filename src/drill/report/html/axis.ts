// The time axis and the event markers of the SVG timelines. Coordinates and sizes are in pixels.

import { html, type Markup, px } from './markup.js'

/** The period that a timeline shows, relative to when the fault took effect. */
export interface ChartWindow {
  fromMs: number
  toMs: number
}

export const labelWidth = 168
export const chartWidth = 1080
export const plotRight = chartWidth - 14

/** Converts a time to an x coordinate, clamped to the plot area. */
export const timeToX = (atMs: number, { fromMs, toMs }: ChartWindow): number => {
  const clampedMs = Math.min(toMs, Math.max(fromMs, atMs))
  const fraction = (clampedMs - fromMs) / (toMs - fromMs)
  return labelWidth + fraction * (plotRight - labelWidth)
}

export const overlapsWindow = (from: number, to: number, window: ChartWindow): boolean =>
  to > window.fromMs && from < window.toMs

/** Distance between ticks: 1, 2 or 5 times a power of ten, at most nine ticks. */
const chooseTickStep = ({ fromMs, toMs }: ChartWindow): number => {
  const minStep = (toMs - fromMs) / 9
  const power = 10 ** Math.floor(Math.log10(minStep))
  const steps = [1, 2, 5, 10].map((factor) => factor * power)
  return steps.find((step) => step >= minStep) ?? 10 * power
}

/** Formats a tick in seconds, with as many decimals as the tick step needs. */
const formatTick = (ms: number, stepMs: number): string => {
  const digits = [1000, 100, 10].filter((threshold) => stepMs < threshold).length
  const text = (Math.abs(ms) / 1000).toFixed(digits)
  return ms === 0 ? '0 s' : `${ms < 0 ? '\u2212' : '+'}${text} s`
}

/** Vertical lines and times from `top` to `bottom`. */
export const drawTimeAxis = (window: ChartWindow, top: number, bottom: number): Markup => {
  const step = chooseTickStep(window)
  const ticks: number[] = []
  for (let i = Math.ceil(window.fromMs / step); i * step <= window.toMs; i++) ticks.push(i * step)

  return html`${ticks.map((ms) => {
    const x = px(timeToX(ms, window))
    const anchor = timeToX(ms, window) > plotRight - 12 ? 'end' : 'middle'
    return html`<path d="M${x} ${top}V${bottom}" stroke="var(--rule)"/>\
<text x="${x}" y="${bottom + 14}" font-size="11" text-anchor="${anchor}" class="soft">\
${formatTick(ms, step)}</text>`
  })}`
}

export interface TimeMarker {
  atMs: number
  text: string
  strong: boolean
}

/**
 * Lays out the labelled markers above the lanes. A label that would overlap moves to another row.
 * Returns the height of all rows and a function that draws them.
 */
export const layOutTimeMarkers = (
  markers: readonly TimeMarker[],
  window: ChartWindow,
): { height: number; draw: (offset: number, bottom: number) => Markup } => {
  const rowHeight = 16
  const rowEnds: number[] = []
  const placedMarkers = markers
    .filter((marker) => marker.atMs >= window.fromMs && marker.atMs <= window.toMs)
    .sort((a, b) => a.atMs - b.atMs)
    .map((marker) => {
      const x = timeToX(marker.atMs, window)
      const width = marker.text.length * 6.4 + 14

      // Near the right edge, the label is to the left of its line.
      const before = x + width > plotRight + 10
      const from = before ? x - width : x
      let row = rowEnds.findIndex((end) => end <= from)
      if (row < 0) row = rowEnds.length
      rowEnds[row] = from + width

      return { ...marker, x, before, row }
    })

  return {
    height: Math.max(1, rowEnds.length) * rowHeight + 4,
    draw: (offset, bottom) =>
      html`${placedMarkers.map(({ x, row, before, text, strong }) => {
        const y = offset + row * rowHeight + 11
        return html`<path d="M${px(x)} ${y - 9}V${bottom}" \
stroke="var(--${strong ? 'ink' : 'faint'})" \
stroke-width="${strong ? 1.6 : 1}" ${strong ? '' : html`stroke-dasharray="3 3"`}/>\
<text x="${px(before ? x - 5 : x + 5)}" y="${y}" \
font-size="11.5" ${strong ? html`font-weight="650"` : ''} \
text-anchor="${before ? 'end' : 'start'}">${text}</text>`
      })}`,
  }
}

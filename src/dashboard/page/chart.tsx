import type { VNode } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import uPlot from 'uplot'
import { useWidth } from './components.js'
import type { Sample } from './connection.js'
import { formatTimeOfDay } from './time.js'

const height = 116

const createColourGetter = (name: string) => (): string =>
  getComputedStyle(document.body).getPropertyValue(`--${name}`)

const axisDefaults = {
  stroke: createColourGetter('soft'),
  font: '11px system-ui, sans-serif',
  ticks: { show: false },
}

/** The time axis spans at least 30 seconds. */
const getTimeRange = (first: number, last: number): [number, number] => [
  Math.min(first, last - 30_000),
  last,
]

const buildOptions = (width: number): uPlot.Options => ({
  width,
  height,
  ms: 1,
  padding: [8, 4, 0, 0],
  legend: { show: false },
  cursor: { show: false },
  scales: {
    x: { range: ({ data: [times] }) => getTimeRange(times[0] ?? 0, times[times.length - 1] ?? 0) },
    y: { range: (_, __, max) => [0, Math.max(4, (max ?? 0) * 1.2)] },
    failed: { range: [0, 1] },
  },
  axes: [
    {
      ...axisDefaults,
      size: 22,
      space: 90,
      grid: { show: false },
      // Omit labels near the right edge.
      values: (plot, times) =>
        times.map((ms) => (plot.valToPos(ms, 'x') > plot.width - 86 ? '' : formatTimeOfDay(ms))),
    },
    {
      ...axisDefaults,
      size: 56,
      space: 26,
      grid: { stroke: createColourGetter('rule'), width: 1 },
      values: (_, ticks) => ticks.map((ms) => (ms < 1000 ? `${ms} ms` : `${ms / 1000} s`)),
    },
  ],
  // In the order of `setData` below: time, latency line, failure bars.
  series: [
    {},
    {
      stroke: createColourGetter('accent-fill'),
      fill: createColourGetter('accent-wash'),
      width: 2,
      points: { size: 4, space: 24, fill: createColourGetter('accent-fill') },
    },
    {
      scale: 'failed',
      fill: createColourGetter('bad-fill'),
      width: 0,
      points: { show: false },
      paths: uPlot.paths.bars?.({ size: [0.6, 4] }) ?? (() => null),
    },
  ],
})

/** A line for the latency, and a bar wherever a request failed. */
export const Chart = ({ samples, label }: { samples: readonly Sample[]; label: string }): VNode => {
  const [element, width] = useWidth()
  const plot = useRef<uPlot | undefined>(undefined)
  useEffect(() => {
    if (!element.current || width === 0) return

    const chart = new uPlot(buildOptions(width), [[], [], []], element.current)
    plot.current = chart

    // A canvas does not follow CSS variables, so redraw it when the colour scheme changes.
    const scheme = matchMedia('(prefers-color-scheme: dark)')
    const redraw = (): void => chart.redraw()
    scheme.addEventListener('change', redraw)
    return () => {
      scheme.removeEventListener('change', redraw)
      chart.destroy()
    }
  }, [width])

  useEffect(() => {
    plot.current?.setData([
      samples.map((sample) => sample.atMs),
      samples.map((sample) => sample.ms),
      samples.map((sample) => (sample.failed ? 1 : null)),
    ])
  }, [width, samples.at(-1)?.atMs])

  return <div class="chart" ref={element} role="img" aria-label={label} />
}

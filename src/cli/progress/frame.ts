import { duration } from '../duration.js'
import type { Glyphs } from '../glyphs.js'
import { cutTo, type Palette, padTo, widthOf } from '../style.js'
import {
  type Amount,
  type Lane,
  type RunningStep,
  type RunState,
  remainingMs,
  stepWord,
} from './state.js'

export interface FrameSize {
  columns: number
  rows: number
}

const bar = (part: number, width: number, glyphs: Glyphs, palette: Palette): string => {
  const full = Math.round(Math.min(1, Math.max(0, part)) * width)
  return (
    palette.cyan(glyphs.bar.full.repeat(full)) + palette.dim(glyphs.bar.empty.repeat(width - full))
  )
}

/** "812 of 3,021 packages  27 %  about 4 min left". A total of 0 is unknown. */
export const amountText = (amount: Amount): string => {
  const [unit, size] = amount.unit === 'bytes' ? ['MB', 1e6] : [amount.unit, 1]
  const number = (value: number) => Math.round(value / size).toLocaleString('en')
  const parts = [
    `${number(amount.done)} ${amount.total > 0 ? `of ${number(amount.total)} ` : ''}${unit}`,
  ]

  if (amount.total > 0) parts.push(`${Math.floor((100 * amount.done) / amount.total)} %`)
  const left = remainingMs(amount)
  if (left !== undefined && amount.done < amount.total) parts.push(`${timeLeft(left)} left`)
  return parts.join('  ')
}

/** Longer estimates are rounded more, so that they do not change constantly. */
const timeLeft = (ms: number): string => {
  if (ms >= 90_000) return `about ${Math.round(ms / 60_000)} min`
  if (ms > 20_000) return `about ${Math.round(ms / 10_000) * 10} s`
  return `about ${Math.max(1, Math.round(ms / 1000))} s`
}

/** A running time. Empty in the first second, because most steps end within it. */
const ticking = (ms: number): string => (ms < 1000 ? '' : duration(ms))

const edge = (left: string, right: string, columns: number): string => {
  const room = columns - widthOf(right) - 2
  return `${padTo(cutTo(left, room), room)}  ${right}`
}

const stepLine = (
  name: string,
  step: RunningStep,
  more: number,
  state: RunState,
  columns: number,
  { glyphs, palette }: Look,
): string => {
  const others = more > 0 ? palette.dim(` +${more}`) : ''
  const amount = step.amount ? `  ${palette.dim(amountText(step.amount))}` : ''
  const note = step.amount?.note ? `  ${palette.dim(step.amount.note)}` : ''
  const time = palette.dim(ticking(state.nowMs - step.startedMs))

  return edge(
    `  ${palette.bold(name)}  ${palette.cyan(glyphs.run)} ${step.title}${others}${amount}${note}`,
    time,
    columns,
  )
}

const laneLine = (
  lane: Lane,
  running: readonly RunningStep[],
  state: RunState,
  width: number,
  columns: number,
  look: Look,
): string => {
  const { glyphs, palette } = look
  const name = padTo(lane.machine, width)

  // Shows the step that has run longest, because users wait for that one.
  const [current] = running
  if (current) return stepLine(name, current, running.length - 1, state, columns, look)
  if (lane.failed > 0) {
    return cutTo(`  ${palette.bold(name)}  ${palette.red(glyphs.bad)} ${lane.last ?? ''}`, columns)
  }
  if (lane.done > 0) {
    return cutTo(
      `  ${name}  ${palette.green(glyphs.good)} ${palette.dim(`${lane.last ?? ''}`)}`,
      columns,
    )
  }

  return cutTo(`  ${palette.dim(name)}  ${palette.dim(glyphs.wait)}`, columns)
}

export interface Look {
  glyphs: Glyphs
  palette: Palette
}

const hereName = 'this computer'
const hereMost = 6

/**
 * Rank of a lane if there is not enough room for all: failed and running first, then finished, then
 * waiting.
 */
const rank = (lane: Lane, busy: boolean): number =>
  lane.failed > 0 ? 0 : busy ? 1 : lane.done > 0 ? 2 : 3

/**
 * Draws the current state of a run with at most `rows` - 1 lines and `columns` columns. Lanes keep
 * their order. If there are too many, inactive ones are only counted.
 */
export const drawFrame = (state: RunState, size: FrameSize, tick: number, look: Look): string[] => {
  const { glyphs, palette } = look
  const columns = Math.max(20, size.columns - 1)
  const running = new Map<string, RunningStep[]>()
  for (const step of [...state.running.values()].sort((a, b) => a.startedMs - b.startedMs)) {
    running.set(step.machine, [...(running.get(step.machine) ?? []), step])
  }

  // Work on this computer (building the bundle) has no machine. Each of its steps has its own line,
  // because each has its own progress.
  const here = running.get('') ?? []
  const lanes = [...state.lanes.values()].filter((lane) => lane.machine !== '')

  const open = state.stages.filter((stage) => stage.ms === undefined).map((stage) => stage.title)
  const spin = glyphs.spin[tick % glyphs.spin.length] ?? ''
  const head = `${palette.cyan(spin)} ${palette.bold(`${state.verb} ${state.cluster}`.trim())}${open.length > 0 ? palette.dim(`  ${open.join(' · ')}`) : ''}`
  const lines = [edge(head, ticking(state.nowMs - state.startedMs), columns)]
  const total = Math.max(state.total, state.done)
  if (total > 0) {
    const checks = [...state.checks.values()]
    const held = checks.filter((check) => check.verdict === 'True').length
    const claims = checks.length > 0 ? `, ${held} of ${checks.length} checks pass` : ''
    const text = `${state.done} of ${total} ${stepWord(state.verb)}${claims}`
    const wide = Math.max(10, Math.min(40, columns - widthOf(text) - 4))

    lines.push(`  ${bar(state.done / total, wide, glyphs, palette)}  ${text}`)
  }

  const room = size.rows - 1 - lines.length - 1
  const own = here.slice(0, Math.max(1, Math.min(hereMost, room - Math.min(lanes.length, 4))))
  const shown = fit(lanes, running, Math.max(1, room - own.length))
  const width = Math.max(
    own.length > 0 ? hereName.length : 0,
    ...shown.map((lane) => widthOf(lane.machine)),
  )

  if (shown.length + own.length > 0) lines.push('')
  for (const [i, step] of own.entries()) {
    const more = i === own.length - 1 ? here.length - own.length : 0
    lines.push(stepLine(padTo(i === 0 ? hereName : '', width), step, more, state, columns, look))
  }

  for (const lane of shown) {
    lines.push(laneLine(lane, running.get(lane.machine) ?? [], state, width, columns, look))
  }
  if (shown.length < lanes.length) {
    const rest = lanes.filter((lane) => !shown.includes(lane))
    const busy = rest.filter((lane) => running.has(lane.machine)).length
    const resting = rest.filter((lane) => !running.has(lane.machine) && lane.done > 0).length

    lines.push(
      palette.dim(
        cutTo(
          `  and ${rest.length} more: ${busy} working, ${resting} idle, ${rest.length - busy - resting} waiting`,
          columns,
        ),
      ),
    )
  }

  return lines.slice(0, Math.max(1, size.rows - 1)).map((line) => cutTo(line, columns))
}

const fit = (
  lanes: readonly Lane[],
  running: ReadonlyMap<string, unknown>,
  room: number,
): Lane[] => {
  if (lanes.length <= room) return [...lanes]

  const best = [...lanes]
    .sort((a, b) => rank(a, running.has(a.machine)) - rank(b, running.has(b.machine)))
    .slice(0, room - 1)
  const keep = new Set(best)

  return lanes.filter((lane) => keep.has(lane))
}

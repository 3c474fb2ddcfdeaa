import stringWidth from 'fast-string-width'
import type { Sink } from './context.js'

const ansiCodes = {
  bold: [1, 22],
  dim: [2, 22],
  red: [31, 39],
  green: [32, 39],
  yellow: [33, 39],
  cyan: [36, 39],
} as const

export type Palette = Record<keyof typeof ansiCodes, (text: string) => string>

const colourWith = (enabled: boolean, open: number, close: number) => (text: string) =>
  enabled && text !== '' ? `\x1b[${open}m${text}\x1b[${close}m` : text

/**
 * Creates functions that colour text, or return it unchanged if `enabled` is false. The meaning
 * never depends on colours alone: marks also have different shapes.
 */
export const createPalette = (enabled: boolean): Palette => {
  const entries = Object.entries(ansiCodes).map(([name, [open, close]]) => [
    name,
    colourWith(enabled, open, close),
  ])

  return Object.fromEntries(entries) as Palette
}

/**
 * Whether a stream is coloured. A flag takes precedence over the environment, and a non-empty
 * NO_COLOR (no-color.org) over FORCE_COLOR (force-color.org). Otherwise only terminals get colours,
 * except dumb ones.
 */
export const shouldUseColour = (
  sink: Sink,
  env: Readonly<Record<string, string | undefined>>,
  flag?: boolean,
): boolean => {
  if (flag === false) return false
  if (env.NO_COLOR) return false
  if (env.FORCE_COLOR) return env.FORCE_COLOR !== '0'
  return sink.isTTY === true && env.TERM !== 'dumb'
}

/** Number of terminal columns of a text. A control character can stand in for a space. */
export const displayWidth = (text: string): number => stringWidth(text, { controlWidth: 1 })

export const padTo = (text: string, width: number): string =>
  text + ' '.repeat(Math.max(0, width - displayWidth(text)))

// biome-ignore lint/suspicious/noControlCharactersInRegex: an escape sequence begins with the control character ESC
const escapeOrCharacter = /\x1b\[[0-9;?]*[A-Za-z]|./gsu

/** Truncates plain or coloured text with an ellipsis. Colours before that point are closed. */
export const truncateTo = (text: string, width: number): string => {
  if (displayWidth(text) <= width) return text
  if (width <= 0) return ''

  let start = ''
  for (const [part] of text.matchAll(escapeOrCharacter)) {
    if (displayWidth(start + part) >= width) break
    start += part
  }

  return `${start}…${start.includes('\x1b[') ? '\x1b[0m' : ''}`
}

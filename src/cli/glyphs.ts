/**
 * Characters for drawings. Each state has its own shape, so that a drawing is readable without
 * colours.
 */
export interface Glyphs {
  good: string
  warn: string
  bad: string
  unknown: string
  plain: string
  run: string
  wait: string
  bar: { full: string; empty: string }
  spin: readonly string[]
  ellipsis: string
  /**
   * Box drawing: horizontal, vertical, the corners from top left to bottom right, and junctions.
   */
  line: {
    h: string
    v: string
    tl: string
    tr: string
    bl: string
    br: string
    down: string
    up: string
    cross: string
    left: string
    right: string
  }
}

const unicode: Glyphs = {
  good: '●',
  warn: '◐',
  bad: '✗',
  unknown: '○',
  plain: '●',
  run: '▸',
  wait: '·',
  bar: { full: '━', empty: '─' },
  spin: ['⠋', '⠙', '⠹', '⠸', '⠼', '⠴', '⠦', '⠧', '⠇', '⠏'],
  ellipsis: '…',
  line: {
    h: '─',
    v: '│',
    tl: '╭',
    tr: '╮',
    bl: '╰',
    br: '╯',
    down: '┬',
    up: '┴',
    cross: '┼',
    left: '├',
    right: '┤',
  },
}

const ascii: Glyphs = {
  good: '*',
  warn: '~',
  bad: 'x',
  unknown: '?',
  plain: 'o',
  run: '>',
  wait: '.',
  bar: { full: '=', empty: '-' },
  spin: ['|', '/', '-', '\\'],
  ellipsis: '...',
  line: {
    h: '-',
    v: '|',
    tl: '+',
    tr: '+',
    bl: '+',
    br: '+',
    down: '+',
    up: '+',
    cross: '+',
    left: '+',
    right: '+',
  },
}

/**
 * Selects ASCII if requested, if the locale is not UTF-8, and on the Linux console, whose font
 * lacks the other characters.
 */
export const selectGlyphs = (env: Readonly<Record<string, string | undefined>>): Glyphs => {
  const locale = env.LC_ALL || env.LC_CTYPE || env.LANG
  const isNonUtf8 = locale !== undefined && locale !== '' && !/utf-?8/i.test(locale)
  return env.QUORATE_ASCII || isNonUtf8 || env.TERM === 'linux' ? ascii : unicode
}

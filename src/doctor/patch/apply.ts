import { groupBy } from '../../base/group-by.js'
import type { Step } from '../correction.js'

const indentOf = (line: string): string => /^[ \t]*/.exec(line)?.[0] ?? ''
const isCode = (line: string): boolean => /^\s*[^\s#!]/.test(line)

/** The comment at the end of a line. In an environment file, it would be a part of the value. */
const commentOf = (line: string): string =>
  /^\s*(export )?\w+=/.test(line)
    ? ''
    : (/^(?:[^"'#]|"[^"]*"|'[^']*')*?\S([ \t]+#.*)$/.exec(line)?.[1] ?? '')

const without = (line: string, words: string): string => {
  const escaped = words.replace(/[^\w\s]/g, '\\$&').replace(/\s+/g, '[ \\t]+')
  return line.replace(new RegExp(`[ \\t]+${escaped}(?=\\s|$)`), '')
}

/** Whether one of two steps would undo the other. */
export const contradicts = (a: Step, b: Step): boolean =>
  a.at.line === b.at.line &&
  [a, b].some(({ verb }) => verb === 'Replace') &&
  [a, b].every(({ verb }) => !verb.startsWith('Add')) &&
  JSON.stringify(a) !== JSON.stringify(b)

/**
 * Applies steps that do not contradict each other. New lines get the line ends and the indentation
 * of the text. Equal steps count once.
 */
export const applied = (text: string, steps: readonly Step[]): string => {
  const mark = text.startsWith('\uFEFF') ? '\uFEFF' : ''
  const lines = text.slice(mark.length).split(/(?<=\n)/)
  const byLine = groupBy(
    [...new Map(steps.map((step) => [JSON.stringify(step), step])).values()],
    ({ at }) => at.line,
  )

  const edited = (whole: string, index: number, here: readonly Step[]): string => {
    const [, line = '', end = ''] = /^(.*?)(\r?\n)?$/s.exec(whole) ?? []
    const own = indentOf(line)
    const next = indentOf(lines.slice(index + 1, index + 50).find(isCode) ?? '')
    const inner = next.length > own.length ? next : own
    const unit = inner.slice(own.length) || (own.includes('\t') ? '\t' : '  ')

    const of = (verb: Step['verb']): string[] =>
      here.flatMap((step) => (step.verb === verb ? step.lines : []))

    const at = (indent: string, added: string[]): string[] =>
      added.map(
        (one) => indent + one.replace(/^(?: {2})+/, (spaces) => unit.repeat(spaces.length / 2)),
      )

    const [first, ...more] = at(own, of('Replace'))
    const kept =
      first === undefined
        ? [of('Remove from').reduce(without, line)]
        : [first + (commentOf(first) ? '' : commentOf(line)), ...more]

    const all = [
      ...at(own, of('Add before')),
      ...(here.some(({ verb }) => verb === 'Remove') ? [] : kept),
      ...at(inner, of('Add after')),
    ]

    return all.length === 0 ? '' : all.join(end || (text.includes('\r\n') ? '\r\n' : '\n')) + end
  }

  return (
    mark +
    lines
      .map((line, index) => {
        const here = byLine.get(index + 1)
        return here ? edited(line, index, here) : line
      })
      .join('')
  )
}

// Applies the line edits (steps) of doctor's corrections to a file's text in memory, for the diff
// that patch.ts prints.

import { groupBy } from '../../base/group-by.js'
import type { CorrectionStep } from '../correction.js'

const getIndent = (line: string): string => /^[ \t]*/.exec(line)?.[0] ?? ''
const isCode = (line: string): boolean => /^\s*[^\s#!]/.test(line)

/** The comment at the end of a line. Empty for `NAME=VALUE`, where `#` is a part of the value. */
const getTrailingComment = (line: string): string =>
  /^\s*(export )?\w+=/.test(line)
    ? ''
    : (/^(?:[^"'#]|"[^"]*"|'[^']*')*?\S([ \t]+#.*)$/.exec(line)?.[1] ?? '')

const removeWords = (line: string, words: string): string => {
  const escaped = words.replace(/[^\w\s]/g, '\\$&').replace(/\s+/g, '[ \\t]+')
  return line.replace(new RegExp(`[ \\t]+${escaped}(?=\\s|$)`), '')
}

/** Whether one of two steps would undo the other. */
export const contradicts = (a: CorrectionStep, b: CorrectionStep): boolean =>
  a.at.line === b.at.line &&
  [a, b].some(({ verb }) => verb === 'Replace') &&
  [a, b].every(({ verb }) => !verb.startsWith('Add')) &&
  JSON.stringify(a) !== JSON.stringify(b)

/**
 * Applies steps that do not contradict each other. New lines get the line endings and the
 * indentation of the text. Equal steps count once.
 */
export const applyCorrectionSteps = (text: string, steps: readonly CorrectionStep[]): string => {
  const lines = text.split(/(?<=\n)/)
  const stepsByLine = groupBy(
    [...new Map(steps.map((step) => [JSON.stringify(step), step])).values()],
    ({ at }) => at.line,
  )

  const editLine = (
    rawLine: string,
    index: number,
    lineSteps: readonly CorrectionStep[],
  ): string => {
    const [, line = '', lineEnding = ''] = /^(.*?)(\r?\n)?$/s.exec(rawLine) ?? []
    const lineIndent = getIndent(line)
    const nextIndent = getIndent(lines.slice(index + 1, index + 50).find(isCode) ?? '')
    const innerIndent = nextIndent.length > lineIndent.length ? nextIndent : lineIndent
    const indentUnit =
      innerIndent.slice(lineIndent.length) || (lineIndent.includes('\t') ? '\t' : '  ')

    const getLines = (verb: CorrectionStep['verb']): string[] =>
      lineSteps.flatMap((step) => (step.verb === verb ? step.lines : []))

    // Corrections indent by two spaces, so convert that to the file's own unit.
    const indentLines = (indent: string, newLines: string[]): string[] =>
      newLines.map(
        (newLine) =>
          indent + newLine.replace(/^(?: {2})+/, (spaces) => indentUnit.repeat(spaces.length / 2)),
      )

    const [replacement, ...extraLines] = indentLines(lineIndent, getLines('Replace'))
    const editedLines =
      replacement === undefined
        ? [getLines('Remove from').reduce(removeWords, line)]
        : [
            replacement + (getTrailingComment(replacement) ? '' : getTrailingComment(line)),
            ...extraLines,
          ]

    const outputLines = [
      ...indentLines(lineIndent, getLines('Add before')),
      ...(lineSteps.some(({ verb }) => verb === 'Remove') ? [] : editedLines),
      ...indentLines(innerIndent, getLines('Add after')),
    ]

    return outputLines.length === 0
      ? ''
      : outputLines.join(lineEnding || (text.includes('\r\n') ? '\r\n' : '\n')) + lineEnding
  }

  const patchedLines = lines.map((line, index) => {
    const lineSteps = stepsByLine.get(index + 1)
    return lineSteps ? editLine(line, index, lineSteps) : line
  })

  return patchedLines.join('')
}

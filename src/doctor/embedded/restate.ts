// Rules examine what a template renders for one host, but users edit the template. This restates a
// mistake and its correction with the template's lines.

import { type InventoryMachine, type SourceFile, toSourceLine } from '../analyzer.js'
import { type CorrectionStep, parseCorrection, splitAtComments } from '../correction.js'
import type { Mistake } from '../finding.js'
import { getSourceLines } from '../formats/setting.js'

/** Whether the same edit is right in the template, and so for all hosts and all iterations. */
const fitsTemplate = (
  { verb, at, lines }: CorrectionStep,
  file: SourceFile,
  machine: InventoryMachine | undefined,
): boolean => {
  const { origin } = file
  if (!origin?.sourceLines) return true

  const line = toSourceLine(file, at.line)
  const written = getSourceLines(origin)[line - 1]?.trim() ?? ''
  if (verb === 'Remove from') return lines.every((words) => `${written} `.includes(` ${words} `))

  const isRepeated =
    origin.repeated?.has(line) ||
    getSourceLines(file).filter(
      (text, index) => text.trim() && origin.sourceLines?.[index] === line,
    ).length > 1
  const hasValueOfHost = [...(machine?.addresses ?? []), '{{'].some((value) =>
    lines.some((text) => text.includes(value)),
  )
  const overridesVariable = lines.some((text) =>
    origin.text.replace(/[ \t]+/g, ' ').includes(` ${text.trim().replace(/ \S+$/, '')} {{`),
  )
  const isConditional = written.includes('{%') || origin.conditional?.has(at.line)
  if (isRepeated || hasValueOfHost || overridesVariable || isConditional) return false

  return verb.startsWith('Add') || getSourceLines(file)[at.line - 1]?.trim() === written
}

const describeResult = ({ verb, lines }: CorrectionStep, place: string): string => {
  const results = {
    'Add after': `this follows the output of ${place}:`,
    'Add before': `this precedes the output of ${place}:`,
    Replace: `${place} yields:`,
    Remove: `${place} no longer yields that setting.`,
    'Remove from': `${place} no longer yields: ${lines.join(', ')}`,
  }

  return `# Change the template or its variables, so that ${results[verb]}`
}

const lineReferencePattern = /\b([Ll]ine) (\d+)(?: of (\S*\w))?/g

/** `findFile` finds the files of the mistake's host. */
export const restateForTemplate = (
  mistake: Mistake,
  findFile: (path: string) => SourceFile | undefined,
  machine: InventoryMachine | undefined,
): Mistake => {
  const { at } = mistake
  const ownFile = at && findFile(at.file)
  if (!at || !ownFile?.origin?.sourceLines) return mistake

  const renumber = (text: string): string =>
    text.replace(lineReferencePattern, (reference, word: string, line: string, path?: string) => {
      const file = path ? findFile(path) : ownFile
      const suffix = path ? ` of ${path}` : ''
      return file ? `${word} ${toSourceLine(file, Number(line))}${suffix}` : reference
    })

  const restate = ([heading = '', ...lines]: string[]): string[] => {
    const [step] = parseCorrection([heading, ...lines], at.file).steps
    const file = step && findFile(step.at.file)
    if (!step || !file || fitsTemplate(step, file, machine)) return [renumber(heading), ...lines]

    const place = heading.match(lineReferencePattern)?.[0] ?? ''
    return [renumber(describeResult(step, place)), ...lines]
  }

  // The iterations of a loop yield the same step.
  const parts = splitAtComments(mistake.correction).map(restate)
  const distinctParts = new Map(parts.map((part) => [part.join('\n'), part]))

  return {
    ...mistake,
    at: { file: at.file, line: toSourceLine(ownFile, at.line) },
    message: renumber(mistake.message),
    correction: [...distinctParts.values()].flat(),
  }
}

const confirmQuotes =
  '# First confirm whether a shell reads this text as a string. If so, stay within its quotes, and escape the quotes of new lines.'

/** A quote in a correction would end the shell's string, so the user has to place the edit. */
export const warnAboutQuotes = (mistake: Mistake, file: SourceFile | undefined): Mistake => {
  const hasEdits = parseCorrection(mistake.correction, '').steps.length > 0
  if (!file?.origin?.mayBeQuoted || !hasEdits) return mistake

  return { ...mistake, correction: [confirmQuotes, ...mistake.correction] }
}

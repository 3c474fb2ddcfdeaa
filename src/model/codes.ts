import {
  fillPlaceholders,
  formatHint,
  getCommandPlaceholders,
  hintContext,
} from './hint-context.js'
import type { CodeEntry, Problem } from './problem.js'
import type { ProblemName } from './problem-codes.js'
import * as texts from './problem-texts.js'

/** Every problem that quorate can report, by code, with its name. */
export const codes: Readonly<Record<string, CodeEntry & { name: ProblemName }>> =
  Object.fromEntries(
    Object.values(texts)
      .flatMap((area) => Object.entries<CodeEntry>(area))
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, entry]) => {
        const [code, name] = key.split(' ')
        return [code, { name, ...entry }]
      }),
  )

/** Fills {apply}, {remove} and {start} in a way that fits any cluster, for the reference pages. */
export const fillGenericCommands = (text: string): string =>
  fillPlaceholders(text, getCommandPlaceholders({}))

/** Returns the texts of a problem for display, with their placeholders filled in. */
export const getProblemTexts = (
  problem: Problem,
): { title: string; message: string; remedy: string; exit: number } => {
  const entry = codes[problem.code]
  if (!entry) {
    return { title: problem.code, message: JSON.stringify(problem.data), remedy: '', exit: 1 }
  }

  const data = {
    ...getCommandPlaceholders(hintContext),
    ...(problem.machine ? { machine: problem.machine } : {}),
    ...problem.data,
  }

  // A problem in the journal of an earlier release may have no reason.
  const message = 'reason' in data ? entry.message : entry.message.replace(/: \{reason\}$/, '')

  return {
    title: entry.title,
    message: fillPlaceholders(message, data).trimEnd(),
    remedy: problem.diagnosis?.hint ?? formatHint(entry.remedy, data),
    exit: entry.exit,
  }
}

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

const listPlaceholders = ({ machine, data }: Problem): Problem['data'] => ({
  ...getCommandPlaceholders(hintContext),
  ...(machine ? { machine } : {}),
  ...data,
})

/** A journal can have a code that this release does not know, or a problem without its reason. */
export const formatProblemMessage = (problem: Problem): string => {
  const template = codes[problem.code]?.message
  if (template === undefined) return JSON.stringify(problem.data)

  const message = 'reason' in problem.data ? template : template.replace(/: \{reason\}$/, '')
  return fillPlaceholders(message, listPlaceholders(problem)).trimEnd()
}

/** Returns the texts of a problem for display, with their placeholders filled in. */
export const getProblemTexts = (
  problem: Problem,
): { title: string; message: string; remedy: string; exit: number } => {
  const { title = problem.code, remedy = '', exit = 1 } = codes[problem.code] ?? {}

  return {
    title,
    message: formatProblemMessage(problem),
    remedy: problem.diagnosis?.hint ?? formatHint(remedy, listPlaceholders(problem)),
    exit,
  }
}

import { resolve } from 'node:path'
import { inputLimits } from '../base/input-limits.js'
import { readTextFileSync } from '../base/text.js'
import { discardError } from '../base/trace.js'
import { mayHoldSecret } from '../config/redact.js'
import type { Position } from '../model/problem.js'

/**
 * Reads lines of the user's files for error messages, each file once. Undefined for unreadable
 * files, standard input and secrets.
 */
export const createLineReader = (cwd: string): ((position: Position) => string | undefined) => {
  const files = new Map<string, string[]>()
  return (position) => {
    let lines = files.get(position.file)
    if (!lines) {
      try {
        lines = readTextFileSync(resolve(cwd, position.file), inputLimits.clusterFileBytes).split(
          '\n',
        )
      } catch (error) {
        discardError(error)
        lines = []
      }

      files.set(position.file, lines)
    }

    return mayHoldSecret(lines, position.line) ? undefined : lines[position.line - 1]
  }
}

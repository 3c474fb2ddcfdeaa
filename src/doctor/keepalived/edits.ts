import { editsOf, type Located } from '../correction.js'
import { linesOf } from '../formats/setting.js'
import { type Block, lastOf } from './blocks.js'
import { type Line, withoutComment } from './lines.js'

const located = ({ file, line }: Line): Located => ({ at: { file: file.path, line } })

const codeOf = ({ file, line }: Line, offset = 0): string =>
  withoutComment(linesOf(file)[line - 1 + offset] ?? '')

/** It shares its line with no other statement, and no condition or definition is in it. */
const isAlone = (statement: Line): boolean => {
  const code = codeOf(statement).replace(/"[^"]*"|\{\{.*?\}\}/g, '')
  return code.startsWith(statement.words[0] ?? '') && !/[{}]./.test(code) && !code.endsWith('}')
}

/** The line after which the lines of a block begin. */
const openingOf = (block: Block): Line | undefined => {
  if (!isAlone(block)) return undefined
  if (codeOf(block).endsWith('{')) return block
  return codeOf(block, 1) === '{' ? { ...block, line: block.line + 1 } : undefined
}

/** The limits that the current values exceed. A value that a variable hides exceeds none. */
export const findExceededLimits = (
  limits: Readonly<Record<string, number>>,
  current: Readonly<Record<string, number | undefined>>,
): Record<string, number> =>
  Object.fromEntries(
    Object.entries(limits).filter(([keyword, limit]) => (current[keyword] ?? 0) > limit),
  )

/**
 * Builds the lines of a correction for a finding at `home`. Where an edit of whole lines would
 * change more, it is advice in words.
 */
export const editsAt = (home: Located) => {
  const edits = editsOf(home)

  const advice = (verb: string, { words, line }: Line, lines: readonly string[]): string[] => [
    `# ${verb} ${words[0]} of line ${line}:`,
    ...lines,
  ]

  const replace = (statement: Line, text: string): string[] =>
    isAlone(statement)
      ? edits.replace(located(statement), text)
      : advice('Instead of', statement, [text])

  const add = (block: Block, ...lines: string[]): string[] => {
    const opening = openingOf(block)
    return opening
      ? edits.addAfter(located(opening), ...lines)
      : advice('In the block', block, lines)
  }

  return {
    replace,
    add,
    addBefore: (block: Block, ...lines: string[]): string[] =>
      isAlone(block) ? edits.addBefore(located(block), ...lines) : advice('Before', block, lines),
    remove: (statement: Line): string[] =>
      isAlone(statement)
        ? edits.remove(located(statement))
        : [`# Remove ${statement.words[0]} from line ${statement.line}.`],
    /** Gives a block these values, unless it has them. */
    set: (block: Block, values: Readonly<Record<string, string | number>>): string[] =>
      Object.entries(values).flatMap(([keyword, value]) => {
        const [own, text] = [lastOf(block.children, keyword), `${keyword} ${value}`.trim()]
        if (!own) return add(block, text)
        return own.words.join(' ') === text ? [] : replace(own, text)
      }),
  }
}

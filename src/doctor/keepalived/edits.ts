import { createEdits, type Located, toLocated } from '../correction.js'
import { getSourceLines } from '../formats/setting.js'
import { type Block, findLastBlock } from './blocks.js'
import { type Line, withoutComment } from './lines.js'

const getCode = ({ file, line }: Line, offset = 0): string =>
  withoutComment(getSourceLines(file)[line - 1 + offset] ?? '')

/** True if the statement shares its line with no other statement, condition or definition. */
const isAloneOnLine = (statement: Line): boolean => {
  const code = getCode(statement).replace(/"[^"]*"|\{\{.*?\}\}/g, '')
  return code.startsWith(statement.words[0] ?? '') && !/[{}]./.test(code) && !code.endsWith('}')
}

/** Finds the line with the block's opening brace, if lines can be added after it. */
const findOpeningBrace = (block: Block): Line | undefined => {
  if (!isAloneOnLine(block)) return undefined
  if (getCode(block).endsWith('{')) return block
  return getCode(block, 1) === '{' ? { ...block, line: block.line + 1 } : undefined
}

/** Returns the limits that the current values exceed. Unknown values are ignored. */
export const findExceededLimits = (
  limits: Readonly<Record<string, number>>,
  current: Readonly<Record<string, number | undefined>>,
): Record<string, number> =>
  Object.fromEntries(
    Object.entries(limits).filter(([keyword, limit]) => (current[keyword] ?? 0) > limit),
  )

/**
 * Returns builders for the lines of a keepalived correction. Where editing a whole line would
 * affect other statements, they produce written advice instead.
 */
export const createBlockEdits = (findingLine: Located) => {
  const edits = createEdits(findingLine)

  const formatAdvice = (
    prefix: string,
    { words, line }: Line,
    lines: readonly string[],
  ): string[] => [`# ${prefix} ${words[0]} of line ${line}:`, ...lines]

  const replace = (statement: Line, text: string): string[] =>
    isAloneOnLine(statement)
      ? edits.replace(toLocated(statement), text)
      : formatAdvice('Instead of', statement, [text])

  const add = (block: Block, ...lines: string[]): string[] => {
    const opening = findOpeningBrace(block)
    return opening
      ? edits.addAfter(toLocated(opening), ...lines)
      : formatAdvice('In the block', block, lines)
  }

  return {
    replace,
    add,
    addBefore: (block: Block, ...lines: string[]): string[] =>
      isAloneOnLine(block)
        ? edits.addBefore(toLocated(block), ...lines)
        : formatAdvice('Before', block, lines),
    remove: (statement: Line): string[] =>
      isAloneOnLine(statement)
        ? edits.remove(toLocated(statement))
        : [`# Remove ${statement.words[0]} from line ${statement.line}.`],
    /** Gives a block these values, unless it has them. */
    set: (block: Block, values: Readonly<Record<string, string | number>>): string[] =>
      Object.entries(values).flatMap(([keyword, value]) => {
        const existingLine = findLastBlock(block.children, keyword)
        const text = `${keyword} ${value}`.trim()
        if (!existingLine) return add(block, text)

        return existingLine.words.join(' ') === text ? [] : replace(existingLine, text)
      }),
  }
}

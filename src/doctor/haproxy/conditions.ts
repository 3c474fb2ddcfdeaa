import { checkNesting } from '../limits.js'

type Truth = boolean | 'unknown'

/**
 * Only numbers and variables set in the file can be evaluated. Other conditions depend on haproxy's
 * build or environment.
 */
const evaluate = (words: readonly string[], environment: ReadonlyMap<string, string>): Truth => {
  const text = words.join('')
  if (/^-?\d*$/.test(text)) return Number(text) !== 0
  const [, negation, name] = /^(!?)defined\((\w+)\)$/.exec(text) ?? []
  return name !== undefined && environment.has(name) ? negation === '' : 'unknown'
}

/** Tracks `.if`, `.elif`, `.else` and `.endif` (manual, section 2.4). */
export class Conditions {
  /** `isActive` is about the current branch. `taken` says whether any branch has matched so far. */
  private readonly openBlocks: { line: number; isActive: Truth; taken: Truth }[] = []

  /** Whether haproxy reads the current line. */
  get active(): Truth {
    if (this.openBlocks.some(({ isActive }) => isActive === false)) return false
    return this.openBlocks.every(({ isActive }) => isActive === true) || 'unknown'
  }

  get unclosedLine(): number | undefined {
    return this.openBlocks.at(-1)?.line
  }

  /** Reads a line that starts with a dot. Returns false if there is no matching `.if`. */
  read(
    [keyword, ...rest]: readonly string[],
    line: number,
    environment: ReadonlyMap<string, string>,
  ): boolean {
    if (keyword === '.if') {
      const isActive = evaluate(rest, environment)
      checkNesting(this.openBlocks.push({ line, isActive, taken: isActive }))
      return true
    }

    if (keyword === '.endif') return this.openBlocks.pop() !== undefined
    if (keyword !== '.elif' && keyword !== '.else') return true

    const block = this.openBlocks.at(-1)
    if (!block) return false

    const condition = keyword === '.else' || evaluate(rest, environment)
    if (block.taken === true || condition === false) block.isActive = false
    else block.isActive = block.taken === false ? condition : 'unknown'
    if (condition !== false && block.taken !== true) block.taken = condition

    return true
  }
}

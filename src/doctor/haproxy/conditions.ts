import { checkNesting } from '../limits.js'

type Truth = boolean | 'unknown'

/**
 * Only numbers and variables that the file sets can be decided. The others depend on the build or
 * the environment of haproxy.
 */
const evaluate = (words: readonly string[], environment: ReadonlyMap<string, string>): Truth => {
  const text = words.join('')
  if (/^-?\d*$/.test(text)) return Number(text) !== 0
  const [, not, name] = /^(!?)defined\((\w+)\)$/.exec(text) ?? []
  return name !== undefined && environment.has(name) ? not === '' : 'unknown'
}

/** Follows `.if`, `.elif`, `.else` and `.endif` (manual, section 2.4). */
export class Conditions {
  private readonly open: { line: number; now: Truth; taken: Truth }[] = []

  /** Whether haproxy reads the current line. */
  get active(): Truth {
    if (this.open.some(({ now }) => now === false)) return false
    return this.open.every(({ now }) => now === true) || 'unknown'
  }

  get unclosedLine(): number | undefined {
    return this.open.at(-1)?.line
  }

  /** Reads a line that starts with a dot. False if it has no `.if`. */
  read(
    [keyword, ...rest]: readonly string[],
    line: number,
    environment: ReadonlyMap<string, string>,
  ): boolean {
    if (keyword === '.if') {
      const now = evaluate(rest, environment)
      checkNesting(this.open.push({ line, now, taken: now }))
      return true
    }

    if (keyword === '.endif') return this.open.pop() !== undefined
    if (keyword !== '.elif' && keyword !== '.else') return true

    const block = this.open.at(-1)
    if (!block) return false

    const holds = keyword === '.else' || evaluate(rest, environment)
    if (block.taken === true || holds === false) block.now = false
    else block.now = block.taken === false ? holds : 'unknown'
    if (holds !== false && block.taken !== true) block.taken = holds

    return true
  }
}

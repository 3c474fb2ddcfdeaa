import { checkNesting } from '../limits.js'

/** Lines of a script, a manifest or a page that may be a file of their own. */
export interface Part {
  /** The path to which it is written, if that is known. */
  name: string | undefined
  /** The number of its first line in the outermost file. */
  line: number
  lines: readonly string[]
  /** A page can leave lines out. */
  isExcerpt: boolean
}

/** `end` is the index of the first line after it. */
type Found = Pick<Part, 'name' | 'lines'> & { end: number }

const indentOf = (line: string): number => line.search(/\S/)

const dedented = (lines: readonly string[]): string[] => {
  const least = lines.reduce(
    (min, line) => (indentOf(line) < 0 ? min : Math.min(min, indentOf(line))),
    Number.POSITIVE_INFINITY,
  )

  return lines.map((line) => line.slice(Math.min(least, line.length)))
}

/** The word that a line has if it ends a here-document, also one within the quotes of `sh -c`. */
const endWordOf = (line: string): string => line.trim().replace(/["');]{1,3}$/, '')

const hereDocumentAt = (
  lines: readonly string[],
  index: number,
  lastEnds: ReadonlyMap<string, number>,
): Found | undefined => {
  const start = lines[index] ?? ''
  const [, quote, word = ''] =
    /(?<!<)<<[-~]?[ \t]{0,9}(['"\\]?)([A-Za-z_][\w-]{0,80})/.exec(start) ?? []
  if ((lastEnds.get(word) ?? -1) <= index) return undefined

  let end = index + 1
  while (endWordOf(lines[end] ?? '') !== word) end++

  const body = dedented(lines.slice(index + 1, end))
  const targets = [
    ...start.matchAll(/(?:>|\btee[ \t]+(?:-a[ \t]+)?)[ \t]{0,9}["']?([^\s"'<>|;&]{1,300})/g),
  ]
  const name = targets.map(([, path]) => path).find((path) => path !== '/dev/null')

  return {
    name,
    end: end + 1,
    lines: quote ? body : body.map((line) => line.replace(/\\([$`\\])/g, '$1')),
  }
}

/**
 * A literal block of YAML, such as a file in a ConfigMap. It needs no parser, so it is also found
 * in a template.
 */
const literalBlockAt = (lines: readonly string[], index: number): Found | undefined => {
  const [, lead, key] =
    /^( *(?:- +)?)(?:["']?([\w./-]{1,200})["']?: +|(?<=- ))\|[-+]?\s*$/.exec(lines[index] ?? '') ??
    []
  if (lead === undefined) return undefined

  const depth = key === undefined ? lead.indexOf('-') : lead.length
  let end = index + 1
  while (
    end < lines.length &&
    (indentOf(lines[end] ?? '') < 0 || indentOf(lines[end] ?? '') > depth)
  ) {
    end++
  }

  return {
    name: key?.includes('.') ? key : undefined,
    end,
    lines: dedented(lines.slice(index + 1, end)),
  }
}

const fenceAt = (lines: readonly string[], index: number): Found | undefined => {
  const mark = /^\s*(`{3,}|~{3,})[^`]*$/.exec(lines[index] ?? '')?.[1]
  if (!mark) return undefined

  let end = index + 1
  while (end < lines.length && !lines[end]?.trimStart().startsWith(mark)) end++
  return { name: undefined, end: end + 1, lines: dedented(lines.slice(index + 1, end)) }
}

const prompt = /^(\[?[\w.-]{1,60}@[^#$]{1,120}[#$]|\$) /

const showsFile =
  /^(?:[^#$]{0,200}[#$] ?)?(?:sudo )?(?:cat|vim?|nano|more|less) +([\w./~-]{1,300})\s*$/

const command = /^(sudo|systemctl|chmod|mkdir|yum|dnf|apt|apt-get|kubectl|kubeadm) /

/** What stands between the commands and the here-documents of a fenced block. */
const excerptsOf = ({ line, lines }: Part, hereDocuments: ReadonlySet<number>): Part[] => {
  const parts: (Part & { lines: string[] })[] = [
    { name: undefined, line, lines: [], isExcerpt: true },
  ]

  for (const [index, text] of lines.entries()) {
    const name = showsFile.exec(text)?.[1]
    if (name || hereDocuments.has(index) || prompt.test(text) || command.test(text)) {
      parts.push({ name, line: line + index + 1, lines: [], isExcerpt: true })
    } else {
      parts.at(-1)?.lines.push(text)
    }
  }

  return parts.filter((part) => part.lines.length > 0)
}

/**
 * The parts within a part, at all depths, with the indexes of the lines that its own here-documents
 * take. Throws BeyondLimit.
 */
const within = (
  outer: Part,
  isPage: boolean,
  depth: number,
): { parts: Part[]; hereDocuments: Set<number> } => {
  checkNesting(depth)
  const { lines } = outer
  const lastEnds = new Map(lines.map((line, index) => [endWordOf(line), index]))
  lastEnds.delete('')

  const [parts, hereDocuments] = [[] as Part[], new Set<number>()]
  for (let index = 0; index < lines.length; index++) {
    const fence = isPage ? fenceAt(lines, index) : undefined
    const hereDocument = fence ? undefined : hereDocumentAt(lines, index, lastEnds)
    const found = fence ?? hereDocument ?? literalBlockAt(lines, index)
    if (!found) continue

    const part = {
      name: found.name,
      line: outer.line + index + 1,
      lines: found.lines,
      isExcerpt: false,
    }

    const inner = within(part, false, depth + 1)
    const own = fence
      ? excerptsOf(part, inner.hereDocuments)
      : inner.hereDocuments.size > 0
        ? []
        : [part]

    for (const one of [...own, ...inner.parts]) parts.push(one)
    for (; index < found.end; index++) if (hereDocument) hereDocuments.add(index)
    index--
  }

  return { parts, hereDocuments }
}

/**
 * The here-documents and the literal blocks of YAML in a file, and the fenced blocks if it is
 * Markdown. Throws BeyondLimit.
 */
export const partsIn = (path: string, lines: readonly string[]): Part[] =>
  within({ name: path, line: 1, lines, isExcerpt: false }, /\.(md|mdx|markdown)$/i.test(path), 0)
    .parts

import { type Document, isMap, isNode, isPair, isScalar, type LineCounter, type Node } from 'yaml'
import type { Position, Problem } from '../model/problem.js'
import { type FieldPath, type Finding, formatConfigPath } from './finding.js'
import { withoutSecrets } from './redact.js'

const getStartOffset = (node: unknown): number | undefined =>
  isNode(node) && node.range ? node.range[0] : undefined

/**
 * Offset of a field's name or value. If the file does not contain the field, the offset of its
 * nearest parent.
 */
const findFieldOffset = (doc: Document, path: FieldPath, atKey: boolean): number => {
  for (let depth = path.length; depth > 0; depth--) {
    const parent = depth === 1 ? doc.contents : doc.getIn(path.slice(0, depth - 1), true)
    const last = path[depth - 1]
    if (isMap(parent)) {
      const pair = parent.items.find(
        (item) => isPair(item) && isScalar(item.key) && item.key.value === last,
      )
      if (!pair) continue

      const pointsAtKey = (atKey && depth === path.length) || !isScalar(pair.value)
      const offset = getStartOffset(pointsAtKey ? pair.key : pair.value)
      if (offset !== undefined) return offset
    } else {
      const offset = getStartOffset(doc.getIn(path.slice(0, depth), true))
      if (offset !== undefined) return offset
    }
  }

  return getStartOffset(doc.contents as Node | null) ?? 0
}

/** Line and column of an offset, both from 1. */
export const positionAt = (
  lines: LineCounter,
  file: string,
  offset: number,
  path?: string,
): Position => {
  const { line, col } = lines.linePos(offset)
  return { file, line: Math.max(line, 1), column: Math.max(col, 1), ...(path ? { path } : {}) }
}

/** Adds the position in the file to findings, and hides the secrets that they quote. */
export const createLocator =
  (doc: Document, lines: LineCounter, file: string) =>
  ({ problem, path, atKey }: Finding): Problem =>
    withoutSecrets({
      ...problem,
      at: positionAt(
        lines,
        file,
        findFieldOffset(doc, path, atKey ?? false),
        formatConfigPath(path),
      ),
    })

/** Problems in the order of the file. */
export const sortByPosition = (problems: readonly Problem[]): Problem[] =>
  [...problems].sort(
    (a, b) => (a.at?.line ?? 0) - (b.at?.line ?? 0) || (a.at?.column ?? 0) - (b.at?.column ?? 0),
  )

import { readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { discardError } from '../base/trace.js'
import { localPaths, type PathKind } from '../model/settings/field-types.js'
import type { FieldPath } from './finding.js'
import { type Wire, wireSchema } from './v1alpha1.js'
import { mapLeaves } from './walk.js'

/** Resolves a path relative to the cluster file, and expands `~/`. */
const resolvePath = (file: string, path: string): string =>
  path.startsWith('~/') ? join(homedir(), path.slice(2)) : resolve(dirname(file), path)

/**
 * Returns '' for an unreadable file, because rules/files.ts reports that error with its position.
 */
export const readOrEmptySync = (path: string): string => {
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    discardError(error)
    return ''
  }
}

/** A file on this computer that a field of the cluster file refers to. */
export interface LocalFile {
  field: FieldPath
  path: string
  holds: PathKind
}

/** Makes all paths of a cluster file absolute, and lists them. */
export const withAbsolutePaths = (
  original: Wire,
  file: string,
): { wire: Wire; files: LocalFile[] } => {
  const files: LocalFile[] = []
  const wire = mapLeaves(wireSchema, original, [], (value, schema, field) => {
    const kind = localPaths.get(schema)
    if (!kind) return value

    const path = resolvePath(file, String(value))
    files.push({ field, path, holds: kind.holds })
    return path
  }) as Wire

  return { wire, files }
}

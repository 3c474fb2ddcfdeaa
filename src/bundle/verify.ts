// Checks the integrity of a bundle's artefacts ("objects"). Each is a directory with a
// manifest.json that lists the digests of its files.

import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { sha256 } from '../base/sha256.js'
import { fallBackTo } from '../base/trace.js'
import type { Emit } from '../model/event.js'
import { type Problem, problem } from '../model/problem.js'
import { compareTree, type ManifestEntry, manifestName } from './manifest.js'
import { shownStep } from './progress.js'

export interface VerifyOptions {
  /** Directory that holds the objects, each in a directory named by its label. */
  at: string
  /** sha256 of each object's manifest, by label. */
  objects: Readonly<Record<string, string>>
  /** Whether file owners may differ from the manifests. */
  anyOwner?: boolean
  emit: Emit
  signal?: AbortSignal
}

/**
 * Verifies an object's manifest against the expected digest, then its files against the manifest.
 */
const verifyObject = async (
  { at: objectsDir, anyOwner, signal }: VerifyOptions,
  label: string,
  expected: string,
): Promise<Problem[]> => {
  const dir = join(objectsDir, label)
  const manifest = await readFile(join(dir, manifestName)).catch(fallBackTo(undefined))
  const actualDigest = manifest ? `sha256:${sha256(manifest)}` : 'nothing'
  if (!manifest || actualDigest !== `sha256:${expected}`) {
    return [
      problem('digest-mismatch', {
        name: `${label}/${manifestName}`,
        expected: `sha256:${expected}`,
        found: actualDigest,
      }),
    ]
  }

  return compareTree(dir, label, JSON.parse(manifest.toString('utf8')) as ManifestEntry[], {
    anyOwner,
    signal,
  })
}

/**
 * Reads every object of a bundle and compares it with its digests. Returns a digest-mismatch
 * problem for each file that differs, is missing or was added.
 */
export const verifyObjects = (options: VerifyOptions): Promise<Problem[]> =>
  shownStep(options.emit, 'bundle/verify', 'digests', async (reportProgress) => {
    const { objects, signal } = options
    const problems: Problem[] = []
    const entries = Object.entries(objects)

    for (const [i, [label, expected]] of entries.entries()) {
      signal?.throwIfAborted()
      reportProgress(i, entries.length, 'parts', label)
      problems.push(...(await verifyObject(options, label, expected)))
    }

    reportProgress(entries.length, entries.length, 'parts')
    return problems
  })

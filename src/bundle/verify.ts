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
  /** sha256 of each object's list of digests, by label. */
  objects: Readonly<Record<string, string>>
  /** Whether files may have other owners than their lists say. */
  anyOwner?: boolean
  emit: Emit
  signal?: AbortSignal
}

/** Verifies one object: its list with the expected digest, then all its files with the list. */
const verifyObject = async (
  { at, anyOwner, signal }: VerifyOptions,
  label: string,
  expected: string,
): Promise<Problem[]> => {
  const dir = join(at, label)
  const list = await readFile(join(dir, manifestName)).catch(fallBackTo(undefined))
  const found = list ? `sha256:${sha256(list)}` : 'nothing'
  if (!list || found !== `sha256:${expected}`) {
    return [
      problem('digest-mismatch', {
        name: `${label}/${manifestName}`,
        expected: `sha256:${expected}`,
        found,
      }),
    ]
  }

  return compareTree(dir, label, JSON.parse(list.toString('utf8')) as ManifestEntry[], {
    anyOwner,
    signal,
  })
}

/**
 * Reads every object of a bundle and compares it with its digests. Returns a Problem
 * digest-mismatch for each file that differs, is missing or was added.
 */
export const verifyObjects = (options: VerifyOptions): Promise<Problem[]> =>
  shownStep(options.emit, 'bundle/verify', 'digests', async (amount) => {
    const { objects, signal } = options
    const problems: Problem[] = []
    const all = Object.entries(objects)

    for (const [n, [label, expected]] of all.entries()) {
      signal?.throwIfAborted()
      amount(n, all.length, 'parts', label)
      problems.push(...(await verifyObject(options, label, expected)))
    }

    amount(all.length, all.length, 'parts')
    return problems
  })

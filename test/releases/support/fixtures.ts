import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Event } from '../../../src/model/event.js'

export const fixture = (...path: string[]): string =>
  join(import.meta.dirname, '../../fixtures/releases', ...path)

/** Unpacks the archive into the directory, and returns the directory. */
export const unpackTo = (directory: string, archive: string): string => {
  mkdirSync(directory, { recursive: true })
  execFileSync('tar', ['--no-same-owner', '-xzf', archive, '-C', directory])
  return directory
}

export const listFilesRecursively = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((path) =>
    statSync(join(directory, path)).isFile(),
  )

/** The contents of the files in a directory, without their paths, which a migration may change. */
export const readFileContents = (directory: string): string[] =>
  listFilesRecursively(directory)
    .map((path) => readFileSync(join(directory, path), 'utf8'))
    .filter(Boolean)
    .sort()

export const findReleaseBackup = (release: string): string =>
  fixture(release, readdirSync(fixture(release)).find((name) => name.endsWith('.age')) ?? '')

export const readRecordedEvents = (journal: string): Event[] =>
  readFileSync(journal, 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))

/** The releases whose fixtures record.ts recorded on real machines. */
export const recordedReleases = ['feb05c69', '18df0d12', 'e59cc6d6', '2d20957a']

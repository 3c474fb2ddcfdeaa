import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Event } from '../../src/model/event.js'

export const fixture = (...path: string[]): string => join(import.meta.dirname, '../fixtures/releases', ...path)

/** Returns the folder. */
export const unpackTo = (folder: string, archive: string): string => {
  mkdirSync(folder, { recursive: true })
  execFileSync('tar', ['--no-same-owner', '-xzf', archive, '-C', folder])
  return folder
}

export const filesIn = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((path) => statSync(join(folder, path)).isFile())

/** Without their paths, which a migration may change. */
export const contents = (folder: string): string[] =>
  filesIn(folder)
    .map((path) => readFileSync(join(folder, path), 'utf8'))
    .filter(Boolean)
    .sort()

export const backupOf = (release: string): string =>
  fixture(release, readdirSync(fixture(release)).find((name) => name.endsWith('.age')) ?? '')

export const eventsIn = (journal: string): Event[] =>
  readFileSync(journal, 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))

/** The releases whose fixtures record.ts made on real machines. */
export const recordedReleases = ['feb05c69', '18df0d12']

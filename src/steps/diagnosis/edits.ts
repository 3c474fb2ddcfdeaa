// Reads the manual edits of a machine's files, and selects the one that a failure points to.

import { fallBackTo } from '../../base/trace.js'
import type { Machine } from '../../machine/machine.js'
import type { Component } from '../../observe/components/catalog.js'
import type { LogLine } from '../../observe/components/log-line.js'
import { readFileVersions } from '../edits/last-written.js'

export interface FileEdit {
  path: string
  /** When the file last changed, in seconds since 1970. */
  changedAt: number
  /** The lines that quorate's version lacks. They can hold secrets, so they are never shown. */
  addedLines: readonly string[]
  /** The words of those lines that are nowhere in quorate's version. */
  newWords: readonly string[]
}

/** Without comments and empty lines. The first line of a script is no comment. */
const listEffectiveLines = (text: string): string[] =>
  text
    .split('\n')
    .map((line) => line.trimEnd())
    .filter((line) => !/^\s*(#(?!!)|$)/.test(line))

const listWords = (text: string): string[] => text.match(/\w[\w./-]*\w/g) ?? []

/**
 * Undefined if the file has the settings that quorate wrote. An edit that cannot be read counts as
 * one whose lines are unknown.
 */
export const readEdit = async (
  machine: Pick<Machine, 'read'>,
  path: string,
  changedAt = 0,
): Promise<FileEdit | undefined> => {
  const versions = await readFileVersions(machine, path).catch(fallBackTo(undefined))
  if (!versions) return { path, changedAt, addedLines: [], newWords: [] }
  if (versions.live === undefined || versions.written === undefined) return undefined

  const live = listEffectiveLines(versions.live)
  const written = listEffectiveLines(versions.written)
  if (live.join('\n') === written.join('\n')) return undefined

  const addedLines = live.filter((line) => !written.includes(line))
  const knownWords = new Set(listWords(written.join('\n')))
  const newWords = listWords(addedLines.join('\n')).filter((word) => !knownWords.has(word))
  return { path, changedAt, addedLines, newWords }
}

export const isFileOf = ({ configPaths }: Component, path: string): boolean =>
  configPaths.some((start) => path.startsWith(start))

export const findNewestEdit = (edits: readonly FileEdit[]): FileEdit | undefined =>
  edits.toSorted((a, b) => b.changedAt - a.changedAt)[0]

/** Whether the log line has a name, a path or a port that only the edit has brought in. */
export const isQuoted = ({ newWords }: FileEdit, line: LogLine | undefined): boolean => {
  const quotedWords = listWords([line?.text, ...(line?.paths ?? [])].join(' '))

  // Plain words occur in any message.
  return newWords.some((word) => /[\d/-]/.test(word) && quotedWords.includes(word))
}

/**
 * Selects one file, so that the repair leaves all other edits in place: the one that the log line
 * names or quotes, or else the component's file that changed last.
 */
export const selectEdit = (
  edits: readonly FileEdit[],
  component: Component,
  line: LogLine | undefined,
): FileEdit | undefined => {
  const ownEdits = edits.filter(({ path }) => isFileOf(component, path))

  return (
    edits.find(({ path }) => line?.paths.includes(path)) ??
    ownEdits.find((edit) => isQuoted(edit, line)) ??
    findNewestEdit(ownEdits)
  )
}

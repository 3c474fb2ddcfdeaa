// The readers split lines at any white space, as JavaScript knows it. The real programs know only
// spaces and tabs, and only plain quotes.

import { findPastedCharacter, type PastedCharacter } from '../base/pasted-characters.js'
import type { Reader, Rule, SourceFile } from './analyzer.js'
import type { Mistake } from './finding.js'
import { getSourceLines } from './formats/setting.js'

/** Quoted texts, comments and descriptions may contain any character. */
const freeTextPattern = /"[^"]*"|'[^']*'|#.*|^[ \t]*[!;].*|^Description=.*/g

const findInLine = (line: string): PastedCharacter | undefined =>
  line
    .replace(freeTextPattern, ' ')
    .split(/[ \t=]/)
    .map(findPastedCharacter)
    .find(Boolean)

/** A mark before a comment or an empty line only makes an unknown word, which is skipped. */
const findHarmfulMark = (file: SourceFile): Omit<PastedCharacter, 'index'> | undefined =>
  file.hasByteOrderMark && /^[ \t]*[^\s#!;]/.test(file.text)
    ? { found: 'a byte order mark (U+FEFF)', fix: 'remove it' }
    : undefined

const findMistake = (file: SourceFile, program: string, ignoresMark: boolean): Mistake[] => {
  const mark = ignoresMark ? undefined : findHarmfulMark(file)
  const lines = /[^\0-\x7f]/.test(file.text) ? getSourceLines(file) : []
  const index = mark ? 0 : lines.findIndex(findInLine)
  const pasted = mark ?? findInLine(lines[index] ?? '')
  if (!pasted) return []

  return [
    {
      host: file.host,
      at: { file: file.path, line: index + 1 },
      message: `The line has ${pasted.found}.`,
      consequence: `${program} reads it as a part of a word, so the line does not have its effect.`,
      harm: 'cannot-start',
      correction: [`# In the whole file, ${pasted.fix}.`],
    },
  ]
}

/** `ignoresMark` is for a program that skips a byte order mark, or a reader that reports it. */
export const definePastedRule = (reader: Reader<unknown>, { ignoresMark = true } = {}): Rule => ({
  id: `${reader.name}/pasted-text`,
  title: 'A character that only looks like a plain one',
  explanation: `Web pages, chats and word processors replace spaces, quotes and dashes by characters that look
the same. ${reader.name} does not know them. doctor names the first one in each file.`,
  check: (site) =>
    site.read(reader).flatMap(({ file }) => findMistake(file, reader.name, ignoresMark)),
})

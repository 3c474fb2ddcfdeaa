import { Lexer } from 'yaml'
import { findPastedCharacter } from '../base/pasted-characters.js'

/** What a browser, a chat or an editor has left in a text, and what to do about it. */
export interface PasteArtifact {
  offset: number
  found: string
  fix: string
}

/** Comments and text in quotes may contain any character. */
const findStrayCharacter = (text: string): PasteArtifact | undefined => {
  let offset = 0
  for (const token of new Lexer().lex(text)) {
    // The lexer also yields markers that are not in the text.
    if (!text.startsWith(token, offset)) continue

    const pasted = /^[#"']/.test(token) ? undefined : findPastedCharacter(token)
    if (pasted) return { offset: offset + pasted.index, found: pasted.found, fix: pasted.fix }

    offset += token.length
  }

  return undefined
}

/**
 * Finds the first copy-and-paste artifact in a YAML text. The text looks right to its reader, so
 * the parser's own errors would not help.
 */
export const findPasteArtifact = (text: string): PasteArtifact | undefined => {
  const fence = /^(```|~~~)/m.exec(text)
  if (fence) {
    return {
      offset: fence.index,
      found: 'a Markdown code fence',
      fix: `keep only the lines between the two ${fence[0]}`,
    }
  }

  const undecodedOffset = text.indexOf('\ufffd')
  if (undecodedOffset !== -1) {
    return {
      offset: undecodedOffset,
      found: 'a byte that is not UTF-8',
      fix: 'save the file as UTF-8',
    }
  }

  const bareReturn = /\r(?!\n|$)/.exec(text)
  if (bareReturn) {
    return {
      offset: bareReturn.index,
      found: 'a line that ends with CR alone',
      fix: 'save the file with LF or CRLF line endings',
    }
  }

  return findStrayCharacter(text)
}

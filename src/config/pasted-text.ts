import { Lexer } from 'yaml'

/** What a browser, a chat or an editor has left in a text, and what to do about it. */
export interface PasteArtifact {
  offset: number
  found: string
  fix: string
}

const formatCodePoint = (character: string): string =>
  `U+${character.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}`

const characters: readonly { pattern: RegExp; name: string; fix: string }[] = [
  {
    pattern: /[\u00a0\u2000-\u200a\u202f\u3000]/,
    name: 'a no-break or wide space',
    fix: 'replace each with an ordinary space',
  },
  {
    pattern: /[\u200b\u2060\ufeff\u00ad]/,
    name: 'an invisible character',
    fix: 'delete it, or type the line again',
  },
  {
    pattern: /^[\u2018\u2019\u201c\u201d\u201e]/,
    name: 'a typographic quote',
    fix: 'replace each with " or \'',
  },
  { pattern: /^[\u2013\u2014\u2212]/, name: 'a typographic dash', fix: 'replace each with -' },
]

/** Comments and text in quotes may contain any character. */
const findStrayCharacter = (text: string): PasteArtifact | undefined => {
  let offset = 0
  for (const token of new Lexer().lex(text)) {
    // The lexer also yields markers that are not in the text.
    if (!text.startsWith(token, offset)) continue

    const isExempt = /^[#"']/.test(token)
    for (const { pattern, name, fix } of isExempt ? [] : characters) {
      const match = pattern.exec(token)
      if (match) {
        return {
          offset: offset + match.index,
          found: `${name} (${formatCodePoint(match[0])})`,
          fix,
        }
      }
    }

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

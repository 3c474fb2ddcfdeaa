// The characters that a browser, a chat or a word processor puts in place of plain ones.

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
    pattern: /^[\u2018\u2019\u201c\u201d\u201e\u00ab\u00bb\uff02\uff07]/,
    name: 'a typographic quote',
    fix: 'replace each with " or \'',
  },
  { pattern: /^[\u2013\u2014\u2212]/, name: 'a typographic dash', fix: 'replace each with -' },
]

export interface PastedCharacter {
  index: number
  /** Such as `a no-break or wide space (U+00A0)`. */
  found: string
  fix: string
}

/** Quotes and dashes count only at the start of the word. */
export const findPastedCharacter = (word: string): PastedCharacter | undefined => {
  for (const { pattern, name, fix } of characters) {
    const match = pattern.exec(word)
    if (match) return { index: match.index, found: `${name} (${formatCodePoint(match[0])})`, fix }
  }

  return undefined
}

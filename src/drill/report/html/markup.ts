/**
 * Markup that is already escaped. Everything else in a template is escaped, including names from a
 * cluster.
 */
export class Markup {
  constructor(readonly text: string) {}
  toString(): string {
    return this.text
  }
}

export type Content = Markup | string | number | undefined | null | false | readonly Content[]

const escaped: Record<string, string> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&#39;',
}

/**
 * Control characters are invalid in HTML, and bidirectional overrides could make a name look like
 * another one.
 */
export const printable = (text: string): string =>
  // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what is removed
  text.replace(
    /[\u0000-\u0008\u000B\u000C\u000E-\u001F\u007F\u202A-\u202E\u2066-\u2069]/g,
    '\uFFFD',
  )

const textOf = (content: Content): string => {
  if (content === undefined || content === null || content === false) return ''
  if (content instanceof Markup) return content.text
  if (typeof content === 'object') return content.map(textOf).join('')
  return printable(String(content).replace(/[&<>"']/g, (character) => escaped[character] ?? ''))
}

/**
 * Template tag for HTML and SVG. Inserted strings are escaped, markup and lists of markup are not.
 */
export const html = (parts: TemplateStringsArray, ...contents: Content[]): Markup =>
  new Markup(parts.reduce((text, part, i) => `${text}${textOf(contents[i - 1])}${part}`))

/** A number for an SVG attribute, with one decimal. */
export const px = (value: number): string => String(Math.round(value * 10) / 10)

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

const entities: Record<string, string> = {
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
const unprintablePattern =
  // biome-ignore lint/suspicious/noControlCharactersInRegex: matching them is the purpose
  /[\u0000-\u0008\u000B\u000C\u000E-\u001F\u007F\u202A-\u202E\u2066-\u2069]/g

export const replaceUnprintable = (text: string): string =>
  text.replace(unprintablePattern, '\uFFFD')

const renderContent = (content: Content): string => {
  if (content === undefined || content === null || content === false) return ''
  if (content instanceof Markup) return content.text
  if (typeof content === 'object') return content.map(renderContent).join('')
  return replaceUnprintable(
    String(content).replace(/[&<>"']/g, (character) => entities[character] ?? ''),
  )
}

/**
 * Template tag for HTML and SVG. Inserted strings are escaped, markup and lists of markup are not.
 * Long templates are wrapped with a trailing backslash, which adds no whitespace to the output.
 */
export const html = (parts: TemplateStringsArray, ...contents: Content[]): Markup =>
  new Markup(parts.reduce((text, part, i) => `${text}${renderContent(contents[i - 1])}${part}`))

/** A number for an SVG attribute, with one decimal. */
export const px = (value: number): string => String(Math.round(value * 10) / 10)

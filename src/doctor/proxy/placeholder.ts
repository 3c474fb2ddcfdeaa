const placeholderPattern =
  /\{\{|\{%|<%|%\{|#\{|\$[{(\w]|<[^<>]{1,60}>|__\w{1,60}__|@\w{1,60}@|%[A-Z_]{3,60}%|\.\.\.|…/

/**
 * Whether a text contains a variable, or a placeholder for a template engine or a person to fill
 * in.
 */
export const hasPlaceholder = (text: string): boolean => placeholderPattern.test(text)

/** A variable of Jinja, Go, ERB, a shell or Terraform, or a placeholder for a person. */
export const variablePattern = String.raw`["']?(?:\{\{[- (.]*|<%=[ @]*|[$#]\{?|<|__|@)(?<name>[A-Za-z][\w.-]*)`

export const findVariableName = (text: string): string | undefined =>
  new RegExp(variablePattern).exec(text)?.groups?.name

/** A variable with a port after it is one address. Without one, it can be a whole list. */
export const mayBeSeveralServers = (
  server: { address: string; port: number | undefined } | undefined,
): boolean => server !== undefined && hasPlaceholder(server.address) && server.port === undefined

const brackets = [
  ['{{', '}}'],
  ['{%', '%}'],
  ['<%', '%>'],
  ['%{', '}'],
  ['${', '}'],
] as const

/**
 * The end of the template expression that starts at `start`, which may contain spaces and quotes.
 * Undefined if none starts there.
 */
export const findPlaceholderEnd = (text: string, start: number): number | undefined => {
  const marker = /^<[A-Za-z][\w .-]{0,58}>/.exec(text.slice(start, start + 62))?.[0]
  if (marker) return start + marker.length

  const close = brackets.find(([open]) => text.startsWith(open, start))?.[1]
  if (close === undefined) return undefined

  const length = text.slice(start, start + 400).indexOf(close, 2)
  return length < 0 ? undefined : start + length + close.length
}

/**
 * Classifies a Jinja, ERB, Go or Terraform template statement. A `loop` leaves only the number of
 * lines uncertain, a `neutral` statement changes nothing, and any `other` can change the content.
 */
export const classifyTemplateStatement = (
  text: string,
): 'loop' | 'neutral' | 'other' | undefined => {
  if (/^\s*(\{#|\{\{-? ?\/\*|<%#)/.test(text)) return 'neutral'
  if (!/\{%|<%(?!=)|^\s*(\{\{|<%|%\{|\$[{(\w]|\.\.\.|…|<[^<>]{1,60}>|__\w|@\w|%[A-Z])/.test(text)) {
    return undefined
  }

  if (/(\{%|\{\{|<%|%\{)[-~+]? ?(if|else|elif|unless|with|include)\b/.test(text)) return 'other'
  if (/(\{%|\{\{|%\{)[-~+]? ?(for|range)\b|\.each/.test(text)) return 'loop'

  return /(\{%|\{\{|<%|%\{)[-~+]? ?(end|set\b)/.test(text) ? 'neutral' : 'other'
}

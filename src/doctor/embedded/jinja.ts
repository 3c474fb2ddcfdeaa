import type { Origin } from '../program.js'

const statement = /\{%[-+]?\s{0,20}(\w+).{0,500}?%\}/g

/** A word that the readers take for a placeholder, and that YAML accepts anywhere. */
const gapFor = (expression: string): string =>
  `<${/[A-Za-z_]\w*/.exec(expression)?.[0] ?? 'value'}>`

/**
 * Puts each comment, statement and expression on one line, without changing the numbers of the
 * other lines.
 */
const flattened = (text: string): string =>
  text.replace(/\{#.{0,2000}?#\}|\{%.{0,500}?%\}|\{\{.{0,500}?\}\}/gs, (found) => {
    const breaks = '\n{% set %}'.repeat(found.split('\n').length - 1)
    return `${found.startsWith('{#') ? '{% set %}' : found.replace(/\r?\n/g, ' ')}${breaks}`
  })

/**
 * One text that a template of Jinja can produce: with a placeholder for each value, each loop once,
 * and the first branch of each condition. The other lines become comments.
 */
export const filledIn = (template: string): Pick<Origin, 'text' | 'conditional' | 'hiddenFrom'> => {
  const open: ('for' | 'if' | 'hidden')[] = []
  const conditional = new Set<number>()
  let [hiddenFrom, conditions, hidden] = [undefined as number | undefined, 0, 0]

  const count = (kind: (typeof open)[number] | undefined, by: number): void => {
    if (kind === 'if') conditions += by
    if (kind === 'hidden') hidden += by
  }

  const follow = (keyword: string): void => {
    if (/^(end\w+|else|elif)$/.test(keyword)) count(open.pop(), -1)
    const kind =
      keyword === 'if' || keyword === 'for'
        ? keyword
        : /^(else|elif|macro|block|raw)$/.test(keyword)
          ? 'hidden'
          : undefined
    if (kind) open.push(kind)
    count(kind, 1)
  }

  const lines = flattened(template)
    .split('\n')
    .map((text, index) => {
      const keywords = [...text.matchAll(statement)].map(([, keyword = '']) => keyword)
      const [wasHidden, wasConditional] = [hidden > 0, conditions > 0]
      keywords.forEach(follow)

      const rest = text.replace(statement, '').trim()
      const inserts = keywords.includes('include') || /^\{\{[^{}]*\}\}$/.test(rest)
      if (inserts || (wasHidden && rest !== '')) hiddenFrom ??= index + 1
      if (inserts || wasHidden || (keywords.length > 0 && rest === '')) return '#'

      if (wasConditional || conditions > 0) conditional.add(index + 1)
      const decided = keywords.every((keyword) => keyword === 'set')
        ? text.replace(statement, '')
        : text.replace(/\{%.*%\}/, '<value>')

      return decided.replace(
        /\{\{(?!-? *(?:if|else|end|range|with)\b)(.{0,500}?)\}\}/g,
        (_, expression: string) => gapFor(expression),
      )
    })

  return { text: lines.join('\n'), conditional, hiddenFrom }
}

import type { Origin } from '../analyzer.js'

const statementPattern = /\{%[-+]?\s{0,20}(\w+).{0,500}?%\}/g

/** Returns a placeholder that the readers recognise and that is valid anywhere in YAML. */
const toPlaceholder = (expression: string): string =>
  `<${/[A-Za-z_\d](?:[\w.-]*\w)?/.exec(expression)?.[0] ?? 'value'}>`

/**
 * Puts each comment, statement and expression on one line, without changing the numbers of the
 * other lines.
 */
const flattenTags = (text: string): string =>
  text.replace(/\{#.{0,2000}?#\}|\{%.{0,500}?%\}|\{\{.{0,500}?\}\}/gs, (tag) => {
    // `{% set %}` serves as a statement without output.
    const paddingLines = '\n{% set %}'.repeat(tag.split('\n').length - 1)
    return `${tag.startsWith('{#') ? '{% set %}' : tag.replace(/\r?\n/g, ' ')}${paddingLines}`
  })

/** `hidden` blocks, such as `else` branches and macros, are left out of the sample. */
type BlockKind = 'for' | 'if' | 'hidden'

/** The kind of block that a Jinja keyword opens, if any. */
const getBlockKind = (keyword: string): BlockKind | undefined => {
  if (keyword === 'if' || keyword === 'for') return keyword
  return /^(else|elif|macro|block|raw)$/.test(keyword) ? 'hidden' : undefined
}

/**
 * Renders one possible output of a Jinja template: a placeholder for each value, one iteration of
 * each loop, and the first branch of each condition. All other lines become comments.
 */
export const renderSampleTemplate = (
  template: string,
): Pick<Origin, 'text' | 'conditional' | 'hiddenFrom'> => {
  const openBlocks: BlockKind[] = []
  const conditional = new Set<number>()
  let hiddenFrom: number | undefined
  let conditionDepth = 0
  let hiddenDepth = 0

  const adjustDepth = (kind: BlockKind | undefined, delta: number): void => {
    if (kind === 'if') conditionDepth += delta
    if (kind === 'hidden') hiddenDepth += delta
  }

  const trackBlock = (keyword: string): void => {
    if (/^(end\w+|else|elif)$/.test(keyword)) adjustDepth(openBlocks.pop(), -1)

    const kind = getBlockKind(keyword)
    if (kind) openBlocks.push(kind)
    adjustDepth(kind, 1)
  }

  const lines = flattenTags(template)
    .split('\n')
    .map((text, index) => {
      const keywords = [...text.matchAll(statementPattern)].map(([, keyword = '']) => keyword)
      const wasHidden = hiddenDepth > 0
      const wasConditional = conditionDepth > 0
      keywords.forEach(trackBlock)

      const content = text.replace(statementPattern, '').trim()
      const insertsText = keywords.includes('include') || /^\{\{[^{}]*\}\}$/.test(content)
      if (insertsText || (wasHidden && content !== '')) hiddenFrom ??= index + 1
      if (insertsText || wasHidden || (keywords.length > 0 && content === '')) return '#'

      if (wasConditional || conditionDepth > 0) conditional.add(index + 1)
      const withoutStatements = keywords.every((keyword) => keyword === 'set')
        ? text.replace(statementPattern, '')
        : text.replace(/\{%.*%\}/, '<value>')

      return withoutStatements.replace(
        /\{\{(?!-? *(?:if|else|end|range|with)\b)(.{0,500}?)\}\}/g,
        (_, expression: string) => toPlaceholder(expression),
      )
    })

  return { text: lines.join('\n'), conditional, hiddenFrom }
}

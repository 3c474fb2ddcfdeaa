import { defineCommand } from '../command.js'
import { type Context, getTerminalSize } from '../context.js'
import { wrapLines } from '../help.js'

/**
 * Breaks the paragraphs of a text into lines of this width. Indented lines, such as commands, stay
 * as they are.
 */
const wrapParagraphs = (text: string, width: number): string[] =>
  text
    .replace(/(?<=^\S.*)\n(?=\S)/gm, ' ')
    .split('\n')
    .flatMap((line) => (line.startsWith(' ') ? line : wrapLines(line, width)))

/** Explains the doctor rule with this id, or lists the rules that match the query. */
const explainRules = async (query: string, context: Context): Promise<number> => {
  const [{ rules, findRules }, { formatTable }] = await Promise.all([
    import('../../doctor/analyzers.js'),
    import('../output/table.js'),
  ])
  const matches = query === 'rules' ? rules : findRules(query)
  const rule = matches.find(({ id }) => id === query)
  if (!rule) {
    context.out.write(
      formatTable(
        ['RULE', 'TITLE'],
        matches.map(({ id, title }) => [id, title]),
      ),
    )

    return 0
  }

  const palette = context.outPalette
  const text = wrapParagraphs(
    rule.explanation.trim(),
    Math.min(getTerminalSize(context.out).columns, 100),
  )
  const ignoreHint = `${palette.dim('To silence it:')} --ignore ${rule.id}, or in the file: # quorate-doctor: ignore ${rule.id}`

  context.out.write(
    [`${palette.bold(rule.id)}  ${palette.bold(rule.title)}`, '', ...text, '', ignoreHint, ''].join(
      '\n',
    ),
  )

  return 0
}

/** Explains the problem with this code or name, or lists all problems without a query. */
const explainProblems = async (query: string | undefined, context: Context): Promise<number> => {
  const { codes, fillGenericCommands } = await import('../../model/codes.js')
  if (!query) {
    const { formatTable } = await import('../output/table.js')
    const rows = Object.entries(codes).sort(([a], [b]) => a.localeCompare(b))
    context.out.write(
      formatTable(
        ['CODE', 'EXIT', 'NAME', 'TITLE'],
        rows.map(([code, entry]) => [code, String(entry.exit), entry.name, entry.title]),
      ),
    )

    return 0
  }

  const code = Object.keys(codes).find(
    (key) => key === query.toUpperCase() || codes[key]?.name === query.toLowerCase(),
  )

  const entry = code === undefined ? undefined : codes[code]
  if (!code || !entry) {
    const [{ problemError }, { findNearestWord }] = await Promise.all([
      import('../../model/problem.js'),
      import('../../base/nearest-word.js'),
    ])
    const suggestion = findNearestWord(
      query,
      Object.entries(codes).flatMap(([knownCode, { name }]) => [knownCode, name]),
    )

    throw problemError('unknown-problem-code', {
      code: query,
      remedy: suggestion
        ? `did you mean ${suggestion}? quorate explain lists all`
        : 'quorate explain lists all codes',
    })
  }

  const palette = context.outPalette
  const highlightPlaceholders = (text: string) =>
    fillGenericCommands(text).replace(/\{(\w+)\}/g, (_, name: string) => palette.cyan(`<${name}>`))

  context.out.write(
    [
      `${palette.bold(code)}  ${palette.bold(entry.title)}`,
      '',
      `  ${highlightPlaceholders(entry.message)}`,
      `  ${palette.dim('next:')} ${highlightPlaceholders(entry.remedy)}`,
      '',
      ...wrapParagraphs(
        fillGenericCommands(entry.explain.trim()),
        Math.min(getTerminalSize(context.out).columns, 100),
      ),
      '',
      `${palette.dim('Exit status:')} ${entry.exit}`,
      '',
    ].join('\n'),
  )

  return 0
}

export const explain = defineCommand({
  path: 'explain',
  summary: 'Explain a problem code or a doctor rule: cause, investigation and fix',
  arguments: [
    {
      name: 'code',
      about: 'Problem code, for example Q4901, its name, or a doctor rule; by default all codes',
      completes: 'code',
    },
  ],
  examples: [
    { run: 'quorate explain Q4901', comment: 'explain one problem' },
    { run: 'quorate explain etcd/quorum', comment: 'explain a doctor rule' },
    { run: 'quorate explain rules', comment: 'list the doctor rules' },
    { run: 'quorate explain', comment: 'list all problems' },
  ],
  changes: 'Nothing.',
  readOnly: 'local',
  exits: [0],
  run: async (input, context) => {
    const [query] = input.args
    if (query === 'rules' || query?.includes('/')) return explainRules(query.toLowerCase(), context)

    return explainProblems(query, context)
  },
})

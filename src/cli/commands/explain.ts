import { defineCommand } from '../command.js'
import { type Context, sizeOf } from '../context.js'
import { wrap } from '../help.js'

/**
 * Breaks the paragraphs of a text into lines of this width. Indented lines, such as commands, stay
 * as they are.
 */
const fitted = (text: string, width: number): string[] =>
  text
    .replace(/(?<=^\S.*)\n(?=\S)/gm, ' ')
    .split('\n')
    .flatMap((line) => (line.startsWith(' ') ? line : wrap(line, width)))

const explainRules = async (asked: string, context: Context): Promise<number> => {
  const [{ rules, rulesNamed }, { table }] = await Promise.all([
    import('../../doctor/programs.js'),
    import('../output/table.js'),
  ])
  const found = asked === 'rules' ? rules : rulesNamed(asked)
  const rule = found.find(({ id }) => id === asked)
  if (!rule) {
    context.out.write(
      table(
        ['RULE', 'TITLE'],
        found.map(({ id, title }) => [id, title]),
      ),
    )

    return 0
  }

  const palette = context.outPalette
  const text = fitted(rule.explanation.trim(), Math.min(sizeOf(context.out).columns, 100))
  const silence = `${palette.dim('To silence it:')} --ignore ${rule.id}, or in the file: # quorate-doctor: ignore ${rule.id}`

  context.out.write(
    [`${palette.bold(rule.id)}  ${palette.bold(rule.title)}`, '', ...text, '', silence, ''].join(
      '\n',
    ),
  )

  return 0
}

export const explain = defineCommand({
  path: 'explain',
  summary: 'Explain a problem code or a rule of doctor: cause, investigation and fix',
  arguments: [
    {
      name: 'code',
      about: 'Problem code, for example Q4901, its name, or a rule of doctor; by default all codes',
      completes: 'code',
    },
  ],
  examples: [
    { run: 'quorate explain Q4901', why: 'explain one problem' },
    { run: 'quorate explain etcd/quorum', why: 'explain a rule of doctor' },
    { run: 'quorate explain rules', why: 'list the rules of doctor' },
    { run: 'quorate explain', why: 'list all problems' },
  ],
  changes: 'Nothing.',
  exits: [0],
  run: async (given, context) => {
    const [asked] = given.args
    if (asked === 'rules' || asked?.includes('/')) return explainRules(asked.toLowerCase(), context)

    const { codes, forAnyCluster } = await import('../../model/codes.js')
    if (!asked) {
      const { table } = await import('../output/table.js')
      const rows = Object.entries(codes).sort(([a], [b]) => a.localeCompare(b))
      context.out.write(
        table(
          ['CODE', 'EXIT', 'NAME', 'TITLE'],
          rows.map(([code, entry]) => [code, String(entry.exit), entry.name, entry.title]),
        ),
      )

      return 0
    }

    const { previousCodes } = await import('../../model/codes/releases.js')
    const successor = previousCodes[asked.toUpperCase()]
    const code =
      successor ??
      Object.keys(codes).find(
        (key) => key === asked.toUpperCase() || codes[key]?.name === asked.toLowerCase(),
      )

    const entry = code === undefined ? undefined : codes[code]
    if (!code || !entry) {
      const [{ problemError }, { nearestWord }] = await Promise.all([
        import('../../model/problem.js'),
        import('../../base/nearest-word.js'),
      ])
      const near = nearestWord(
        asked,
        Object.entries(codes).flatMap(([one, { name }]) => [one, name]),
      )

      throw problemError('unknown-problem-code', {
        code: asked,
        remedy: near
          ? `did you mean ${near}? quorate explain lists all`
          : 'quorate explain lists all codes',
      })
    }

    const palette = context.outPalette
    const blank = (text: string) =>
      forAnyCluster(text).replace(/\{(\w+)\}/g, (_, name: string) => palette.cyan(`<${name}>`))

    context.out.write(
      [
        ...(successor ? [`${asked.toUpperCase()} is now reported as ${successor}.`, ''] : []),
        `${palette.bold(code)}  ${palette.bold(entry.title)}`,
        '',
        `  ${blank(entry.message)}`,
        `  ${palette.dim('next:')} ${blank(entry.remedy)}`,
        '',
        ...fitted(forAnyCluster(entry.explain.trim()), Math.min(sizeOf(context.out).columns, 100)),
        '',
        `${palette.dim('Exit status:')} ${entry.exit}`,
        '',
      ].join('\n'),
    )

    return 0
  },
})

import type { Difference, Edit, Loss, PlannedStep } from '../../model/plan.js'
import type { Style } from './topology.js'

/** Machines that are named in one line. The default cluster has seven. */
const named = 8
/** Limits that keep the plan for a large cluster readable. JSON has everything. */
const shownLines = 60
const shownVariants = 3
const shownNames = 10

export const namesText = (machines: readonly string[]): string =>
  machines.slice(0, named).join(', ') +
  (machines.length > named ? ` and ${machines.length - named} more` : '')

interface Group<T> {
  item: T
  machines: string[]
}

/** Each item once, with the machines that have it. */
const grouped = <T>(
  steps: readonly PlannedStep[],
  itemsOf: (step: PlannedStep) => T[] | undefined,
  keyOf: (item: T) => unknown,
): Group<T>[] => {
  const groups = new Map<string, Group<T>>()
  for (const step of steps) {
    for (const item of itemsOf(step) ?? []) {
      const key = JSON.stringify(keyOf(item))
      const group = groups.get(key) ?? { item, machines: [] }
      if (step.machine && !group.machines.includes(step.machine)) group.machines.push(step.machine)
      groups.set(key, group)
    }
  }

  return [...groups.values()]
}

/** The same change is drawn once, even if the lines around it differ between machines. */
const changedOf = (lines: readonly string[]): string[] => lines.filter((line) => /^[-+]/.test(line))

const whereText = (machines: readonly string[]): string =>
  machines.length > 0 ? ` on ${namesText(machines)}` : ''

const diffText = (lines: readonly string[], { palette }: Style): string[] => {
  const drawn = lines.slice(0, shownLines).map((line) => {
    if (line.startsWith('@@')) return palette.dim(line.replace(/^@@ -(\d+).*/, '@ line $1'))

    const text = `${line.slice(0, 1)} ${line.slice(1)}`.trimEnd()
    return line.startsWith('+')
      ? palette.green(text)
      : line.startsWith('-')
        ? palette.red(text)
        : palette.dim(text)
  })

  const rest =
    lines.length > shownLines
      ? [palette.dim(`${lines.length - shownLines} more lines; -o json shows all`)]
      : []

  return [...drawn, ...rest].map((line) => `      ${line}`)
}

const section = (title: string, lines: readonly string[], { palette }: Style): string[] =>
  lines.length > 0 ? ['', palette.bold(title), ...lines] : []

const signOf = ({ action }: Difference, { palette }: Style): string =>
  ({ create: palette.green('+'), update: palette.yellow('~'), delete: palette.red('-') })[action]

const withLines = (groups: readonly Group<Difference>[], style: Style): string[] =>
  [...new Set(groups.map(({ item }) => item.of))].flatMap((of) => {
    const variants = groups.filter(({ item }) => item.of === of)
    const others = variants.slice(shownVariants).flatMap(({ machines }) => machines)
    return [
      ...variants
        .slice(0, shownVariants)
        .flatMap(({ item, machines }) => [
          `  ${signOf(item, style)} ${of}${whereText(machines)}`,
          ...diffText(item.lines, style),
        ]),
      ...(others.length > 0
        ? [
            `  ${style.palette.yellow('~')} ${of}${whereText(others)}${style.palette.dim('  (other lines; -o json shows them)')}`,
          ]
        : []),
    ]
  })

const operations = { create: 'created', update: 'replaced', delete: 'deleted' } as const

/**
 * New files and objects, and those whose content is secret. A new machine has dozens, so many are
 * only counted.
 */
const withoutLines = (
  groups: readonly Group<Difference>[],
  action: Difference['action'],
  style: Style,
): string[] => {
  const some = groups.filter(({ item }) => item.action === action)
  const note = action === 'update' ? style.palette.dim('  (content not shown)') : ''
  const line = (item: Difference, text: string, machines: readonly string[]) =>
    `  ${signOf(item, style)} ${text}${whereText(machines)}${note}`

  return [true, false].flatMap((areFiles) => {
    const kind = some.filter(({ item }) => item.of.startsWith('/') === areFiles)
    if (!kind[0] || kind.length <= shownNames) {
      return kind.map(({ item, machines }) => line(item, item.of, machines))
    }

    const machines = [...new Set(kind.flatMap((group) => group.machines))]
    return [
      line(
        kind[0].item,
        `${kind.length} ${areFiles ? 'files' : 'objects'} are ${operations[action]}`,
        machines,
      ),
    ]
  })
}

/** The changed lines of each file and object. */
export const differenceLines = (steps: readonly PlannedStep[], style: Style): string[] => {
  const groups = grouped(
    steps.filter(({ state }) => state !== 'done'),
    (step) => step.differences,
    ({ of, action, lines }) => [of, action, changedOf(lines)],
  )

  const [lined, bare] = [
    groups.filter(({ item }) => item.lines.length > 0),
    groups.filter(({ item }) => item.lines.length === 0),
  ]
  const rest = (['update', 'create', 'delete'] as const).flatMap((action) =>
    withoutLines(bare, action, style),
  )

  return section('Files and objects', [...withLines(lined, style), ...rest], style)
}

const editText = (
  { item: { of, lines, field, kept }, machines }: Group<Edit>,
  style: Style,
): string[] => [
  `  ${kept ? style.palette.cyan('=') : style.palette.red('!')} ${of}${whereText(machines)}  ${kept ? style.palette.dim('[kept]') : style.palette.red('[lost; requires --overwrite]')}`,
  ...diffText(lines, style),
  ...(field ? [style.palette.dim(`      In the cluster file, this is ${field}.`)] : []),
]

/** What a person has changed since quorate last wrote it. */
export const editLines = (steps: readonly PlannedStep[], style: Style): string[] => {
  const groups = grouped(
    steps,
    (step) => step.edits,
    ({ of, kept, lines }) => [of, kept, changedOf(lines)],
  )

  return section(
    'Changed outside of quorate',
    groups.flatMap((group) => editText(group, style)),
    style,
  )
}

const lossText = ({ loses, problem: { data } }: Loss): string =>
  ({
    replica: 'loses its last replica',
    pod: 'loses a pod that nothing replaces',
    volume: 'loses its volume',
    connections: 'begins to drop connections',
    objects: `is deleted, with ${data.what ?? 'its objects'}`,
    address: `loses its address ${data.address ?? ''}`.trimEnd(),
  })[loses]

/** What applications lose. */
export const lossLines = (steps: readonly PlannedStep[], style: Style): string[] => {
  const groups = grouped(
    steps,
    (step) => step.losses,
    (loss) => [loss.application, lossText(loss)],
  )

  const lines = groups.map(
    ({ item, machines }) =>
      `  ${style.palette.red('!')} ${item.application} ${lossText(item)}${whereText(machines)}`,
  )

  return section('Losses, which require --accept-loss', lines, style)
}

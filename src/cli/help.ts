import { Help } from 'commander'
import { type CommandSpec, exitStatuses, type FlagSpec, type GroupSpec } from './command.js'
import { displayWidth, type Palette, padTo } from './style.js'

/** Flags of all commands. */
export const commonFlags: readonly FlagSpec[] = [
  { flags: '-q, --quiet', about: 'Hide progress; still print results and problems' },
  { flags: '--plain', about: 'Print progress as plain lines' },
  { flags: '--no-color', about: 'Disable colours (also NO_COLOR=1)' },
  { flags: '--verbose', about: 'Show all warnings, waits and changes, and the causes of errors' },
  { flags: '--debug', about: 'Trace remote commands, requests and ignored errors' },
  { flags: '-h, --help', about: 'Show this help' },
]

/** Environment variables that the command line reads. */
export const environment: readonly { name: string; about: string }[] = [
  { name: 'QUORATE_FILE', about: 'Default cluster file' },
  { name: 'QUORATE_PLACE', about: 'lab or hosts: which one to use if a cluster exists in both' },
  {
    name: 'QUORATE_STATE',
    about: 'State directory: keys, journals and labs (for root: /var/lib/quorate)',
  },
  { name: 'QUORATE_ASCII', about: 'Any value: use only ASCII characters' },
  { name: 'NO_COLOR, FORCE_COLOR', about: 'Disable or force colours' },
]

export const formatUsage = (spec: CommandSpec): string => {
  const positionals = (spec.arguments ?? []).map((argument) => {
    const name = argument.variadic ? `${argument.name}...` : argument.name
    return argument.required ? `<${name}>` : `[${name}]`
  })

  return ['quorate', spec.path, ...(spec.flags?.length ? ['[flags]'] : []), ...positionals].join(
    ' ',
  )
}

const wrapper = Object.assign(new Help(), { displayWidth, minWidthToWrap: 0 })

/** Breaks each line of a text into lines of this width. */
export const wrapLines = (text: string, width: number): string[] => {
  const paragraphs = text.trim().split('\n')
  return paragraphs.flatMap((line) =>
    wrapper.boxWrap(line.trim().replace(/\s+/g, ' '), width).split('\n'),
  )
}

const renderDefinitions = (
  rows: readonly (readonly [string, string])[],
  palette: Palette,
  columns: number,
): string[] => {
  const nameWidth = Math.min(30, Math.max(...rows.map(([name]) => displayWidth(name))))
  return rows.flatMap(([name, about]) => {
    const [first = '', ...rest] = wrapLines(about, Math.max(30, columns - nameWidth - 5))
    return [
      `  ${padTo(palette.cyan(name), nameWidth)}   ${first}`,
      ...rest.map((line) => `  ${' '.repeat(nameWidth)}   ${line}`),
    ]
  })
}

const toFlagRows = (flags: readonly FlagSpec[]): [string, string][] =>
  flags.map((flag) => [
    flag.flags,
    flag.default === undefined ? flag.about : `${flag.about} (default ${flag.default})`,
  ])

/**
 * Renders the help page of one command: purpose, usage, examples, changes, flags, exit statuses.
 */
export const renderCommandHelp = (spec: CommandSpec, palette: Palette, columns: number): string => {
  const width = Math.min(columns, 100)
  const title = (text: string) => palette.bold(text)

  const lines = [`${title(`quorate ${spec.path}`)}  ${spec.summary}`, '']
  if (spec.about) lines.push(...wrapLines(spec.about, width), '')

  lines.push(`${title('Usage')}  ${formatUsage(spec)}`, '', title('Examples'))
  for (const example of spec.examples) {
    lines.push(`  ${palette.dim(`# ${example.comment}`)}`, `  ${example.run}`)
  }

  lines.push(
    '',
    title('What it changes'),
    ...wrapLines(spec.changes, width - 2).map((line) => `  ${line}`),
  )

  if (spec.arguments?.length) {
    const rows = spec.arguments.map((argument): [string, string] => [
      argument.name,
      argument.choices ? `${argument.about}: ${argument.choices.join(', ')}` : argument.about,
    ])
    lines.push('', title('Arguments'), ...renderDefinitions(rows, palette, width))
  }

  if (spec.flags?.length) {
    lines.push('', title('Flags'), ...renderDefinitions(toFlagRows(spec.flags), palette, width))
  }
  lines.push(
    '',
    title('Flags of every command'),
    ...renderDefinitions(toFlagRows(commonFlags), palette, width),
  )

  const exits = listExitStatuses(spec).map((status): [string, string] => [
    String(status),
    exitStatuses[status],
  ])
  lines.push('', title('Exit status'), ...renderDefinitions(exits, palette, width))

  return `${lines.join('\n')}\n`
}

/**
 * Lists a command's exit statuses. Always includes 2, because wrong usage is possible with every
 * command.
 */
export const listExitStatuses = (spec: CommandSpec): (keyof typeof exitStatuses)[] => {
  const statuses = new Set([...spec.exits, 2 as const])
  return (Object.keys(exitStatuses).map(Number) as (keyof typeof exitStatuses)[]).filter((status) =>
    statuses.has(status),
  )
}

/** Renders the help page of a command group. */
export const renderGroupHelp = (
  group: GroupSpec,
  commands: readonly CommandSpec[],
  palette: Palette,
  columns: number,
): string => {
  const subcommands = commands.filter((spec) => spec.path.startsWith(`${group.path} `))
  const rows = subcommands.map((spec): [string, string] => [spec.path, spec.summary])
  const lines = [
    `${palette.bold(`quorate ${group.path}`)}  ${group.summary}`,
    '',
    palette.bold('Commands'),
    ...renderDefinitions(rows, palette, columns),
  ]

  return `${lines.join('\n')}\n\nquorate ${group.path} <command> --help shows details.\n`
}

export interface HelpSection {
  title: string
  /** Names of the top-level commands and groups, in order. */
  commands: readonly string[]
}

/** Renders `quorate --help`: one sentence, how to start, one line for each command. */
export const renderRootHelp = (
  sections: readonly HelpSection[],
  entries: ReadonlyMap<string, string>,
  palette: Palette,
  columns: number,
): string => {
  const width = Math.min(columns, 100)
  const nameWidth = Math.max(...[...entries.keys()].map(displayWidth))
  const lines = [
    ...wrapLines(
      'quorate builds highly available Kubernetes clusters from one file, on this computer or on existing hosts, and tests that they survive failures.',
      width,
    ),
    '',
    palette.bold('Start here'),
    `  quorate up       ${palette.dim('# create a cluster with seven machines on this computer (as root)')}`,
    `  quorate status   ${palette.dim('# show its state')}`,
    `  quorate down     ${palette.dim('# delete it')}`,
  ]

  for (const section of sections) {
    lines.push('', palette.bold(section.title))
    for (const command of section.commands) {
      lines.push(`  ${padTo(palette.cyan(command), nameWidth)}   ${entries.get(command) ?? ''}`)
    }
  }

  lines.push(
    '',
    palette.bold('Environment'),
    ...renderDefinitions(
      environment.map((variable): [string, string] => [variable.name, variable.about]),
      palette,
      width,
    ),
  )

  const exits = Object.entries(exitStatuses).map(([status, about]): [string, string] => [
    status,
    about,
  ])
  lines.push('', palette.bold('Exit status'), ...renderDefinitions(exits, palette, width))
  lines.push('', 'quorate <command> --help shows examples and what a command changes.', '')

  return lines.join('\n')
}

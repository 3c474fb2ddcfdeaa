import { type CommandSpec, exitStatuses } from '../command.js'
import {
  commonFlags,
  environment,
  formatUsage,
  type HelpSection,
  listExitStatuses,
} from '../help.js'
import { generatedNote, inlineCode, markdownTable } from './markdown.js'

const renderFlagTable = (flags: NonNullable<CommandSpec['flags']>): string =>
  markdownTable(
    ['Flag', 'What it does', 'Default'],
    flags.map((flag) => [
      inlineCode(flag.flags),
      flag.about,
      flag.default === undefined ? '' : inlineCode(String(flag.default)),
    ]),
  )

const renderCommand = (spec: CommandSpec): string => {
  const parts = [`### quorate ${spec.path}`, `${spec.summary}.`]
  if (spec.about) parts.push(spec.about)
  parts.push(['```', formatUsage(spec), '```'].join('\n'))

  const examples = spec.examples.flatMap((example) => [`# ${example.comment}`, example.run])
  parts.push(['```sh', ...examples, '```'].join('\n'))

  if (spec.arguments?.length) {
    const rows = spec.arguments.map((argument) => [
      inlineCode(argument.name),
      argument.choices
        ? `${argument.about}: ${argument.choices.map(inlineCode).join(', ')}`
        : argument.about,
    ])

    parts.push(markdownTable(['Argument', 'What it is'], rows))
  }

  if (spec.flags?.length) parts.push(renderFlagTable(spec.flags))

  const exits = listExitStatuses(spec).map((status) => `${status} ${exitStatuses[status]}`)
  parts.push(`**What it changes.** ${spec.changes}`, `**Exit status.** ${exits.join('; ')}.`)

  return parts.join('\n\n')
}

/** Renders docs/reference/commands.md, with the commands in the order of `quorate --help`. */
export const renderCommandsPage = (
  commands: readonly CommandSpec[],
  sections: readonly HelpSection[],
): string => {
  const parts = [
    '# Commands',
    generatedNote,
    'Results go to standard output, progress and problems to standard error. Without a file argument, commands use the file named by `QUORATE_FILE`, then `./cluster.yaml`, then the built-in cluster `demo`.',
    '## Flags of every command',
    renderFlagTable(commonFlags),
    '## Environment',
    markdownTable(
      ['Variable', 'What it does'],
      environment.map((variable) => [
        variable.name.split(', ').map(inlineCode).join(', '),
        variable.about,
      ]),
    ),
    '## Exit status',
    markdownTable(
      ['Status', 'Meaning'],
      Object.entries(exitStatuses).map(([status, about]) => [status, about]),
    ),
  ]

  for (const { title, commands: commandNames } of sections) {
    const sectionCommands = commandNames.flatMap((name) =>
      commands.filter((command) => command.path.split(' ')[0] === name),
    )
    if (sectionCommands.length > 0) parts.push(`## ${title}`, ...sectionCommands.map(renderCommand))
  }

  return `${parts.join('\n\n')}\n`
}

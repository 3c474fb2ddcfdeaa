import { type CommandCompletion, listGroups } from './candidates.js'

const quote = (text: string): string => `'${text.replaceAll('\\', '\\\\').replaceAll("'", "\\'")}'`

const renderCondition = (path: string): string => {
  const [command = '', subcommand] = path.split(' ')
  const condition = `__fish_seen_subcommand_from ${command}`
  return quote(
    subcommand ? `${condition}; and __fish_seen_subcommand_from ${subcommand}` : condition,
  )
}

const renderCommand = (command: CommandCompletion): string[] => {
  const condition = renderCondition(command.path)
  const flags = command.flags.map((flag) => {
    const parts = [
      `-l ${flag.long.slice(2)}`,
      ...(flag.short ? [`-s ${flag.short.slice(1)}`] : []),
      `-d ${quote(flag.about)}`,
    ]

    if (flag.choices.length > 0) parts.push(`-x -a ${quote(flag.choices.join(' '))}`)
    else if (flag.isFile) parts.push('-r -F')
    else if (flag.takesValue) parts.push('-x')

    return `complete -c quorate -n ${condition} ${parts.join(' ')}`
  })

  const positionals = command.positionals.flatMap((positional) => {
    if (positional.from === 'file') return [`complete -c quorate -n ${condition} -F`]
    if (positional.from === 'machine') {
      return [`complete -c quorate -n ${condition} -a '(__quorate_machines)'`]
    }

    return positional.words.length > 0
      ? [`complete -c quorate -n ${condition} -a ${quote(positional.words.join(' '))}`]
      : []
  })

  return [...flags, ...positionals]
}

/** Renders the completion script for fish 3 and later. */
export const renderFishCompletion = (
  commands: readonly CommandCompletion[],
  topLevel: ReadonlyMap<string, string>,
): string => {
  const groups = listGroups(commands, topLevel)
  const topLevelLines = [...topLevel].map(
    ([word, about]) => `complete -c quorate -n __fish_use_subcommand -a ${word} -d ${quote(about)}`,
  )

  const subcommandLines = groups.flatMap((group) => {
    const subcommands = commands.filter((command) => command.path.startsWith(`${group} `))
    const names = subcommands.map((command) => command.path.slice(group.length + 1))
    const condition = quote(
      `__fish_seen_subcommand_from ${group}; and not __fish_seen_subcommand_from ${names.join(' ')}`,
    )

    return subcommands.map(
      (command, i) =>
        `complete -c quorate -n ${condition} -a ${names[i]} -d ${quote(command.summary)}`,
    )
  })

  return `# fish completion for quorate; made by: quorate completion fish
function __quorate_machines
    quorate machines -o name --quiet 2>/dev/null | string replace 'machine/' ''
end
complete -c quorate -f
${[...topLevelLines, ...subcommandLines, ...commands.flatMap(renderCommand)].join('\n')}
`
}

// Generates the bash completion script: a `case` branch per command, with nested branches for flag
// values and positional arguments.

import { type CommandCompletion, listFlagNames, listGroups } from './candidates.js'
import { quote } from './quote.js'

const renderFlagValueCases = (command: CommandCompletion): string[] =>
  command.flags
    .filter((flag) => flag.takesValue)
    .map((flag) => {
      const names = listFlagNames(flag).join('|')
      if (flag.choices.length > 0) {
        return `        ${names}) COMPREPLY=($(compgen -W ${quote(flag.choices.join(' '))} -- "$cur")); return ;;`
      }
      return `        ${names}) ${flag.isFile ? 'COMPREPLY=($(compgen -f -- "$cur")); ' : ''}return ;;`
    })

const renderPositionalCases = (command: CommandCompletion): string[] =>
  command.positionals.map((positional, index) => {
    const pattern = index === command.positionals.length - 1 ? '*' : String(index)
    if (positional.from === 'machine') {
      return `        ${pattern}) COMPREPLY=($(compgen -W "$(_quorate_machines)" -- "$cur")) ;;`
    }
    if (positional.from === 'file') {
      return `        ${pattern}) COMPREPLY=($(compgen -f -- "$cur")) ;;`
    }
    if (positional.from === 'words') {
      return `        ${pattern}) COMPREPLY=($(compgen -W ${quote(positional.words.join(' '))} -- "$cur")) ;;`
    }

    return `        ${pattern}) ;;`
  })

const renderCommandCase = (command: CommandCompletion): string => {
  const flags = command.flags.flatMap(listFlagNames)
  const values = renderFlagValueCases(command)
  const flagsWithValue = command.flags.filter((flag) => flag.takesValue).flatMap(listFlagNames)

  return [
    `    ${quote(command.path)})`,
    ...(values.length > 0 ? ['      case "$prev" in', ...values, '      esac'] : []),
    `      if [[ $cur == -* ]]; then COMPREPLY=($(compgen -W ${quote(flags.join(' '))} -- "$cur")); return; fi`,
    `      _quorate_place ${command.path.split(' ').length} ${quote(flagsWithValue.join(' '))}`,
    ...(command.positionals.length > 0
      ? ['      case "$place" in', ...renderPositionalCases(command), '      esac']
      : []),
    '      ;;',
  ].join('\n')
}

/**
 * Renders the completion script for bash 4 and later. It does not need the package bash-completion.
 */
export const renderBashCompletion = (
  commands: readonly CommandCompletion[],
  topLevel: ReadonlyMap<string, string>,
): string => {
  const groups = listGroups(commands, topLevel)

  const subcommandCases = groups.map((group) => {
    const subcommands = commands
      .filter((command) => command.path.startsWith(`${group} `))
      .map((command) => command.path.slice(group.length + 1))
    return `    ${quote(group)}) COMPREPLY=($(compgen -W ${quote(subcommands.join(' '))} -- "$cur")) ;;`
  })

  return `# bash completion for quorate; made by: quorate completion bash
_quorate_machines() {
  quorate machines -o name --quiet 2>/dev/null | sed 's|^machine/||'
}
# Sets place to the number of positional words before the cursor, after the command of $1 words; $2 are flags that take a value.
_quorate_place() {
  local i word skip=
  place=0
  for ((i = 1 + $1; i < COMP_CWORD; i++)); do
    word=\${COMP_WORDS[i]}
    if [[ -n $skip ]]; then skip=; continue; fi
    if [[ $word == -* ]]; then [[ " $2 " == *" $word "* ]] && skip=1; continue; fi
    place=$((place + 1))
  done
}
_quorate() {
  local cur prev command place
  COMPREPLY=()
  cur=\${COMP_WORDS[COMP_CWORD]}
  prev=\${COMP_WORDS[COMP_CWORD - 1]}
  if ((COMP_CWORD == 1)); then
    COMPREPLY=($(compgen -W ${quote([...topLevel.keys(), '--help', '--version'].join(' '))} -- "$cur"))
    return
  fi
  command=\${COMP_WORDS[1]}
  case "$command" in
    ${groups.length > 0 ? groups.map(quote).join('|') : "'-'"})
      if ((COMP_CWORD > 2)); then command="$command \${COMP_WORDS[2]}"; fi ;;
  esac
  case "$command" in
${subcommandCases.join('\n')}
${commands.map(renderCommandCase).join('\n')}
  esac
}
complete -o filenames -F _quorate quorate ./quorate
`
}

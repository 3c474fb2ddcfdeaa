import {
  type CommandCompletion,
  type FlagCompletion,
  listFlagNames,
  listGroups,
} from './candidates.js'
import { quote } from './quote.js'

/** In _arguments and _describe, a colon separates fields, and brackets contain the text. */
const escapeDescription = (text: string): string =>
  text.replace(/[[\]]/g, '').replaceAll(':', '\\:')

const renderFlagValue = (flag: FlagCompletion): string => {
  if (!flag.takesValue) return ''
  if (flag.choices.length > 0) return `:value:(${flag.choices.join(' ')})`

  return flag.isFile ? ':file:_files' : ':value:'
}

const renderAction = ({ from, words }: CommandCompletion['positionals'][number]): string => {
  if (from === 'file') return '_files'
  if (from === 'machine') return '_quorate_machines'

  return words.length > 0 ? `(${words.join(' ')})` : ' '
}

const renderArgumentSpecs = (command: CommandCompletion): string[] => {
  const flags = command.flags.flatMap((flag) =>
    listFlagNames(flag).map((name) =>
      quote(`${name}[${escapeDescription(flag.about)}]${renderFlagValue(flag)}`),
    ),
  )

  const positionals = command.positionals.map((positional, index) => {
    const isLast = index === command.positionals.length - 1
    return quote(`${isLast ? '*' : index + 1}:argument:${renderAction(positional)}`)
  })

  return [...flags, ...positionals]
}

/** Renders the completion script for zsh. It also works with `source` after compinit. */
export const renderZshCompletion = (
  commands: readonly CommandCompletion[],
  topLevel: ReadonlyMap<string, string>,
): string => {
  const groups = listGroups(commands, topLevel)
  const renderList = (rows: Iterable<readonly [string, string]>) =>
    [...rows]
      .map(([word, about]) => `    ${quote(`${word}:${escapeDescription(about)}`)}`)
      .join('\n')

  const subcommandCases = groups.map((group) => {
    const rows = commands
      .filter((command) => command.path.startsWith(`${group} `))
      .map((command) => [command.path.slice(group.length + 1), command.summary] as const)
    return `    ${group})\n      words_=(\n${renderList(rows)}\n      )\n      (( CURRENT == 3 )) && { _describe command words_; return }\n      command="$command \${words[3]}"; shift=2 ;;`
  })

  const cases = commands.map(
    (command) =>
      `    ${quote(command.path)}) _arguments -s ${renderArgumentSpecs(command).join(' ')} ;;`,
  )

  return `#compdef quorate
# zsh completion for quorate; made by: quorate completion zsh
_quorate_machines() {
  local -a names
  names=(\${(f)"$(quorate machines -o name --quiet 2>/dev/null | sed 's|^machine/||')"})
  compadd -a names
}
_quorate() {
  local -a words_
  local command=\${words[2]} shift=1
  words_=(
${renderList(topLevel.entries())}
  )
  (( CURRENT == 2 )) && { _describe command words_; return }
  case "$command" in
${subcommandCases.join('\n')}
  esac
  words=("\${words[@]:$shift}")
  (( CURRENT -= shift ))
  case "$command" in
${cases.join('\n')}
  esac
}
if [ "$funcstack[1]" = "_quorate" ]; then _quorate "$@"; else compdef _quorate quorate; fi
`
}

// Splits a command line into command, arguments and raw flags, with a commander parser built from
// the command table.

import { Command, CommanderError } from 'commander'
import { findNearestWord } from '../base/nearest-word.js'
import { problemError } from '../model/problem.js'
import type { CommandSpec, FlagSpec, GroupSpec } from './command.js'
import { commonFlags } from './help.js'
import { findUnknownCommand } from './unknown-command.js'
import { longFlag } from './usage.js'

/** Result of parsing a command line. */
export type ParsedCommandLine =
  | { kind: 'run'; spec: CommandSpec; args: string[]; flags: Record<string, unknown> }
  | { kind: 'help'; path: string; flags: Record<string, unknown> }

const addFlags = (command: Command, flags: readonly FlagSpec[]): void => {
  for (const flag of flags) {
    if (flag.kind === 'list') {
      command.option(flag.flags, flag.about, (value, earlier: string[] = []) => [...earlier, value])
    } else if (!flag.flags.includes('--help')) {
      command.option(flag.flags, flag.about)
    }
  }

  command.helpOption(false)
  command.option('-h, --help')
}

/**
 * Turns off commander's own output and validation. It only splits the arguments; usage.ts validates
 * the values, so that an invalid one gets a code and a hint like every other problem.
 */
const disableBuiltIns = (command: Command): Command =>
  command
    .exitOverride()
    .configureOutput({ writeOut: () => {}, writeErr: () => {} })
    .helpCommand(false)
    .allowExcessArguments(true)

const buildParser = (
  argv: readonly string[],
  commands: readonly CommandSpec[],
  groups: readonly GroupSpec[],
  onParsed: (parsed: ParsedCommandLine) => void,
): Command => {
  // Registering every command's flags would take a tenth of the run time of `--help`, so only the
  // commands that appear in the arguments are registered.
  const isMentioned = ({ path }: { path: string }): boolean =>
    argv.includes(path.split(' ')[0] ?? path)

  const root = disableBuiltIns(new Command('quorate')).enablePositionalOptions()
  addFlags(root, commonFlags)
  root.option('-V, --version')

  root.action(() => {
    const flags = getExplicitFlags(root)
    if (flags.version) {
      onParsed({
        kind: 'run',
        spec: commands.find((command) => command.path === 'version') as CommandSpec,
        args: [],
        flags,
      })
    } else {
      onParsed({ kind: 'help', path: '', flags })
    }
  })

  const parents = new Map<string, Command>()
  for (const group of groups.filter(isMentioned)) {
    const parent = disableBuiltIns(root.command(group.path)).enablePositionalOptions()
    addFlags(parent, commonFlags)
    parent.action(() =>
      onParsed({ kind: 'help', path: group.path, flags: getExplicitFlags(parent) }),
    )
    parents.set(group.path, parent)
  }

  for (const spec of commands.filter(isMentioned)) addCommand(spec, root, parents, onParsed)
  return root
}

const addCommand = (
  spec: CommandSpec,
  root: Command,
  parents: ReadonlyMap<string, Command>,
  onParsed: (parsed: ParsedCommandLine) => void,
): void => {
  const segments = spec.path.split(' ')
  const parent = segments.length > 1 ? parents.get(segments[0] ?? '') : root
  const command = disableBuiltIns((parent ?? root).command(segments.at(-1) ?? spec.path))

  addFlags(command, [...(spec.flags ?? []), ...commonFlags])
  if (spec.passThrough) command.passThroughOptions()
  if (spec.passUnknownFlags) command.allowUnknownOption()

  command.argument('[words...]').action((args: string[]) => {
    const flags = getExplicitFlags(command)
    onParsed(
      flags.help ? { kind: 'help', path: spec.path, flags } : { kind: 'run', spec, args, flags },
    )
  })
}

/**
 * Collects the flags on the command line, at any position. Commander's own merge would prefer
 * defaults of an outer command.
 */
const getExplicitFlags = (command: Command): Record<string, unknown> => {
  const flags: Record<string, unknown> = command.parent ? getExplicitFlags(command.parent) : {}
  for (const [name, value] of Object.entries(command.opts())) {
    if (command.getOptionValueSource(name) === 'cli') flags[name] = value
  }

  return flags
}

/** Converts commander's error about an unknown flag or a missing value to a quorate problem. */
const toFlagError = (
  error: CommanderError,
  argv: readonly string[],
  commands: readonly CommandSpec[],
) => {
  const flagText = /'([^']+)'/.exec(error.message)?.[1] ?? ''
  const path = argv.filter((argument) => !argument.startsWith('-'))
  const spec = commands.find(
    (command) => command.path === path.slice(0, command.path.split(' ').length).join(' '),
  )
  const name = flagText.split(/[ ,=]/)[0] ?? flagText

  if (error.code === 'commander.optionMissingArgument') {
    const long = /--[a-z-]+/.exec(flagText)?.[0] ?? name
    return problemError('invalid-usage', {
      command: spec?.path ?? '',
      what: `${long} needs a value`,
      remedy: `quorate ${spec?.path ?? ''} --help`,
    })
  }

  const knownFlags = [...(spec?.flags ?? []), ...commonFlags].map(longFlag)
  const suggestion = findNearestWord(name, knownFlags)
  const hint = suggestion
    ? `did you mean ${suggestion}?`
    : `quorate ${spec ? `${spec.path} ` : ''}--help lists its flags`

  return problemError('unknown-flag', {
    flag: name,
    command: spec ? `quorate ${spec.path}` : 'quorate',
    remedy: hint,
  })
}

/**
 * Parses a command line into a command with raw values, or a request for help. Throws
 * unknown-command, unknown-flag, invalid-usage.
 */
export const parseCommandLine = (
  rawArguments: readonly string[],
  commands: readonly CommandSpec[],
  groups: readonly GroupSpec[],
): ParsedCommandLine => {
  const argv = rawArguments[0] === 'help' ? [...rawArguments.slice(1), '--help'] : rawArguments
  const commandError = findUnknownCommand(argv, commands, groups)
  if (commandError) throw commandError

  let parsed: ParsedCommandLine | undefined
  const root = buildParser(argv, commands, groups, (value) => {
    parsed = value
  })

  try {
    root.parse(argv as string[], { from: 'user' })
  } catch (error) {
    if (error instanceof CommanderError) throw toFlagError(error, argv, commands)
    throw error
  }

  return parsed ?? { kind: 'help', path: '', flags: {} }
}

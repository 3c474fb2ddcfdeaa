import { Command, CommanderError } from 'commander'
import { nearestWord } from '../base/nearest-word.js'
import { problemError } from '../model/problem.js'
import type { CommandSpec, FlagSpec, GroupSpec } from './command.js'
import { commonFlags } from './help.js'
import { unknownCommand } from './unknown-command.js'
import { flagKey, longFlag, takesValue } from './usage.js'

/** Result of parsing a command line. */
export type Parsed =
  | { kind: 'run'; spec: CommandSpec; args: string[]; flags: Record<string, unknown> }
  | { kind: 'help'; path: string; flags: Record<string, unknown> }

const addFlags = (command: Command, flags: readonly FlagSpec[]): void => {
  for (const flag of flags) {
    if (flag.kind === 'list') {
      command.option(flag.flags, flag.about, (value, earlier: string[] = []) => [...earlier, value])
    } else if (!flag.flags.includes('--help')) {
      command.option(flag.flags, flag.about)
    }

    if (flag.alias) {
      command.option(takesValue(flag) ? `${flag.alias} <value>` : flag.alias)
      command.on(`option:${flag.alias.slice(2)}`, (value?: string) =>
        command.setOptionValueWithSource(flagKey(flag), value ?? true, 'cli'),
      )
    }
  }

  command.helpOption(false)
  command.option('-h, --help')
}

/**
 * Commander only splits the words. usage.ts validates the values, so that an invalid one has a code
 * and a remedy like all problems.
 */
const quiet = (command: Command): Command =>
  command
    .exitOverride()
    .configureOutput({ writeOut: () => {}, writeErr: () => {} })
    .helpCommand(false)
    .allowExcessArguments(true)

const build = (
  argv: readonly string[],
  commands: readonly CommandSpec[],
  groups: readonly GroupSpec[],
  done: (parsed: Parsed) => void,
): Command => {
  // Registering the flags of all commands takes a tenth of the time of `--help`, so only possible
  // commands get theirs.
  const isSaid = ({ path }: { path: string }): boolean => argv.includes(path.split(' ')[0] ?? path)
  const root = quiet(new Command('quorate')).enablePositionalOptions()
  addFlags(root, commonFlags)
  root.option('-V, --version')

  root.action(() => {
    const flags = writtenFlags(root)
    if (flags.version) {
      done({
        kind: 'run',
        spec: commands.find((command) => command.path === 'version') as CommandSpec,
        args: [],
        flags,
      })
    } else {
      done({ kind: 'help', path: '', flags })
    }
  })

  const parents = new Map<string, Command>()
  for (const group of groups.filter(isSaid)) {
    const parent = quiet(root.command(group.path)).enablePositionalOptions()
    addFlags(parent, commonFlags)
    parent.action(() => done({ kind: 'help', path: group.path, flags: writtenFlags(parent) }))
    parents.set(group.path, parent)
  }

  for (const spec of commands.filter(isSaid)) addCommand(spec, root, parents, done)
  return root
}

const addCommand = (
  spec: CommandSpec,
  root: Command,
  parents: ReadonlyMap<string, Command>,
  done: (parsed: Parsed) => void,
): void => {
  const words = spec.path.split(' ')
  const parent = words.length > 1 ? parents.get(words[0] ?? '') : root
  const command = quiet((parent ?? root).command(words.at(-1) ?? spec.path))
  addFlags(command, [...(spec.flags ?? []), ...commonFlags])
  if (spec.passThrough) command.passThroughOptions()
  if (spec.passUnknownFlags) command.allowUnknownOption()
  command.argument('[words...]').action((args: string[]) => {
    const flags = writtenFlags(command)
    done(flags.help ? { kind: 'help', path: spec.path, flags } : { kind: 'run', spec, args, flags })
  })
}

/**
 * Flags on the command line, at any position. Commander's own merge would prefer defaults of an
 * outer command.
 */
const writtenFlags = (command: Command): Record<string, unknown> => {
  const flags: Record<string, unknown> = command.parent ? writtenFlags(command.parent) : {}
  for (const [name, value] of Object.entries(command.opts())) {
    if (command.getOptionValueSource(name) === 'cli') flags[name] = value
  }
  return flags
}

const unknownFlag = (
  error: CommanderError,
  argv: readonly string[],
  commands: readonly CommandSpec[],
) => {
  const given = /'([^']+)'/.exec(error.message)?.[1] ?? ''
  const path = argv.filter((word) => !word.startsWith('-'))
  const spec = commands.find(
    (command) => command.path === path.slice(0, command.path.split(' ').length).join(' '),
  )
  const name = given.split(/[ ,=]/)[0] ?? given

  if (error.code === 'commander.optionMissingArgument') {
    const long = /--[a-z-]+/.exec(given)?.[0] ?? name
    return problemError('invalid-usage', {
      command: spec?.path ?? '',
      what: `${long} needs a value`,
      remedy: `quorate ${spec?.path ?? ''} --help`,
    })
  }

  const known = [...(spec?.flags ?? []), ...commonFlags].map(longFlag)
  const near = nearestWord(name, known)
  const remedy = near
    ? `did you mean ${near}?`
    : `quorate ${spec ? `${spec.path} ` : ''}--help lists its flags`

  return problemError('unknown-flag', {
    flag: name,
    command: spec ? `quorate ${spec.path}` : 'quorate',
    remedy,
  })
}

/**
 * Parses a command line into a command with raw values, or a request for help. Throws
 * unknown-command, unknown-flag, invalid-usage.
 */
export const parse = (
  given: readonly string[],
  commands: readonly CommandSpec[],
  groups: readonly GroupSpec[],
): Parsed => {
  const argv = given[0] === 'help' ? [...given.slice(1), '--help'] : given
  const unknown = unknownCommand(argv, commands, groups)
  if (unknown) throw unknown

  let parsed: Parsed | undefined
  const root = build(argv, commands, groups, (value) => {
    parsed = value
  })

  try {
    root.parse(argv as string[], { from: 'user' })
  } catch (error) {
    if (error instanceof CommanderError) throw unknownFlag(error, argv, commands)
    throw error
  }

  return parsed ?? { kind: 'help', path: '', flags: {} }
}

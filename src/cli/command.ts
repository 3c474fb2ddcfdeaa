import type { Context } from './context.js'

/**
 * Declares a flag. `flags` uses commander's syntax: '-o, --output <format>', '--no-color',
 * '--workers <count>'.
 */
export interface FlagSpec {
  flags: string
  about: string
  choices?: readonly string[]
  /** The choices are only suggestions, and the command checks the value. */
  open?: true
  default?: string | number
  /**
   * Type of the value. An invalid value throws invalid-usage. Default text. A flag with a `list`
   * can be repeated.
   */
  kind?: 'text' | 'count' | 'seconds' | 'list'
}

export interface ArgumentSpec {
  name: string
  about: string
  required?: boolean
  variadic?: boolean
  choices?: readonly string[]
  /** The choices are only suggestions, and the command checks the value. */
  open?: true
  /** Values that shell completion offers here. */
  completes?: 'file' | 'machine' | 'code' | 'command'
}

export interface Example {
  run: string
  /** The comment that is shown with the command line. */
  comment: string
}

/** The parsed command line. */
export interface CommandInput {
  /** Positional arguments in order. A variadic argument fills the end of the list. */
  args: string[]
  flags: Record<string, string | string[] | number | boolean | undefined>
}

/**
 * Declares a command. The parser, help, completion and docs/reference/commands.md are generated
 * from it. To keep startup fast, command files import large modules only inside `run`.
 */
export interface CommandSpec {
  /** The command's name after `quorate`: 'up', 'config validate'. */
  path: string
  /** Purpose in one line. Starts with a verb, no full stop. */
  summary: string
  /** A few sentences for users who are new to the topic. */
  about?: string
  arguments?: readonly ArgumentSpec[]
  flags?: readonly FlagSpec[]
  examples: readonly Example[]
  /** What the command changes on this computer and on the machines. */
  changes: string
  /**
   * Set if it changes nothing, so that Ctrl-C ends it at once. A `local` command has nothing to clean
   * up; a `remote` one first closes its connections and restores the terminal.
   */
  readOnly?: 'local' | 'remote'
  /** Exit statuses of this command, in addition to 2 for wrong usage. */
  exits: readonly (keyof typeof exitStatuses)[]
  /** Everything after the first positional argument is passed unchanged to another command. */
  passThrough?: boolean
  /** With `passThrough`: also passes on unknown flags before that argument. */
  passUnknownFlags?: boolean
  run(input: CommandInput, context: Context): Promise<number>
}

/** A group of subcommands, such as 'config'. */
export interface GroupSpec {
  path: string
  summary: string
}

export const exitStatuses = {
  0: 'done, or nothing to do',
  1: 'failed',
  2: 'wrong usage or an invalid cluster file, without any change',
  3: 'the plan has changes (plan --exit-code)',
  4: 'a check or drill failed, or doctor found an error',
  5: 'a machine or endpoint could not be reached in time',
  130: 'interrupted',
} as const

export const defineCommand = (spec: CommandSpec): CommandSpec => spec

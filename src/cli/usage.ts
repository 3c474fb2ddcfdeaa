// Validates the flags and arguments from parse.ts against the command's declaration.

import { findNearestWord } from '../base/nearest-word.js'
import { problemError } from '../model/problem.js'
import type { CommandInput, CommandSpec, FlagSpec } from './command.js'

/** '--output' from '-o, --output <format>'. */
export const longFlag = (flag: FlagSpec): string => /--[a-z-]+/.exec(flag.flags)?.[0] ?? flag.flags

/** '-o', or undefined. */
export const shortFlag = (flag: FlagSpec): string | undefined =>
  /^-[a-zA-Z](?=,|\s|$)/.exec(flag.flags)?.[0]

/** Name of a flag's value in a command: `exitCode` for '--exit-code'. */
export const flagKey = (flag: FlagSpec): string =>
  longFlag(flag)
    .replace(/^--(no-)?/, '')
    .replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase())

export const takesValue = (flag: FlagSpec): boolean => flag.flags.includes('<')

const usageError = (command: string, reason: string, hint: string) =>
  problemError('invalid-usage', { command, what: reason, remedy: hint })

const parseNumber = (flag: FlagSpec, text: string, command: string): number => {
  const value = Number(text)
  const isValid =
    flag.kind === 'count'
      ? Number.isInteger(value) && value >= 0
      : Number.isFinite(value) && value > 0
  if (text.trim() === '' || !isValid) {
    const expected = flag.kind === 'count' ? 'a whole number' : 'a number of seconds above 0'
    throw usageError(
      command,
      `${longFlag(flag)} takes ${expected}, not "${text}"`,
      `write ${longFlag(flag)} with ${expected}`,
    )
  }

  return value
}

const validateChoice = (
  name: string,
  value: string,
  choices: readonly string[],
  command: string,
): void => {
  if (choices.includes(value)) return

  const suggestion = findNearestWord(value, choices)
  const hint = suggestion
    ? `did you mean "${suggestion}"? All: ${choices.join(', ')}`
    : `use one of: ${choices.join(', ')}`

  throw usageError(command, `${name} cannot be "${value}"`, hint)
}

const parseFlags = (
  spec: CommandSpec,
  rawFlags: Record<string, unknown>,
): CommandInput['flags'] => {
  const flags: CommandInput['flags'] = {}

  for (const flag of spec.flags ?? []) {
    const value = rawFlags[flagKey(flag)] ?? flag.default
    if (value === undefined) continue

    // The choices of an `open` flag are only suggestions.
    if (flag.choices && !flag.open) {
      for (const item of [value].flat()) {
        validateChoice(longFlag(flag), String(item), flag.choices, spec.path)
      }
    }

    const isNumber = flag.kind === 'count' || flag.kind === 'seconds'
    flags[flagKey(flag)] = isNumber
      ? parseNumber(flag, String(value), spec.path)
      : (value as string | string[] | boolean)
  }

  return flags
}

const validateArguments = (spec: CommandSpec, args: readonly string[]): void => {
  const positionals = spec.arguments ?? []

  for (const [index, positional] of positionals.entries()) {
    const value = args[index]
    if (value === undefined) {
      if (positional.required) {
        throw usageError(
          spec.path,
          `${positional.name} is missing: ${positional.about}`,
          `quorate ${spec.path} --help`,
        )
      }

      continue
    }

    if (positional.choices && !positional.open) {
      validateChoice(positional.name, value, positional.choices, spec.path)
    }
  }

  const extraArgument = args[positionals.length]
  if (extraArgument !== undefined && !positionals.at(-1)?.variadic) {
    throw usageError(
      spec.path,
      `"${extraArgument}" is an unexpected argument`,
      `quorate ${spec.path} --help`,
    )
  }
}

/**
 * Validates a parsed command line: choices, numbers, missing and extra arguments. Fills in the
 * flags' defaults. Throws invalid-usage.
 */
export const validateCommandInput = (
  spec: CommandSpec,
  input: { args: string[]; flags: Record<string, unknown> },
): CommandInput => {
  const flags = parseFlags(spec, input.flags)
  validateArguments(spec, input.args)

  return { args: input.args, flags }
}

import { nearestWord } from '../base/nearest-word.js'
import { problemError } from '../model/problem.js'
import type { CommandSpec, FlagSpec, Given } from './command.js'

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

const refuse = (command: string, what: string, remedy: string) =>
  problemError('invalid-usage', { command, what, remedy })

const numberOf = (flag: FlagSpec, text: string, command: string): number => {
  const value = Number(text)
  const fits =
    flag.kind === 'count'
      ? Number.isInteger(value) && value >= 0
      : Number.isFinite(value) && value > 0
  if (text.trim() === '' || !fits) {
    const desired = flag.kind === 'count' ? 'a whole number' : 'a number of seconds above 0'
    throw refuse(
      command,
      `${longFlag(flag)} takes ${desired}, not "${text}"`,
      `write ${longFlag(flag)} with ${desired}`,
    )
  }

  return value
}

const oneOf = (what: string, value: string, choices: readonly string[], command: string): void => {
  if (choices.includes(value)) return

  const near = nearestWord(value, choices)
  const remedy = near
    ? `did you mean "${near}"? All: ${choices.join(', ')}`
    : `use one of: ${choices.join(', ')}`

  throw refuse(command, `${what} cannot be "${value}"`, remedy)
}

/**
 * Validates the parsed arguments: choices, numbers, missing and extra arguments. Throws
 * invalid-usage.
 */
export const checkGiven = (
  spec: CommandSpec,
  given: { args: string[]; flags: Record<string, unknown> },
): Given => {
  const flags: Given['flags'] = {}
  for (const flag of spec.flags ?? []) {
    const value = given.flags[flagKey(flag)] ?? flag.default
    if (value === undefined) continue

    if (flag.choices && !flag.open) {
      for (const item of [value].flat()) {
        oneOf(longFlag(flag), String(item), flag.choices, spec.path)
      }
    }

    const isNumber = flag.kind === 'count' || flag.kind === 'seconds'
    flags[flagKey(flag)] = isNumber
      ? numberOf(flag, String(value), spec.path)
      : (value as string | string[] | boolean)
  }

  const places = spec.arguments ?? []
  for (const [index, place] of places.entries()) {
    const value = given.args[index]
    if (value === undefined) {
      if (place.required) {
        throw refuse(
          spec.path,
          `${place.name} is missing: ${place.about}`,
          `quorate ${spec.path} --help`,
        )
      }

      continue
    }

    if (place.choices && !place.open) oneOf(place.name, value, place.choices, spec.path)
  }

  const surplus = given.args[places.length]
  if (surplus !== undefined && !places.at(-1)?.variadic) {
    throw refuse(spec.path, `"${surplus}" is an unexpected argument`, `quorate ${spec.path} --help`)
  }

  return { args: given.args, flags }
}

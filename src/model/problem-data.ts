// Derives the data that a problem needs from the {placeholders} in its message and its hint. Only
// types are imported, so the texts are still loaded only when a problem is shown.

import type { getCommandPlaceholders } from './hint-context.js'
import type { ProblemName } from './problem-codes.js'
import type * as areas from './problem-texts.js'

type CharactersOf<Text, Found = never> = Text extends `${infer First}${infer Rest}`
  ? CharactersOf<Rest, Found | First>
  : Found

type WordCharacter = CharactersOf<'abcdefghijklmnopqrstuvwxyz0123456789_'>

/** Braces around anything but a word, as in YAML or JSONPath, are not a placeholder. */
type LeadingPlaceholder<Text> = Text extends `${infer Key}}${string}`
  ? CharactersOf<Lowercase<Key>> extends WordCharacter
    ? Exclude<Key, ''>
    : never
  : never

/** The keys that `fillPlaceholders` replaces in a text. */
export type PlaceholdersOf<Text, Found = never> = Text extends `${string}{${infer Rest}`
  ? PlaceholdersOf<Rest, Found | LeadingPlaceholder<Rest>>
  : Found

/** Whether the compiler knows every character, unlike in `string` or `see ${string}`. */
export type IsLiteral<Text> = Text extends string
  ? Record<never, never> extends Record<Text, true>
    ? false
    : true
  : false

type TextsOf<Entry> = Entry extends { message: infer Message; remedy: infer Remedy }
  ? [Message, Remedy]
  : never

type EntriesOf<Area> = Area extends unknown
  ? { [Key in keyof Area]: { key: Key; texts: TextsOf<Area[Key]> } }[keyof Area]
  : never

type NameIn<Key> = Key extends `Q${number} ${infer Name}` ? Name : never

/** The message and the hint of each problem. */
type TextsByName = {
  [Entry in EntriesOf<(typeof areas)[keyof typeof areas]> as NameIn<Entry['key']>]: Entry['texts']
}

type NameWithUnknownText = {
  [Name in ProblemName]: false extends IsLiteral<TextsByName[Name][number]> ? Name : never
}[ProblemName]

type RequireNone<Names extends never> = Names

/**
 * Does not compile if a text has lost its literal type, which would hide its placeholders. The
 * error names the problem. Write its text as one literal, or as a template of constants.
 */
export type AllTextsAreLiterals = RequireNone<NameWithUnknownText>

type CommandPlaceholder = keyof ReturnType<typeof getCommandPlaceholders>

type PlaceholdersByName = {
  [Name in ProblemName]: Exclude<PlaceholdersOf<TextsByName[Name][number]>, CommandPlaceholder>
}

export type Placeholder<Name extends ProblemName> = PlaceholdersByName[Name]

type Value = string | number

/**
 * A value for each placeholder of a problem, except those `Given` in another way. Further keys
 * appear only in JSON output. A union of names needs the placeholders of all of them.
 */
export type ProblemData<Name extends ProblemName, Given extends string = never> = Record<
  Exclude<Placeholder<Name>, Given>,
  Value
> &
  Record<string, Value>

/** The problems that have no placeholders other than `Keys`. */
export type ProblemNameWith<Keys extends string = never> = {
  [Name in ProblemName]: Placeholder<Name> extends Keys ? Name : never
}[ProblemName]

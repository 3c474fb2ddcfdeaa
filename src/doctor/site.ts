import { describeError } from '../base/reason.js'
import type { Discovery } from '../model/survey.js'
import { findFiles } from './find-files.js'
import { BeyondLimit, limits, tooLarge } from './limits.js'
import type { Parsed, Reader, Siblings, Site, SourceFile } from './program.js'

export interface Unexamined {
  what: string
  reason: string
  /** A file that was read, but whose main settings could not be evaluated. */
  isPartial?: true
}

/** A site, and what its readers have done so far. */
export interface OpenSite extends Site {
  files: readonly SourceFile[]
  /** The programs that examined a file. */
  examined: ReadonlyMap<SourceFile, ReadonlySet<string>>
  /** Files that a reader recognised or used, whether or not it could examine them. */
  recognised: ReadonlySet<SourceFile>
  unexamined: readonly Unexamined[]
}

interface Attempt<Config> {
  file: SourceFile
  config: Config | undefined
  included: Set<SourceFile>
  used: Set<SourceFile>
  skipped: Unexamined[]
}

/** The path, with the host unless the path shows it. */
export const nameOf = ({ host, path }: Pick<SourceFile, 'host' | 'path'>): string =>
  host === undefined || `/${path}`.includes(`/${host}/`) ? path : `${host}:${path}`

const attempt = <Config>(
  reader: Reader<Config>,
  file: SourceFile,
  given: Pick<Siblings, 'files' | 'apiBackends'>,
): Attempt<Config> => {
  const { files } = given
  const included = new Set<SourceFile>()
  const skipped: Unexamined[] = []
  const used = new Set<SourceFile>()
  let includes = 0

  const siblings: Siblings = {
    ...given,
    find: (pattern, from) => {
      const found = findFiles(files, pattern, from)
      for (const one of found) used.add(one)
      return found
    },
    merge: (part) => void included.add(part),
    skip: (where, line, reason) =>
      void skipped.push({
        what: `${nameOf(where)}${line === undefined ? '' : `:${line}`}`,
        reason,
      }),
    include: (pattern, from, line) => {
      const found = findFiles(files, pattern, from)
      includes += Math.max(1, found.length)
      if (includes > limits.includes) {
        throw new BeyondLimit(`it includes more than ${limits.includes} files`)
      }

      if (found.length === 0) siblings.skip(from, line, `${pattern} is not among the given files`)
      for (const one of found) if (one !== file) included.add(one)
      return found
    },
  }

  try {
    return { file, config: reader.parse(file, siblings), included, used, skipped }
  } catch (error) {
    const reason =
      error instanceof BeyondLimit
        ? error.message
        : `quorate failed to read it as ${reader.name}: ${describeError(error)}`

    return {
      file,
      config: undefined,
      included: new Set(),
      used,
      skipped: [{ what: nameOf(file), reason }],
    }
  }
}

/**
 * Drops the files that are a part of another one. Of files that include each other, the last one
 * stays.
 */
const outermost = <Config>(attempts: readonly Attempt<Config>[]): Attempt<Config>[] => {
  const kept = new Set(attempts)
  const including = attempts.filter(({ included }) => included.size > 0)
  for (const attempt of attempts) {
    if (including.some((other) => kept.has(other) && other.included.has(attempt.file))) {
      kept.delete(attempt)
    }
  }

  return [...kept]
}

export const beyondLimits = ({ text }: SourceFile): string | undefined => {
  if (text.length > limits.fileBytes) return tooLarge
  if (
    text.length > limits.lineCharacters &&
    text.split('\n').some((line) => line.length > limits.lineCharacters)
  ) {
    return `it has a line of more than ${limits.lineCharacters} characters`
  }

  return undefined
}

const copyEnding =
  /(\.(sample|example|default|dist|bak|backup|old|orig|save|dpkg-\w+|ucf-\w+|rpm(new|save))[\d._-]*|~)$/

/**
 * Samples and backups beside their original, which the program does not read unless a pattern
 * includes them.
 */
const copiesAmong = (files: readonly SourceFile[]): SourceFile[] => {
  const paths = new Set(files.map(({ path }) => path))
  return files.filter(
    ({ path }) => copyEnding.test(path) && paths.has(path.replace(copyEnding, '')),
  )
}

/**
 * Gives access to the parsed files of a survey. A host with an empty name holds the files whose
 * host is unknown.
 */
export const openSite = (discovery: Discovery, apiBackends: readonly string[] = []): OpenSite => {
  const unexamined: Unexamined[] = [...discovery.unexamined]
  const hosts = discovery.hosts.map(({ name, files }) =>
    files
      .map((file): SourceFile => ({ ...file, host: name || undefined }))
      .filter((file) => {
        const reason = beyondLimits(file)
        if (reason) unexamined.push({ what: nameOf(file), reason })
        return !reason
      }),
  )

  const examined = new Map<SourceFile, Set<string>>()
  const copies = new Set(hosts.flatMap(copiesAmong))
  for (const copy of copies) {
    unexamined.push({
      what: nameOf(copy),
      reason: 'it is a sample or a backup of the file beside it',
    })
  }

  const recognised = new Set(copies)
  const cache = new Map<string, readonly Parsed<unknown>[]>()

  const parseAll = <Config>(reader: Reader<Config>): Parsed<Config>[] =>
    hosts
      .flatMap((files) =>
        outermost(
          files
            .filter((file) => !copies.has(file) && reader.recognises(file))
            .map((file) => attempt(reader, file, { files, apiBackends })),
        ),
      )
      .flatMap(({ file, config, included, used, skipped }) => {
        for (const one of skipped) unexamined.push(one)
        if (skipped.length > 0) recognised.add(file)
        if (config === undefined) return []

        for (const one of [file, ...included, ...used]) {
          recognised.add(one)
          examined.set(one, (examined.get(one) ?? new Set()).add(reader.name))
        }

        return [{ file, config }]
      })

  return {
    discovery,
    files: hosts.flat(),
    examined,
    recognised,
    unexamined,
    read: <Config>(reader: Reader<Config>) => {
      if (!cache.has(reader.name)) cache.set(reader.name, parseAll(reader))
      return cache.get(reader.name) as readonly Parsed<Config>[]
    },
  }
}

import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { describe, expect, it } from 'vitest'
import { parseCommandLine } from '../src/cli/parse.js'
import { commands, groups } from '../src/cli/table.js'
import { longFlag, shortFlag, takesValue, validateCommandInput } from '../src/cli/usage.js'
import { loadCluster } from '../src/config/load.js'
import { getTiming } from '../src/config/timing.js'
import { knownVersions } from '../src/config/versions.js'
import { codes, fillGenericCommands } from '../src/model/codes.js'
import { ProblemError } from '../src/model/problem.js'
import { machineFiles } from '../src/render/machine-files.js'
import { externalEtcd, stacked } from './render/support/clusters.js'

const root = resolve(import.meta.dirname, '..')
const isPage = (name: string): boolean => name.endsWith('.md')

const pages = [
  ...readdirSync(root).filter(isPage),
  ...readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter(isPage)
    .map((name) => join('docs', name)),
].sort()

const readPage = (page: string): string => readFileSync(join(root, page), 'utf8')

const fences = /^ *```(\w*)\n([\s\S]*?)^ *```/gm

/** The anchors of GitHub: lower case, without punctuation, with hyphens for spaces. */
const listAnchors = (page: string): string[] =>
  [
    ...readPage(page)
      .replace(fences, '')
      .matchAll(/^#+ (.+)$/gm),
  ].map(([, title = '']) =>
    title
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\- _]/gu, '')
      .replaceAll(' ', '-'),
  )

/** Links to files of this repository, relative to its root. */
const listLinks = (page: string): { file: string; anchor: string }[] =>
  [
    ...readPage(page)
      .replace(fences, '')
      .matchAll(/\]\((?!\w+:)([^)#\s]*)#?([^)\s]*)\)/g),
  ].map(([, path = '', anchor = '']) => ({
    file: path ? relative(root, resolve(root, dirname(page), path)) : page,
    anchor,
  }))

describe('links', () => {
  it.each(pages)('of %s lead to files and headings that exist', (page) => {
    const broken = listLinks(page).filter(
      ({ file, anchor }) =>
        !existsSync(join(root, file)) ||
        (anchor && isPage(file) && !listAnchors(file).includes(anchor)),
    )

    expect(broken).toEqual([])
  })

  it('lead to every page', () => {
    const linked = new Set(
      pages.flatMap((page) => listLinks(page).flatMap(({ file }) => (file === page ? [] : file))),
    )
    expect(pages.filter((page) => !linked.has(page) && page !== 'README.md')).toEqual([])
  })

  it('of the index lead to every page in docs/', () => {
    const index = 'docs/README.md'
    const listed = listLinks(index).map(({ file }) => file)
    const expected = pages.filter((page) => page.startsWith('docs/') && page !== index)

    expect(expected.filter((page) => !listed.includes(page))).toEqual([])
  })
})

it('the README has at most 900 words', () => {
  const words = readPage('README.md').trim().split(/\s+/)
  expect(words.length).toBeLessThanOrEqual(900)
})

it('the changelog of each release after the first begins with what its next apply restarts', () => {
  const sections = readPage('CHANGELOG.md').split(/^## /m).slice(1, -1)
  const releases = sections.filter((section) => !section.startsWith('Unreleased'))
  expect(releases.length).toBeGreaterThan(0)

  for (const release of releases) {
    const [heading, opening] = release.split('\n\n')
    expect(opening, heading).toMatch(/^\*\*The next `apply` restarts\*\* /)
  }
})

it('docs/reference/benchmarks.md shows the results in bench/results, in at most 150 lines', () => {
  const { stderr, status } = spawnSync(
    process.execPath,
    [join(root, 'scripts/benchmarks-page'), '--check'],
    { encoding: 'utf8' },
  )

  expect({ stderr, status }).toEqual({ stderr: '', status: 0 })
})

const handwrittenPages = pages.filter((page) => !readPage(page).includes('<!-- Made by'))
/** The changelog also names what no longer exists. */
const manual = handwrittenPages.filter((page) => page !== 'CHANGELOG.md')

const findMatches = (text: string, pattern: RegExp): string[] => [
  ...new Set([...text.matchAll(pattern)].map(([match, part]) => part ?? match)),
]

const readProse = (page: string): string => readPage(page).replace(fences, '')

describe('the manual', () => {
  it.each(manual)('describes the present in %s, without dates, goals and history', (page) => {
    const historyPattern =
      /\buntil now\b|\bgoal(?::| is| of)|\b20\d\d-\d\d-\d\d\b|\b\d+ [A-Z][a-z]+ 20\d\d\b|\bin a test\b/gi
    expect(findMatches(readProse(page), historyPattern)).toEqual([])
  })

  it.each(manual)('names only problem codes that exist in %s', (page) => {
    expect(findMatches(readPage(page), /\bQ\d{4}\b/g).filter((code) => !(code in codes))).toEqual(
      [],
    )
  })

  it.each(manual)('names only files of the repository that exist in %s', (page) => {
    const paths = findMatches(
      readProse(page),
      /`((?:src|guest|test|bench|bundle|examples|scripts)\/[\w./-]*)[` ]/g,
    )

    expect(paths.filter((path) => !path.includes('NAME') && !existsSync(join(root, path)))).toEqual(
      [],
    )
  })

  it('has the figures of the benchmarks in the README', () => {
    const quoted = findMatches(readPage('README.md'), /^\|.*\| ([\d.]+) m?s \|$/gm)
    const measured = findMatches(
      readPage('docs/reference/benchmarks.md'),
      /\| (\d+(?:\.\d+)?)/g,
    ).map(Number)
    const isMeasured = (figure: string) =>
      measured.some((value) => value.toFixed(figure.split('.')[1]?.length ?? 0) === figure)

    expect(quoted.length).toBeGreaterThan(0)
    expect(quoted.filter((figure) => !isMeasured(figure))).toEqual([])
  })

  it('has a cluster file in the README that loads without a warning', () => {
    const [, , text = ''] =
      [...readPage('README.md').matchAll(fences)].find(([, language]) => language === 'yaml') ?? []
    expect(loadCluster(text, 'shop.yaml')).toMatchObject({
      cluster: { name: 'shop' },
      problems: [],
    })
  })

  it('explains every unit that quorate adds to a machine', () => {
    const files = [stacked(), externalEtcd()].flatMap((cluster) =>
      cluster.machines.flatMap((machine) =>
        machineFiles(cluster, machine, getTiming(cluster), { lab: true, iface: 'host0' }),
      ),
    )

    const units = findMatches(
      files.map(({ path }) => path).join('\n'),
      /\/(quorate-[\w-]+)\.(?:service|timer|socket)$/gm,
    )
    const page = readPage('docs/explanation/why-this-shape.md')

    expect(units.length).toBeGreaterThan(5)
    expect(units.filter((unit) => !page.includes(`\`${unit}.`))).toEqual([])
  })

  it('explains every directory of the source and every dependency', () => {
    const directories = readdirSync(join(root, 'src'), { withFileTypes: true }).flatMap((entry) =>
      entry.isDirectory() ? entry.name : [],
    )
    const { dependencies, devDependencies } = JSON.parse(readPage('package.json'))
    const page = readPage('docs/explanation/architecture.md')

    expect(directories.filter((name) => !page.includes(`\n| \`${name}\` |`))).toEqual([])
    expect(
      Object.keys({ ...dependencies, ...devDependencies }).filter(
        (name) => !page.includes(`\`${name}\``),
      ),
    ).toEqual([])
  })
})

/** Splits a line as a shell does, up to a comment, a redirection or the next command. */
const splitArguments = (line: string): string[] =>
  [...line.replace(/ +(#|[<>|;)]|&&).*$/, '').matchAll(/"[^"]*"|'[^']*'|[^\s"']+/g)].map(([word]) =>
    word.replace(/^["']|["']$/g, ''),
  )

const findUsageErrors = (line: string): string[] => {
  try {
    const [, ...args] = splitArguments(line)
    const parsed = parseCommandLine(args, commands, groups)
    if (parsed.kind === 'run') {
      validateCommandInput(parsed.spec, parsed)
      const index =
        parsed.spec.arguments?.findIndex(({ about }) => about.startsWith('Cluster file;')) ?? -1
      if (/^[^.]+$/.test(parsed.args[index] ?? '')) return [`${line}: needs a file, not a name`]
    }

    return []
  } catch (error) {
    if (error instanceof ProblemError) return [`${line}: ${JSON.stringify(error.problem.data)}`]
    throw error
  }
}

/** In a hint, "quorate" can also be the name of the tool instead of the start of a command. */
const isProse = /^(command|on|that) /

/**
 * The commands in a sentence, for example `quorate machine add NAME=ADDRESS` in "run quorate
 * machine add NAME=ADDRESS first". An argument is written in upper case, or has a character that
 * words do not have.
 */
const extractCommands = (sentence: string): string[] =>
  [...sentence.matchAll(/\bquorate (?=(.*))/g)].flatMap(([, rest = '']) => {
    if (isProse.test(rest)) return []

    const spec = commands.findLast(({ path }) => new RegExp(`^${path}\\b`).test(rest))
    const words = spec?.path.split(' ') ?? []
    let expectsValue = false

    for (const word of rest.split(' ').slice(words.length)) {
      const bare = word.replace(/[.,;:)]+$/, '')
      if (!expectsValue && !/^-|[^a-z]/.test(bare)) break

      words.push(bare)
      if (bare !== word) break

      expectsValue =
        bare === '--' ||
        spec?.flags?.some(
          (flag) => takesValue(flag) && [longFlag(flag), shortFlag(flag)].includes(bare),
        ) === true
    }

    return [`quorate ${spec ? words.join(' ') : rest}`]
  })

/** Examples of what placeholders contain. Others are one word. */
const examples: Record<string, string> = {
  file: 'prod.yaml',
  apply: 'quorate apply prod.yaml',
  remove: 'quorate apply prod.yaml --remove-machines',
  command: 'status prod',
  next: 'restore BACKUP',
  to: knownVersions[0] ?? '',
  version: knownVersions[0] ?? '',
  flags: '--back',
}

const fillPlaceholders = (text: string): string =>
  text
    .replace(/\{(\w+)\}/g, (_, name: string) => examples[name] ?? 'NAME')
    .replaceAll('quorate COMMAND ', 'quorate status ')
    .replaceAll(' ... ', ' ')

describe('command lines', () => {
  it.each(pages)('in %s are valid', (page) => {
    const blocks = [...readPage(page).matchAll(fences)]
      .filter(([, language]) => language === 'sh')
      .map(([, , text = '']) => text)
    const lines = blocks
      .flatMap((text) => text.replaceAll('\\\n', ' ').split('\n'))
      .map((line) => line.trim())

    expect(lines.filter((line) => /^(\.\/)?quorate /.test(line)).flatMap(findUsageErrors)).toEqual(
      [],
    )
  })

  it.each(pages)('in sentences of %s are valid', (page) => {
    const spans = readPage(page)
      .replace(fences, '')
      .matchAll(/`((?:\.\/)?quorate [^`|]+)`/g)
    const errors = [...spans].flatMap(([, line = '']) =>
      findUsageErrors(line.replace('VERSION', examples.to ?? '')),
    )

    // A sentence about a command needs no arguments.
    expect(errors.filter((error) => !error.includes(' is missing'))).toEqual([])
  })

  it('in the examples of the help are valid', () => {
    const lines = commands.flatMap(({ examples }) => examples.map(({ run }) => run))
    expect(lines.filter((line) => line.startsWith('quorate ')).flatMap(findUsageErrors)).toEqual([])
  })

  it('in hints of problems are valid', () => {
    const lines = Object.values(codes).flatMap(({ remedy }) =>
      extractCommands(fillPlaceholders(remedy)),
    )
    expect(lines.length).toBeGreaterThan(100)
    expect(lines.flatMap(findUsageErrors)).toEqual([])
  })

  it('in explanations of problems contain no placeholders, which only messages replace', () => {
    const unfilledLines = Object.values(codes).flatMap(
      ({ explain }) => fillGenericCommands(explain).match(/.*\{\w+\}.*/g) ?? [],
    )
    expect(unfilledLines).toEqual([])
  })

  it('in explanations of problems are valid', () => {
    const lines = Object.values(codes).flatMap(({ explain }) =>
      fillPlaceholders(explain)
        .split('\n')
        .filter((line) => /^ +quorate /.test(line)),
    )

    expect(lines.flatMap((line) => findUsageErrors(line.trim().replace(/ {2,}.*/, '')))).toEqual([])
  })
})

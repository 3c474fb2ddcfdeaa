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
import { externalEtcd, stacked } from './render/clusters.js'

const root = resolve(import.meta.dirname, '..')
const isPage = (name: string): boolean => name.endsWith('.md')

const pages = [
  ...readdirSync(root).filter(isPage),
  ...readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter(isPage)
    .map((name) => join('docs', name)),
].sort()

const textOf = (page: string): string => readFileSync(join(root, page), 'utf8')

const fences = /^ *```(\w*)\n([\s\S]*?)^ *```/gm

/** The anchors of GitHub: lower case, without punctuation, with hyphens for spaces. */
const anchorsOf = (page: string): string[] =>
  [
    ...textOf(page)
      .replace(fences, '')
      .matchAll(/^#+ (.+)$/gm),
  ].map(([, title = '']) =>
    title
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\- _]/gu, '')
      .replaceAll(' ', '-'),
  )

/** Links to files of this repository, relative to its root. */
const linksOf = (page: string): { file: string; anchor: string }[] =>
  [
    ...textOf(page)
      .replace(fences, '')
      .matchAll(/\]\((?!\w+:)([^)#\s]*)#?([^)\s]*)\)/g),
  ].map(([, path = '', anchor = '']) => ({
    file: path ? relative(root, resolve(root, dirname(page), path)) : page,
    anchor,
  }))

describe('links', () => {
  it.each(pages)('of %s lead to files and headings that exist', (page) => {
    const broken = linksOf(page).filter(
      ({ file, anchor }) =>
        !existsSync(join(root, file)) ||
        (anchor && isPage(file) && !anchorsOf(file).includes(anchor)),
    )

    expect(broken).toEqual([])
  })

  it('lead to every page', () => {
    const linked = new Set(
      pages.flatMap((page) => linksOf(page).flatMap(({ file }) => (file === page ? [] : file))),
    )
    expect(pages.filter((page) => !linked.has(page) && page !== 'README.md')).toEqual([])
  })

  it('of the index lead to every page in docs/', () => {
    const index = 'docs/README.md'
    const listed = linksOf(index).map(({ file }) => file)
    const expected = pages.filter((page) => page.startsWith('docs/') && page !== index)

    expect(expected.filter((page) => !listed.includes(page))).toEqual([])
  })
})

it('the README has at most 900 words', () => {
  const words = textOf('README.md').trim().split(/\s+/)
  expect(words.length).toBeLessThanOrEqual(900)
})

it('the changelog of each release after the first begins with what its next apply restarts', () => {
  const sections = textOf('CHANGELOG.md').split(/^## /m).slice(1, -1)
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

const written = pages.filter((page) => !textOf(page).includes('<!-- Made by'))
/** The changelog also names what no longer exists. */
const manual = written.filter((page) => page !== 'CHANGELOG.md')

const matchesIn = (text: string, pattern: RegExp): string[] => [
  ...new Set([...text.matchAll(pattern)].map(([all, part]) => part ?? all)),
]

const proseOf = (page: string): string => textOf(page).replace(fences, '')

describe('the manual', () => {
  it.each(manual)('describes the present in %s, without dates, goals and history', (page) => {
    const diary =
      /\buntil now\b|\bgoal(?::| is| of)|\b20\d\d-\d\d-\d\d\b|\b\d+ [A-Z][a-z]+ 20\d\d\b|\bin a test\b/gi
    expect(matchesIn(proseOf(page), diary)).toEqual([])
  })

  it.each(manual)('names only problem codes that exist in %s', (page) => {
    expect(matchesIn(textOf(page), /\bQ\d{4}\b/g).filter((code) => !(code in codes))).toEqual([])
  })

  it.each(manual)('names only files of the repository that exist in %s', (page) => {
    const paths = matchesIn(
      proseOf(page),
      /`((?:src|guest|test|bench|bundle|examples|scripts)\/[\w./-]*)[` ]/g,
    )

    expect(paths.filter((path) => !path.includes('NAME') && !existsSync(join(root, path)))).toEqual(
      [],
    )
  })

  it('has the figures of the benchmarks in the README', () => {
    const quoted = matchesIn(textOf('README.md'), /^\|.*\| ([\d.]+) m?s \|$/gm)
    const measured = matchesIn(textOf('docs/reference/benchmarks.md'), /\| (\d+(?:\.\d+)?)/g).map(
      Number,
    )
    const isMeasured = (figure: string) =>
      measured.some((one) => one.toFixed(figure.split('.')[1]?.length ?? 0) === figure)

    expect(quoted.length).toBeGreaterThan(0)
    expect(quoted.filter((figure) => !isMeasured(figure))).toEqual([])
  })

  it('has a cluster file in the README that loads without a warning', () => {
    const [, , text = ''] =
      [...textOf('README.md').matchAll(fences)].find(([, language]) => language === 'yaml') ?? []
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

    const units = matchesIn(
      files.map(({ path }) => path).join('\n'),
      /\/(quorate-[\w-]+)\.(?:service|timer|socket)$/gm,
    )
    const page = textOf('docs/explanation/why-this-shape.md')

    expect(units.length).toBeGreaterThan(5)
    expect(units.filter((unit) => !page.includes(`\`${unit}.`))).toEqual([])
  })

  it('explains every directory of the source and every dependency', () => {
    const directories = readdirSync(join(root, 'src'), { withFileTypes: true }).flatMap((one) =>
      one.isDirectory() ? one.name : [],
    )
    const { dependencies, devDependencies } = JSON.parse(textOf('package.json'))
    const page = textOf('docs/explanation/architecture.md')

    expect(directories.filter((name) => !page.includes(`\n| \`${name}\` |`))).toEqual([])
    expect(
      Object.keys({ ...dependencies, ...devDependencies }).filter(
        (name) => !page.includes(`\`${name}\``),
      ),
    ).toEqual([])
  })
})

/** Splits a line as a shell does, up to a comment, a redirection or the next command. */
const wordsOf = (line: string): string[] =>
  [...line.replace(/ +(#|[<>|;)]|&&).*$/, '').matchAll(/"[^"]*"|'[^']*'|[^\s"']+/g)].map(([word]) =>
    word.replace(/^["']|["']$/g, ''),
  )

const wrong = (line: string): string[] => {
  try {
    const [, ...words] = wordsOf(line)
    const parsed = parseCommandLine(words, commands, groups)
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

/** In sentences of remedies, the name of quorate can also mean the program itself. */
const isProse = /^(command|on|that) /

/**
 * The commands in a sentence, for example `quorate machine add NAME=ADDRESS` in "run quorate
 * machine add NAME=ADDRESS first". An argument is written in upper case, or has a character that
 * words do not have.
 */
const commandsIn = (sentence: string): string[] =>
  [...sentence.matchAll(/\bquorate (?=(.*))/g)].flatMap(([, rest = '']) => {
    if (isProse.test(rest)) return []

    const spec = commands.findLast(({ path }) => new RegExp(`^${path}\\b`).test(rest))
    const words = spec?.path.split(' ') ?? []
    let takes = false

    for (const word of rest.split(' ').slice(words.length)) {
      const bare = word.replace(/[.,;:)]+$/, '')
      if (!takes && !/^-|[^a-z]/.test(bare)) break

      words.push(bare)
      if (bare !== word) break

      takes =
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

const filled = (text: string): string =>
  text
    .replace(/\{(\w+)\}/g, (_, name: string) => examples[name] ?? 'NAME')
    .replaceAll('quorate COMMAND ', 'quorate status ')
    .replaceAll(' ... ', ' ')

describe('command lines', () => {
  it.each(pages)('in %s are valid', (page) => {
    const blocks = [...textOf(page).matchAll(fences)]
      .filter(([, language]) => language === 'sh')
      .map(([, , text = '']) => text)
    const lines = blocks
      .flatMap((text) => text.replaceAll('\\\n', ' ').split('\n'))
      .map((line) => line.trim())

    expect(lines.filter((line) => /^(\.\/)?quorate /.test(line)).flatMap(wrong)).toEqual([])
  })

  it.each(pages)('in sentences of %s are valid', (page) => {
    const spans = textOf(page)
      .replace(fences, '')
      .matchAll(/`((?:\.\/)?quorate [^`|]+)`/g)
    const found = [...spans].flatMap(([, line = '']) =>
      wrong(line.replace('VERSION', examples.to ?? '')),
    )

    // A sentence about a command needs no arguments.
    expect(found.filter((one) => !one.includes(' is missing'))).toEqual([])
  })

  it('in the examples of the help are valid', () => {
    const lines = commands.flatMap(({ examples }) => examples.map(({ run }) => run))
    expect(lines.filter((line) => line.startsWith('quorate ')).flatMap(wrong)).toEqual([])
  })

  it('in remedies of problems are valid', () => {
    const found = Object.values(codes).flatMap(({ remedy }) => commandsIn(filled(remedy)))
    expect(found.length).toBeGreaterThan(100)
    expect(found.flatMap(wrong)).toEqual([])
  })

  it('in explanations of problems contain no placeholders, which only messages replace', () => {
    const open = Object.values(codes).flatMap(
      ({ explain }) => fillGenericCommands(explain).match(/.*\{\w+\}.*/g) ?? [],
    )
    expect(open).toEqual([])
  })

  it('in explanations of problems are valid', () => {
    const lines = Object.values(codes).flatMap(({ explain }) =>
      filled(explain)
        .split('\n')
        .filter((line) => /^ +quorate /.test(line)),
    )

    expect(lines.flatMap((line) => wrong(line.trim().replace(/ {2,}.*/, '')))).toEqual([])
  })
})

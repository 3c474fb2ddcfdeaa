import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { describe, expect, it } from 'vitest'

const src = resolve(import.meta.dirname, '../src')

/**
 * Ranks from outside to inside. A directory imports only directories of its own rank or further
 * down.
 */
const ranks: readonly (readonly string[])[] = [
  ['index', 'cli', 'dashboard'],
  ['operate'],
  ['adopt'],
  ['drill', 'advise'],
  ['faults'],
  ['report', 'probes', 'run', 'backup'],
  ['preflight', 'discover'],
  ['steps'],
  ['check', 'doctor', 'observe', 'plan', 'elect', 'monitoring'],
  ['etcd', 'drain'],
  ['render', 'pki', 'bundle', 'image', 'machine', 'lab', 'client'],
  ['config'],
  ['virtual-ip'],
  ['model', 'package', 'log-filter'],
  ['base'],
]

/** Directories that can be used alone. They import only model/ and base/ of quorate. */
const onlyModel = ['history']

interface Arrow {
  from: string
  to: string
  file: string
  line: number
}

/**
 * The parts of a feature have the names of the directories to whose rank they belong. The parts of
 * drill/ have ranks of their own.
 */
const directoryOf = (file: string): string => {
  const [first = ''] = relative(src, file)
    .replace(/^features\/[\w-]+\//, '')
    .replace(/^drill\/(?=(faults|history|probes|report)\/)/, '')
    .split(/[/.]/)

  return ['problems', 'settings'].includes(first) ? 'model' : first
}

const arrows = (): Arrow[] =>
  readdirSync(src, { recursive: true, encoding: 'utf8' })
    .filter((name) => /\.tsx?$/.test(name))
    .flatMap((name) => {
      const file = join(src, name)
      const text = readFileSync(file, 'utf8')
      return [...text.matchAll(/(?:from|import)\s*\(?\s*'(\.[^']*)'/g)].map((match) => ({
        from: directoryOf(file),
        to: directoryOf(resolve(dirname(file), match[1] ?? '')),
        file: name,
        line: text.slice(0, match.index).split('\n').length,
      }))
    })
    .filter(({ from, to }) => from !== to)

const rankOf = (directory: string): number => ranks.findIndex((rank) => rank.includes(directory))
const shown = ({ file, line, from, to }: Arrow) => `src/${file}:${line}: ${from} -> ${to}`

describe('imports', () => {
  const all = arrows()

  it('are found', () => expect(all.length).toBeGreaterThan(20))

  it('come from directories that are listed here', () => {
    const unknown = all
      .flatMap(({ from, to }) => [from, to])
      .filter((directory) => rankOf(directory) < 0 && !onlyModel.includes(directory))
    expect([...new Set(unknown)]).toEqual([])
  })

  it('point one way', () => {
    const back = all.filter(
      ({ from, to }) =>
        !onlyModel.includes(from) && !onlyModel.includes(to) && rankOf(to) < rankOf(from),
    )

    expect(back.map(shown)).toEqual([])
  })

  it('have no cycle between directories of one rank', () => {
    const next = new Map<string, Set<string>>()
    for (const { from, to } of all) next.set(from, (next.get(from) ?? new Set()).add(to))

    const circles: string[] = []

    const walk = (directory: string, path: readonly string[]): void => {
      if (path.includes(directory)) {
        circles.push([...path.slice(path.indexOf(directory)), directory].join(' -> '))
        return
      }

      for (const one of next.get(directory) ?? []) walk(one, [...path, directory])
    }

    for (const directory of next.keys()) walk(directory, [])
    expect([...new Set(circles)]).toEqual([])
  })

  it('of history/ are only model/ and base/', () => {
    expect(
      all
        .filter(({ from, to }) => onlyModel.includes(from) && !['model', 'base'].includes(to))
        .map(shown),
    ).toEqual([])
  })
})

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
  ['impact'],
  ['render', 'pki', 'bundle', 'image', 'machine', 'lab', 'client'],
  ['config'],
  ['virtual-ip'],
  ['model', 'package', 'log-filter'],
  ['base'],
]

/** Directories that can be used alone. They import only model/ and base/ of quorate. */
const onlyModel = ['history']

interface ImportEdge {
  from: string
  to: string
  file: string
  line: number
}

/**
 * The parts of a feature have the names of the directories to whose rank they belong. The parts of
 * drill/ have ranks of their own.
 */
const getDirectory = (file: string): string => {
  const [first = ''] = relative(src, file)
    .replace(/^features\/[\w-]+\//, '')
    .replace(/^drill\/(?=(faults|history|probes|report)\/)/, '')
    .split(/[/.]/)

  return ['problems', 'settings'].includes(first) ? 'model' : first
}

const listImportEdges = (): ImportEdge[] =>
  readdirSync(src, { recursive: true, encoding: 'utf8' })
    .filter((name) => /\.tsx?$/.test(name))
    .flatMap((name) => {
      const file = join(src, name)
      const text = readFileSync(file, 'utf8')
      return [...text.matchAll(/(?:from|import)\s*\(?\s*'(\.[^']*)'/g)].map((match) => ({
        from: getDirectory(file),
        to: getDirectory(resolve(dirname(file), match[1] ?? '')),
        file: name,
        line: text.slice(0, match.index).split('\n').length,
      }))
    })
    .filter(({ from, to }) => from !== to)

const getRank = (directory: string): number => ranks.findIndex((rank) => rank.includes(directory))
const formatEdge = ({ file, line, from, to }: ImportEdge) => `src/${file}:${line}: ${from} -> ${to}`

describe('imports', () => {
  const edges = listImportEdges()

  it('are found', () => expect(edges.length).toBeGreaterThan(20))

  it('come from directories that are listed here', () => {
    const unknown = edges
      .flatMap(({ from, to }) => [from, to])
      .filter((directory) => getRank(directory) < 0 && !onlyModel.includes(directory))
    expect([...new Set(unknown)]).toEqual([])
  })

  it('point one way', () => {
    const upwardEdges = edges.filter(
      ({ from, to }) =>
        !onlyModel.includes(from) && !onlyModel.includes(to) && getRank(to) < getRank(from),
    )

    expect(upwardEdges.map(formatEdge)).toEqual([])
  })

  it('have no cycle between directories of one rank', () => {
    const dependencies = new Map<string, Set<string>>()
    for (const { from, to } of edges) {
      dependencies.set(from, (dependencies.get(from) ?? new Set()).add(to))
    }

    const cycles: string[] = []

    const walk = (directory: string, path: readonly string[]): void => {
      if (path.includes(directory)) {
        cycles.push([...path.slice(path.indexOf(directory)), directory].join(' -> '))
        return
      }

      for (const dependency of dependencies.get(directory) ?? []) {
        walk(dependency, [...path, directory])
      }
    }

    for (const directory of dependencies.keys()) walk(directory, [])
    expect([...new Set(cycles)]).toEqual([])
  })

  it('of history/ are only model/ and base/', () => {
    expect(
      edges
        .filter(({ from, to }) => onlyModel.includes(from) && !['model', 'base'].includes(to))
        .map(formatEdge),
    ).toEqual([])
  })
})

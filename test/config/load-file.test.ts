import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { homedir, tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../src/config/init.js'
import { loadCluster, loadClusterFile } from '../../src/config/load.js'
import { getProblemTexts } from '../../src/model/codes.js'

const directory = mkdtempSync(join(tmpdir(), 'quorate-load-'))
afterAll(() => rmSync(directory, { recursive: true }))
const text = renderInitialClusterFile({
  name: 'demo',
  controlPlanes: 3,
  workers: 0,
  balancers: 0,
  zones: 3,
})

describe('loadClusterFile', () => {
  const getLoadError = async (file: string): Promise<string> => {
    const { cluster, problems } = await loadClusterFile(file)
    expect(cluster).toBeUndefined()
    expect(problems.map((problem) => problem.code)).toEqual(['Q1009'])
    return problems.map((problem) => getProblemTexts(problem).message).join()
  }

  it('reports a missing file', async () => {
    expect(await getLoadError(join(directory, 'no.yaml'))).toMatch(/there is no such file$/)
  })

  it('reports a directory', async () => {
    expect(await getLoadError(directory)).toMatch(/it is a directory$/)
  })

  it('reports where a file is not UTF-8', async () => {
    writeFileSync(join(directory, 'latin.yaml'), `# a\n# f\u00fcr\n${text}`, 'latin1')

    expect((await loadClusterFile(join(directory, 'latin.yaml'))).problems).toMatchObject([
      { data: { found: 'a byte that is not UTF-8' }, at: { line: 2, column: 4 } },
    ])
  })

  it.each(['utf8', 'utf16le'])('accepts a byte order mark and CR LF in %s', async (encoding) => {
    const content = `\uFEFF${text.replaceAll('\n', '\r\n')}`
    writeFileSync(join(directory, 'windows.yaml'), content, encoding)

    const { cluster, problems } = await loadClusterFile(join(directory, 'windows.yaml'))
    expect(problems).toEqual([])
    expect(cluster?.machines).toHaveLength(3)
  })

  it('resolves paths relative to the file, or to the home directory', async () => {
    mkdirSync(join(directory, 'sub'))
    const manifest = 'apiVersion: v1\nkind: Namespace\nmetadata: { name: cni }\n'
    writeFileSync(join(directory, 'sub', 'cni.yaml'), manifest)

    const file = join(directory, 'sub', 'a.yaml')
    writeFileSync(
      file,
      text
        .replace('plugin: routed', 'plugin: { manifest: ./cni.yaml }')
        .replace('  machines:\n', '  ssh: { identityFile: ~/.ssh/absent-key }\n  machines:\n'),
    )

    const { cluster, problems } = await loadClusterFile(file)
    expect(cluster?.network.plugin).toEqual({
      kind: 'manifest',
      path: join(directory, 'sub', 'cni.yaml'),
      text: manifest,
    })
    expect(cluster?.machines[0]?.ssh).toEqual({ identityFile: join(homedir(), '.ssh/absent-key') })
    expect(
      problems.map((problem) => `${problem.severity} ${problem.code} ${problem.at?.path}`),
    ).toEqual(['warning Q1802 spec.ssh.identityFile'])
  })
})

describe('loadCluster', () => {
  it('resolves anchors and aliases', () => {
    const { cluster, problems } = loadCluster(
      text.replace('zone: a', 'zone: &z a').replace('zone: b', 'zone: *z'),
      'x.yaml',
    )

    expect(problems.map((problem) => problem.code)).toEqual(['Q1502'])
    expect(cluster?.machines[1]?.zone).toBe('a')
  })

  it('rejects aliases that expand without limit', () => {
    const bomb = `a: &a [x, x, x, x, x, x, x, x, x]\n${'bcdefghi'.replace(/./g, (anchor) => {
      const previousAnchor = String.fromCharCode(anchor.charCodeAt(0) - 1)
      return `${anchor}: &${anchor} [${Array(9).fill(`*${previousAnchor}`).join(', ')}]\n`
    })}`

    expect(loadCluster(bomb, 'x.yaml').problems.map((problem) => problem.code)).toEqual(['Q1001'])
  })

  it('reports the problems of one stage together, in the order of the file', () => {
    const { problems } = loadCluster(
      text
        .replace('name: cp-3', 'name: cp-1')
        .replace('10.99.0.10', '10.99.0.21')
        .replace('name: demo', 'name: Demo'),
      'x.yaml',
    )

    expect(problems.map((problem) => problem.code)).toEqual(['Q1101', 'Q1201', 'Q1102'])

    const lines = problems.map((problem) => problem.at?.line ?? 0)
    expect(lines).toEqual([...lines].sort((a, b) => a - b))
  })

  it('never throws if any line is replaced', () => {
    const lines = text.split('\n')
    for (const junk of [
      '',
      ':',
      '  - ',
      '{',
      ']',
      '? a',
      '- - -',
      '<<: *x',
      '!!binary x',
      '"',
      'a: b: c',
      '\t',
    ]) {
      for (let i = 0; i < lines.length; i++) {
        const { cluster, problems } = loadCluster(
          [...lines.slice(0, i), junk, ...lines.slice(i + 1)].join('\n'),
          'x.yaml',
        )

        expect(
          cluster !== undefined || problems.some((problem) => problem.severity === 'error'),
        ).toBe(true)
      }
    }
  })
})

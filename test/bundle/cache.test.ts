import { execFileSync, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { openCache } from '../../src/bundle/cache.js'
import { readManifest } from '../../src/bundle/manifest.js'

let root: string
let compiledDir: string

/** The cache as JavaScript, for builds in other processes. */
beforeAll(async () => {
  compiledDir = await mkdtemp(join(tmpdir(), 'quorate-compiled-'))
  const options = [
    '--target',
    'es2022',
    '--module',
    'nodenext',
    '--skipLibCheck',
    '--types',
    'node',
    '--typeRoots',
    'node_modules/@types',
  ]

  execFileSync('node_modules/.bin/tsc', [
    '--ignoreConfig',
    ...options,
    '--outDir',
    compiledDir,
    '--rootDir',
    'src',
    'src/bundle/cache.ts',
  ])

  await writeFile(join(compiledDir, 'package.json'), '{"type":"module"}')
})

afterAll(() => rm(compiledDir, { recursive: true, force: true }))

const buildInChildProcess = (buildCode: string) => {
  const script = `
    import { openCache } from ${JSON.stringify(join(compiledDir, 'bundle/cache.js'))}
    import { writeFile } from 'node:fs/promises'
    const waiting = (who) => console.log('waiting for ' + who)
    await openCache(${JSON.stringify(root)}).produce('tool-1', async (dir) => { ${buildCode} }, { waiting })
    console.log('done')`

  const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  let output = ''
  child.stdout.on('data', (chunk: Buffer) => (output += chunk.toString()))

  const exited = new Promise<void>((done) => child.once('close', () => done()))

  const waitForOutput = async (text: string): Promise<void> => {
    await expect.poll(() => output).toContain(text)
  }

  return { child, exited, waitForOutput, getOutput: () => output }
}

const writeTool = (text: string) => async (dir: string) => {
  await writeFile(join(dir, 'tool'), text, { mode: 0o755 })
}

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'quorate-cache-'))
})

afterEach(() => rm(root, { recursive: true, force: true }))

describe('produce', () => {
  it('creates an artefact once, with a list of its files', async () => {
    const cache = openCache(root)
    let buildCount = 0

    const build = async (dir: string) => {
      buildCount++
      await mkdir(join(dir, 'sub'))
      await writeFile(join(dir, 'sub/tool'), 'x')
      await symlink('sub/tool', join(dir, 'link'))
    }

    const dir = await cache.produce('tool-1', build)
    expect(await cache.produce('tool-1', build)).toBe(dir)
    expect(cache.find('tool-1')).toBe(dir)
    expect(buildCount).toBe(1)
    expect(
      (await readManifest(dir)).map(({ path, kind, is }) => [path, kind, is.slice(0, 8)]),
    ).toEqual([
      ['link', 'l', 'sub/tool'],
      ['sub', 'd', ''],
      ['sub/tool', 'f', '2d711642'],
    ])
    expect((await stat(dir)).mode & 0o777).toBe(0o755)
    expect(await readdir(join(root, 'tmp'))).toEqual([])
  })

  it('removes a failed artefact and creates it again next time', async () => {
    const cache = openCache(root)
    const failing = cache.produce('tool-1', async (dir) => {
      await writeFile(join(dir, 'tool'), 'half')
      throw new Error('no more')
    })

    await expect(failing).rejects.toThrow('no more')
    expect(cache.find('tool-1')).toBeUndefined()
    expect(await readdir(join(root, 'tmp'))).toEqual([])
    expect(
      await readFile(join(await cache.produce('tool-1', writeTool('whole')), 'tool'), 'utf8'),
    ).toBe('whole')
  })

  it('ignores a directory without a manifest', async () => {
    await mkdir(join(root, 'objects/tool-1'), { recursive: true })
    await writeFile(join(root, 'objects/tool-1/tool'), 'old')

    const cache = openCache(root)
    expect(cache.find('tool-1')).toBeUndefined()
    expect(
      await readFile(join(await cache.produce('tool-1', writeTool('new')), 'tool'), 'utf8'),
    ).toBe('new')
  })

  it('ignores and removes the remains of a killed build', async () => {
    const killedBuild = buildInChildProcess(
      `await writeFile(dir + '/tool', 'half'); console.log('writing'); await new Promise((r) => setTimeout(r, 60000))`,
    )
    await killedBuild.waitForOutput('writing')
    killedBuild.child.kill('SIGKILL')
    await killedBuild.exited

    const cache = openCache(root)
    expect(cache.find('tool-1')).toBeUndefined()
    expect((await readdir(join(root, 'tmp'))).length).toBeGreaterThan(0)
    expect(
      await readFile(join(await cache.produce('tool-1', writeTool('whole')), 'tool'), 'utf8'),
    ).toBe('whole')
    expect(await readdir(join(root, 'tmp'))).toEqual([])
  })

  it('sweep removes the remains of a killed build, but not the files of a running one', async () => {
    const runningBuild = buildInChildProcess(
      `console.log('writing'); await writeFile(dir + '/tool', 'x'); await process.stdin.toArray()`,
    )
    await runningBuild.waitForOutput('writing')
    await mkdir(join(root, 'tmp/other-2.abcdef'))
    await openCache(root).removeLeftovers()

    const remainingNames = await readdir(join(root, 'tmp'))
    expect(remainingNames.some((name) => name.startsWith('other-2'))).toBe(false)
    expect(remainingNames.some((name) => name.startsWith('tool-1.'))).toBe(true)

    runningBuild.child.stdin.end()
    await runningBuild.exited
    expect(runningBuild.getOutput()).toContain('done')
    expect(existsSync(join(root, 'objects/tool-1/tool'))).toBe(true)
  })

  it('lets one of two processes build and returns the result to both', async () => {
    const first = buildInChildProcess(
      `console.log('writing'); await writeFile(dir + '/tool', 'first'); await process.stdin.toArray()`,
    )
    await first.waitForOutput('writing')

    const lockHolders: string[] = []
    const dir = await openCache(root).produce('tool-1', writeTool('second'), {
      waiting: (holder) => {
        lockHolders.push(holder)
        first.child.stdin.end()
      },
    })

    expect(await readFile(join(dir, 'tool'), 'utf8')).toBe('first')
    expect(lockHolders).toEqual([
      expect.stringMatching(
        new RegExp(`^quorate, process ${first.child.pid}, since \\d\\d:\\d\\d:\\d\\d UTC$`),
      ),
    ])

    await first.exited
  })

  it('builds the artefact itself if the process that it waits for is killed', async () => {
    const first = buildInChildProcess(
      `console.log('writing'); await new Promise((r) => setTimeout(r, 60000))`,
    )
    await first.waitForOutput('writing')

    const second = openCache(root).produce('tool-1', writeTool('second'), {
      waiting: () => first.child.kill('SIGKILL'),
    })
    expect(await readFile(join(await second, 'tool'), 'utf8')).toBe('second')

    await first.exited
  })

  it('stops waiting when it is aborted', async () => {
    const stop = new AbortController()
    const cache = openCache(root)
    let release = (): void => undefined
    let first: Promise<void> | undefined

    await new Promise<void>((markStarted) => {
      first = cache.scratch('tool-1', () => {
        markStarted()
        return new Promise<void>((done) => (release = done))
      })
    })

    const second = cache.produce('tool-1', writeTool('x'), {
      signal: stop.signal,
      waiting: () => stop.abort(new Error('enough')),
    })

    await expect(second).rejects.toThrow('enough')

    release()
    await first
  })
})

describe('adopt', () => {
  it('imports a finished directory, and does not change an existing one', async () => {
    const cache = openCache(root)
    const other = openCache(join(root, 'elsewhere'))
    const [firstDir, secondDir] = [
      await other.produce('tool-1', writeTool('a')),
      await other.produce('tool-2', writeTool('b')),
    ]

    expect(await readFile(join(await cache.adopt('tool-1', firstDir), 'tool'), 'utf8')).toBe('a')
    expect(await readFile(join(await cache.adopt('tool-1', secondDir), 'tool'), 'utf8')).toBe('a')
  })
})

import { type SpawnSyncReturns, spawn, spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import {
  clone,
  env,
  firstRun,
  newCloneForEachTest,
  preparedClone,
  renderMainSource,
} from './support/small-clone.js'

newCloneForEachTest()

const usePrepared = (): void => {
  rmSync(clone, { recursive: true })
  // Keeps the timestamps of directories, unlike cpSync.
  spawnSync('cp', ['-a', preparedClone, clone])
}

const run = (
  args: string[] = [],
  extraEnv: Record<string, string> = {},
  cwd = clone,
): SpawnSyncReturns<string> =>
  spawnSync(join(clone, 'quorate'), args, { encoding: 'utf8', cwd, env: { ...env(), ...extraEnv } })

const touch = (file: string, seconds: number) =>
  utimesSync(join(clone, file), Date.now() / 1000 + seconds, Date.now() / 1000 + seconds)

const readNpmCalls = (clonePath = clone) =>
  existsSync(join(clonePath, 'npm-calls')) ? readFileSync(join(clonePath, 'npm-calls'), 'utf8') : ''

describe('./quorate on a fresh clone', () => {
  it('installs, compiles, reports this on stderr, and passes on arguments and status', () => {
    expect(firstRun.stdout).toBe('one fail|a b|--c\n')
    expect(firstRun.status).toBe(4)
    expect(firstRun.stderr).toContain('installing Node packages')
    expect(firstRun.stderr).toContain('compiling')
    expect(readNpmCalls(preparedClone)).toMatch(/^ci --include=dev/)
    expect(
      readdirSync(join(preparedClone, '.quorate')).filter((name) => name.startsWith('dist')),
    ).toEqual([])
  })

  it('does nothing the second time, from any directory and through a link', () => {
    usePrepared()
    const secondRun = run(['x'])
    expect([secondRun.stdout, secondRun.stderr]).toEqual(['one x\n', ''])

    symlinkSync(join(clone, 'quorate'), join(clone, 'bin/q'))
    const linkedRun = spawnSync(join(clone, 'bin/q'), ['y'], {
      encoding: 'utf8',
      cwd: '/',
      env: env(),
    })

    expect([linkedRun.stdout, linkedRun.stderr]).toEqual(['one y\n', ''])
  })

  it('compiles again after a changed or deleted file, and removes old output', () => {
    usePrepared()
    writeFileSync(join(clone, 'src/cli/extra.ts'), 'export const x = 1\n')
    writeFileSync(join(clone, 'src/cli/main.ts'), renderMainSource('two'))
    touch('src/cli/main.ts', 5)

    expect(run().stdout).toBe('two \n')
    expect(existsSync(join(clone, 'dist/cli/extra.js'))).toBe(true)

    touch('src/cli/main.ts', -5)
    rmSync(join(clone, 'src/cli/extra.ts'))
    touch('src/cli', 5)
    run()

    expect(existsSync(join(clone, 'dist/cli/extra.js'))).toBe(false)
  })

  it('installs again if the lock file is newer', () => {
    usePrepared()
    touch('package-lock.json', 5)
    run()

    expect(readNpmCalls().trim().split('\n')).toHaveLength(2)
  })

  it('keeps the previous build and fails if the sources do not compile', () => {
    usePrepared()
    writeFileSync(join(clone, 'src/cli/main.ts'), 'const x: number = "text"\n')
    touch('src/cli/main.ts', 5)

    const failedRun = run()
    expect(failedRun.status).toBe(1)
    expect(failedRun.stdout).toBe('')
    expect(failedRun.stderr).toContain('do not compile')
    expect(run([], { QUORATE_NO_BUILD: '1' }).stdout).toBe('one \n')
  })

  describe('without a usable Node', () => {
    /** `curl` copies an archive whose node starts the real one. */
    const serve = (digest?: string, node = process.execPath): void => {
      writeFileSync(join(clone, 'bin/node'), '#!/bin/sh\necho 18.20.4\n', { mode: 0o755 })
      writeFileSync(
        join(clone, 'bin/curl'),
        `#!/bin/sh\nwhile [ "$1" != -o ]; do shift; done\ncp ${clone}/node.tar.gz "$2"\n`,
        {
          mode: 0o755,
        },
      )

      mkdirSync(join(clone, 'made/node-v24/bin'), { recursive: true })
      writeFileSync(join(clone, 'made/node-v24/bin/node'), `#!/bin/sh\nexec ${node} "$@"\n`, {
        mode: 0o755,
      })

      spawnSync('tar', ['-C', join(clone, 'made'), '-czf', join(clone, 'node.tar.gz'), 'node-v24'])
      const actualDigest = createHash('sha256')
        .update(readFileSync(join(clone, 'node.tar.gz')))
        .digest('hex')
      const lines = ['x64', 'arm64'].map(
        (arch) =>
          `https://nodejs.org/dist/v24/node-v24-linux-${arch}.tar.gz sha256:${digest ?? actualDigest}\n`,
      )

      writeFileSync(join(clone, 'bundle/releases.sum'), lines.join(''))
    }

    it('downloads Node into the clone, once', () => {
      serve()
      const initialRun = run(['x'])
      expect([initialRun.status, initialRun.stdout], initialRun.stderr).toEqual([0, 'one x\n'])
      expect(initialRun.stderr).toContain('Node 18.20.4 is too old: 20.19 or newer is needed')

      const secondRun = run(['y'])
      expect([secondRun.stdout, secondRun.stderr]).toEqual(['one y\n', ''])
    })

    it.each(['x86_64', 'arm64'])('does not download Node for Linux on a Mac with %s', (cpu) => {
      serve()
      const uname = `#!/bin/sh\nif [ "$1" = -m ]; then echo ${cpu}; else echo Darwin; fi\n`
      writeFileSync(join(clone, 'bin/uname'), uname, { mode: 0o755 })
      const { stderr } = run()

      expect(stderr).not.toContain('downloading')
      expect(stderr).toContain('install Node 20.19 or newer by hand')
    })

    it('does not keep a download that cannot run', () => {
      serve(undefined, 'false')
      expect(run().stderr).toMatch(/does not run on this computer.*by hand/s)
    })

    it("prefers the computer's Node to an earlier download that cannot run", () => {
      mkdirSync(join(clone, '.quorate/node/bin'), { recursive: true })
      writeFileSync(join(clone, '.quorate/node/bin/node'), '#!/bin/sh\nexit 126\n', { mode: 0o755 })

      expect(run(['x']).stdout).toBe('one x\n')
    })

    it('does not use a file with another digest, and names the next step', () => {
      serve('0'.repeat(64))
      const result = run()

      expect([result.status, result.stdout]).toEqual([1, ''])
      expect(result.stderr).toContain('another digest')
      expect(result.stderr).toContain('install Node 20.19 or newer by hand')
      expect(
        readdirSync(join(clone, '.quorate')).filter((name) => name.startsWith('node')),
      ).toEqual([])
      expect(readNpmCalls()).toBe('')
    })
  })

  it('can be started several times at once: one process prepares, the others wait', async () => {
    const runs = Array.from({ length: 3 }, () => {
      const child = spawn(join(clone, 'quorate'), ['z'], {
        env: env(),
        stdio: ['ignore', 'pipe', 'pipe'],
      })
      let out = ''

      child.stdout.on('data', (data) => {
        out += data
      })
      return new Promise<{ out: string; status: number | null }>((resolve) =>
        child.on('close', (status) => resolve({ out, status })),
      )
    })

    expect(await Promise.all(runs)).toEqual([1, 2, 3].map(() => ({ out: 'one z\n', status: 0 })))
    expect(readNpmCalls().trim().split('\n')).toHaveLength(1)
  })
})

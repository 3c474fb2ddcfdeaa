import {
  chmodSync,
  chownSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import fc from 'fast-check'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { runProcess } from '../../src/machine/process.js'
import { packFiles, unpackScript } from '../../src/machine/write-files.js'

describe('encoded files', () => {
  let dir: string
  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'q-write-'))
  })
  afterEach(() => rmSync(dir, { recursive: true, force: true }))

  // Here, the script comes from the command line. On a machine, it comes before the files on
  // standard input.
  const unpack = async (stdin: Buffer): Promise<string[]> => {
    const { stdout } = await runProcess(['sh', '-c', unpackScript], { stdin })
    return stdout.split('\n').filter(Boolean)
  }

  /** The written files belong to root. */
  const asRoot = it.skipIf(process.getuid?.() !== 0)

  asRoot('arrive as they were sent, whatever is in them', async () => {
    const content = fc.oneof(fc.uint8Array({ maxLength: 300 }), fc.string({ unit: 'grapheme' }))
    const name = fc.string({
      unit: fc.constantFrom('a', ' ', "'", '"', '$', '*', '\\', 'ü', '-', '%'),
      minLength: 1,
      maxLength: 9,
    })

    const files = fc.uniqueArray(
      fc.record({ name, content, mode: fc.constantFrom(0o600, 0o644, 0o755, 0o400) }),
      {
        selector: (file) => file.name,
        maxLength: 6,
      },
    )

    await fc.assert(
      fc.asyncProperty(files, async (samples) => {
        const specs = samples.map((file) => ({
          path: `${dir}/x/${file.name}`,
          content: file.content,
          mode: file.mode,
        }))

        expect(await unpack(packFiles(specs))).toEqual(specs.map((spec) => spec.path))

        for (const spec of specs) {
          expect(readFileSync(spec.path).equals(Buffer.from(spec.content as string))).toBe(true)
          expect(statSync(spec.path).mode & 0o7777).toBe(spec.mode)
        }

        expect(await unpack(packFiles(specs))).toEqual([])

        rmSync(`${dir}/x`, { recursive: true, force: true })
      }),
      { numRuns: 25 },
    )
  })

  asRoot(
    'are written under a hidden name first, which the kubelet does not take for a manifest; what a killed run left there is replaced',
    async () => {
      writeFileSync(join(dir, '.etcd.yaml.quorate-new'), 'half')
      await unpack(packFiles([{ path: join(dir, 'etcd.yaml'), content: 'x' }]))
      expect(readdirSync(dir)).toEqual(['etcd.yaml'])
    },
  )

  asRoot(
    'get the mode and the owner they should have, and replace a link without following it',
    async () => {
      const [path, target] = [join(dir, 'deep', 'er', 'file'), join(dir, 'target')]
      const spec = { path, content: 'x', mode: 0o600 }
      await unpack(packFiles([spec]))
      chmodSync(path, 0o644)

      expect(await unpack(packFiles([spec]))).toEqual([path])

      chownSync(path, 1, 1)
      expect(await unpack(packFiles([spec]))).toEqual([path])

      writeFileSync(target, 'x', { mode: 0o600 })
      rmSync(path)
      symlinkSync(target, path)
      expect(await unpack(packFiles([spec, { path: target, content: 'y' }]))).toEqual([
        path,
        target,
      ])
      expect(lstatSync(path)).toMatchObject({ uid: 0, gid: 0, mode: 0o100600 })
      expect(readFileSync(path, 'utf8')).toBe('x')
    },
  )

  asRoot('report the path that cannot be written, and leave later files unchanged', async () => {
    const [first, later] = [join(dir, 'first'), join(dir, 'later')]
    mkdirSync(join(dir, 'folder', 'full'), { recursive: true })
    writeFileSync(later, 'old')

    const packed = packFiles(
      [first, join(dir, 'folder'), later].map((path) => ({ path, content: 'new' })),
    )
    const result = await runProcess(['sh', '-c', unpackScript], {
      stdin: packed,
      allowFailure: true,
    })

    expect(result).toMatchObject({
      exit: 1,
      stdout: '',
      stderr: `${join(dir, 'folder')}: Is a directory\n`,
    })
    expect(readFileSync(later, 'utf8')).toBe('old')
    expect(readdirSync(dir).sort()).toEqual(['first', 'folder', 'later'])
  })

  asRoot('leave everything as it was when the stream ends early, wherever that is', async () => {
    const path = join(dir, 'kept')
    writeFileSync(path, 'old')

    const packed = packFiles([
      { path, content: 'new' },
      { path: join(dir, 'more'), content: 'x'.repeat(40) },
    ])

    for (const length of [
      0,
      3,
      packed.length - 60,
      packed.length - 20,
      packed.length - 5,
      packed.length - 1,
    ]) {
      const result = await runProcess(['sh', '-c', unpackScript], {
        stdin: packed.subarray(0, length),
        allowFailure: true,
      })

      expect(result.exit, `${length} of ${packed.length} bytes`).not.toBe(0)
      expect(result.stdout).toBe('')
      expect(readFileSync(path, 'utf8')).toBe('old')
      expect(readdirSync(dir)).toEqual(['kept'])
    }
  })
})

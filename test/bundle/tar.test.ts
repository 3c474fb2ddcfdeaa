import { execFileSync } from 'node:child_process'
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { readTar } from '../../src/bundle/tar-read.js'
import { tarEnd, tarHeader, tarPadding } from '../../src/bundle/tar-write.js'

interface ArchiveEntry {
  path: string
  type: string
  mode: number
  body: string
}

const buildArchive = (files: readonly { path: string; mode: number; body: Uint8Array }[]): Buffer =>
  Buffer.concat([
    ...files.flatMap(({ path, mode, body }) => [
      tarHeader(path, body.length, mode, '0'),
      Buffer.from(body),
      tarPadding(body.length),
    ]),
    tarEnd(),
  ])

/** Splits the bytes into chunks of one size, like a network. */
async function* splitIntoChunks(bytes: Buffer, size: number): AsyncGenerator<Buffer> {
  for (let offset = 0; offset < bytes.length; offset += size) {
    yield bytes.subarray(offset, offset + size)
  }
}

const read = async (bytes: Buffer, size = bytes.length, skip = false): Promise<ArchiveEntry[]> => {
  const entries: ArchiveEntry[] = []
  for await (const { path, type, mode, body } of readTar(
    splitIntoChunks(bytes, Math.max(1, size)),
  )) {
    const parts: Buffer[] = []
    if (!skip) for await (const part of body) parts.push(part)
    entries.push({ path, type, mode, body: Buffer.concat(parts).toString('hex') })
  }

  return entries
}

const file = fc.record({
  path: fc
    .stringMatching(/^[a-z0-9._-]{1,20}(\/[a-zäß0-9._-]{1,20}){0,3}$/)
    .filter((path) => Buffer.byteLength(path) <= 100),
  mode: fc.constantFrom(0o644, 0o755, 0o600),
  body: fc.uint8Array({ maxLength: 2000 }),
})

describe('tar', () => {
  it('returns what was written, for every size of chunks', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.array(file, { maxLength: 6 }),
        fc.integer({ min: 1, max: 3000 }),
        async (files, size) => {
          const expected = files.map(({ path, mode, body }) => ({
            path,
            mode,
            type: 'file',
            body: Buffer.from(body).toString('hex'),
          }))

          expect(await read(buildArchive(files), size)).toEqual(expected)
        },
      ),
      { numRuns: 60 },
    )
  })

  it('skips content that is not read', async () => {
    const files = [1, 2, 3].map((n) => ({
      path: `f${n}`,
      mode: 0o644,
      body: Buffer.alloc(700 * n, n),
    }))

    expect((await read(buildArchive(files), 333, true)).map((entry) => entry.path)).toEqual([
      'f1',
      'f2',
      'f3',
    ])
  })

  it('rejects an incomplete archive', async () => {
    const whole = buildArchive([{ path: 'a', mode: 0o644, body: Buffer.alloc(1000, 1) }])
    await fc.assert(
      fc.asyncProperty(fc.integer({ min: 0, max: whole.length - 1025 }), async (cut) => {
        await expect(read(whole.subarray(0, cut))).rejects.toThrow('Unexpected end of data')
      }),
      { examples: [[0], [512], [1536]] },
    )
  })

  it('rejects other data', async () => {
    await expect(read(Buffer.alloc(4096, 'quorate'))).rejects.toThrow('Invalid tar header')
    const damaged = buildArchive([{ path: 'a', mode: 0o644, body: Buffer.alloc(10) }])
    damaged[3] = 65
    await expect(read(damaged)).rejects.toThrow('Invalid tar header')
  })

  it.each(['gnu', 'posix', 'ustar'])('reads what GNU tar writes as %s', async (format) => {
    const dir = await mkdtemp(join(tmpdir(), 'quorate-tar-'))
    try {
      const longPath = `${'deep/'.repeat(24)}${format === 'ustar' ? 'n'.repeat(60) : 'n'.repeat(180)}`
      await mkdir(join(dir, longPath, '..'), { recursive: true })
      await writeFile(join(dir, longPath), 'long')
      await writeFile(join(dir, 'tool'), 'x', { mode: 0o755 })
      await symlink('tool', join(dir, 'link'))

      const bytes = execFileSync('tar', [
        `--format=${format}`,
        '-cf',
        '-',
        '-C',
        dir,
        'link',
        longPath,
        'tool',
      ])

      expect(
        (await read(bytes, 1000)).map(({ path, type, body }) => [
          path,
          type,
          Buffer.from(body, 'hex').toString(),
        ]),
      ).toEqual([
        ['link', 'symlink', ''],
        [longPath, 'file', 'long'],
        ['tool', 'file', 'x'],
      ])
    } finally {
      await rm(dir, { recursive: true, force: true })
    }
  })
})

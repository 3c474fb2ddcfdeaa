import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { openBackupLocation } from '../../src/backup/location.js'

let dir = ''

const fakeCommand = (name: string, script: string): void =>
  writeFileSync(join(dir, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 })

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'quorate-place-'))
  vi.stubEnv('PATH', `${dir}:${process.env.PATH}`)
})

afterEach(() => {
  vi.unstubAllEnvs()
  rmSync(dir, { recursive: true })
})

/** Stores a backup on a host whose login shell prints text, and reads it again. */
const storeAndRead = async (): Promise<void> => {
  // A fake `ssh` that runs the command locally.
  fakeCommand(
    'ssh',
    'printf "Welcome to $(uname -n)\\n3 mails"; for line; do :; done; eval "$line"',
  )
  const directory = join(dir, "it's here")
  const location = openBackupLocation(`ops@backups:${directory}`)
  const content = Buffer.alloc(20_000_000, 'binary \0 \xff\n')

  const source = async function* () {
    yield content
  }

  await location.prepare()
  await location.write('prod.age', source())
  expect(readdirSync(directory)).toEqual(['prod.age'])
  expect(await location.list()).toEqual([{ name: 'prod.age', bytes: content.length }])

  const parts: Uint8Array[] = []
  for await (const part of location.read('prod.age')) parts.push(part)
  expect(Buffer.concat(parts).equals(content)).toBe(true)
}

it('stores backups on another host, in parts that a slow disk can flush before the deadline for progress', async () => {
  fakeCommand('dd', `echo "$*" > ${dir}/flags; exec /usr/bin/dd "$@"`)
  await storeAndRead()
  expect(readFileSync(join(dir, 'flags'), 'utf8')).toMatch(/prod.age.part bs=8M .*oflag=dsync/)
})

it('stores backups on a host whose dd cannot flush', async () => {
  fakeCommand('dd', 'echo "dd: unknown operand" >&2; exit 1')
  await storeAndRead()
})

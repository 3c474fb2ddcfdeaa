import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { uploadOverSsh } from '../../src/machine/upload.js'

it('an upload passes one line to the login shell, because csh accepts no other, and its complete content to the file', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-upload-'))
  const [from, to] = [join(dir, 'from'), join(dir, 'a directory', "it's")]
  const content = Buffer.alloc(300_000, 'binary \0 \xff\n')
  writeFileSync(from, content)

  // The login shell of a host, on this computer.
  const shell = ['sh', '-c', '[ "$(printf %s "$0" | wc -l)" -eq 0 ] || exit 9; eval "$0"'] as const
  const login = { name: 'm', address: '127.0.0.1', user: 'root', port: 22, isBehindProxy: false }
  await uploadOverSsh([...shell], login, from, to, { mode: 0o640 })
  expect(readFileSync(to).equals(content)).toBe(true)
  expect(statSync(to).mode & 0o777).toBe(0o640)

  rmSync(dir, { recursive: true })
})

it('an upload is flushed in parts, so that a slow disk shows progress before the deadline', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-upload-'))
  const [from, to, flags] = [join(dir, 'from'), join(dir, 'to'), join(dir, 'flags')]
  writeFileSync(from, Buffer.alloc(20_000_000))
  writeFileSync(join(dir, 'dd'), `#!/bin/sh\necho "$*" > ${flags}\nexec /usr/bin/dd "$@"\n`, {
    mode: 0o755,
  })

  const shell = ['sh', '-c', `PATH=${dir}:$PATH; eval "$0"`] as const
  await uploadOverSsh(
    [...shell],
    { name: 'm', address: '127.0.0.1', user: 'root', port: 22, isBehindProxy: false },
    from,
    to,
    {},
  )

  expect(readFileSync(flags, 'utf8')).toMatch(/bs=8M .*oflag=dsync/)
  expect(statSync(to).size).toBe(20_000_000)

  rmSync(dir, { recursive: true })
})

import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { guestScript } from '../../src/machine/guest-script.js'
import { runProcess } from '../../src/machine/process.js'
import { packageFile } from '../../src/package.js'

const flush = (...paths: string[]) =>
  runProcess(['sh', '-s', ...paths], {
    stdin: `${guestScript('machine/flush.sh')}\nflush "$@"`,
    allowFailure: true,
  })

it('flushes files and directories, and reports those that it cannot flush', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-flush-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))

  expect(await flush(directory, import.meta.filename)).toMatchObject({ exit: 0, stderr: '' })

  // The kernel rejects an fsync of /dev/null.
  for (const path of [join(directory, 'missing'), '/dev/null']) {
    const { exit, stderr } = await flush(directory, path)
    expect(exit).not.toBe(0)
    expect(stderr).toContain(`${path}: `)
  }
})

// Without -d or -f, the sync of uutils ignores its arguments.
it('no script flushes all file systems, which would hang on a stuck mount', () => {
  const flushesEverything = /^[^#\n]*(?<![\w>-])sync\b(?! -[df] ).*/gm
  const lines = readdirSync(packageFile('guest'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.sh'))
    .flatMap((path) => {
      const text = readFileSync(packageFile(`guest/${path}`), 'utf8')
      return (text.match(flushesEverything) ?? []).map((line) => `${path}: ${line}`)
    })

  expect(lines).toEqual([])
})

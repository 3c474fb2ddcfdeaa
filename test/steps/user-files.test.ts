import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest'
import { runProcess } from '../../src/machine/process.js'
import { renderKeepCopiesScript } from '../../src/steps/user-files.js'

let dir = ''

beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'quorate-copies-'))
})

afterAll(() => rmSync(dir, { recursive: true }))
const file = (): string => join(dir, 'config')
const copy = (): string => readFileSync(`${file()}.before-quorate`, 'utf8')
beforeEach(() => writeFileSync(file(), "the owner's settings"))

it('leaves no incomplete copy if the disk is full, so that the next run copies the file', async () => {
  const full = `cp() { head -c 3 "$2" > "$3"; echo 'No space left on device' >&2; return 1; }\n`
  await expect(
    runProcess(['sh', '-c', full + renderKeepCopiesScript([file()])]),
  ).rejects.toMatchObject({
    problem: { code: 'Q3012' },
  })
  expect(readdirSync(dir)).not.toContain('config.before-quorate')

  await runProcess(['sh', '-c', renderKeepCopiesScript([file()])])
  expect(copy()).toBe("the owner's settings")
})

it('never replaces a copy', async () => {
  writeFileSync(file(), 'written by quorate')
  await runProcess(['sh', '-c', renderKeepCopiesScript([file()])])
  expect(copy()).toBe("the owner's settings")
})

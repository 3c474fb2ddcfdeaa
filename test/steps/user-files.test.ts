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
const readCopy = (): string => readFileSync(`${file()}.before-quorate`, 'utf8')
beforeEach(() => writeFileSync(file(), "the user's settings"))

it('leaves no incomplete copy if the disk is full, so that the next run copies the file', async () => {
  const fullDiskStub = `cp() { head -c 3 "$2" > "$3"; echo 'No space left on device' >&2; return 1; }\n`
  await expect(
    runProcess(['sh', '-c', fullDiskStub + renderKeepCopiesScript([file()])]),
  ).rejects.toMatchObject({
    problem: { code: 'Q3012' },
  })
  expect(readdirSync(dir)).not.toContain('config.before-quorate')

  await runProcess(['sh', '-c', renderKeepCopiesScript([file()])])
  expect(readCopy()).toBe("the user's settings")
})

it('never replaces a copy', async () => {
  writeFileSync(file(), 'written by quorate')

  await runProcess(['sh', '-c', renderKeepCopiesScript([file()])])

  expect(readCopy()).toBe("the user's settings")
})

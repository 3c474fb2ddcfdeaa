import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { listBackups } from '../../../src/operate/commands/backup.js'

it('lists the backups beside a dangling link, a directory and an empty file', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-backups-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))

  const getName = (day: number): string => `shop-2027010${day}T144305Z-a8980be8.tar.gz.age`
  writeFileSync(join(directory, getName(1)), 'content')
  symlinkSync(getName(1), join(directory, getName(2)))
  symlinkSync('gone', join(directory, getName(3)))
  mkdirSync(join(directory, getName(4)))
  writeFileSync(join(directory, getName(5)), '')

  const warnings: string[] = []
  const backups = await listBackups(directory, ({ text }) => warnings.push(text))

  expect(backups.map(({ name }) => name)).toEqual([getName(2), getName(1)])
  expect(warnings).toEqual([expect.stringMatching(`^${getName(5)} .* is empty`)])
})

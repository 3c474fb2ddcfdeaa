import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll } from 'vitest'
import { cli } from '../cli/terminal.js'

/** Returns a function that writes files into a new folder. All are removed at the end of the test file. */
export const folders = () => {
  const root = mkdtempSync(join(tmpdir(), 'quorate-doctor-'))
  afterAll(() => rmSync(root, { recursive: true }))
  return (files: Record<string, string | Buffer>): string => {
    const folder = mkdtempSync(join(root, 'files-'))
    for (const [path, content] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, path)), { recursive: true })
      writeFileSync(join(folder, path), content)
    }
    return folder
  }
}

export const doctor = (cwd: string, ...words: string[]) => cli(['doctor', ...words], { host: { cwd } })
export const asJson = async (cwd: string, ...words: string[]) => JSON.parse((await doctor(cwd, ...words, '-o', 'json')).out)

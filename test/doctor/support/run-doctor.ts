import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll } from 'vitest'
import { cli } from '../../cli/support/terminal.js'

/**
 * Returns a function that writes files into a new directory. All are removed at the end of the test
 * file.
 */
export const useFileDirectories = () => {
  const root = mkdtempSync(join(tmpdir(), 'quorate-doctor-'))
  afterAll(() => rmSync(root, { recursive: true }))

  return (files: Record<string, string | Buffer>): string => {
    const directory = mkdtempSync(join(root, 'files-'))
    for (const [path, content] of Object.entries(files)) {
      mkdirSync(dirname(join(directory, path)), { recursive: true })
      writeFileSync(join(directory, path), content)
    }

    return directory
  }
}

export const doctor = (cwd: string, ...args: string[]) =>
  cli(['doctor', ...args], { host: { cwd } })

export const runDoctorAsJson = async (cwd: string, ...args: string[]) =>
  JSON.parse((await doctor(cwd, ...args, '-o', 'json')).out)

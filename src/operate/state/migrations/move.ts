import {
  closeSync,
  cpSync,
  existsSync,
  fsyncSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  renameSync,
  rmSync,
} from 'node:fs'
import { dirname, join, parse } from 'node:path'

/** The path itself, or the first free one of `NAME.1.EXT`, `NAME.2.EXT`, ... */
const findFreePath = (path: string): string => {
  const { dir, name, ext } = parse(path)
  let candidate = path
  for (let i = 1; existsSync(candidate); i++) candidate = join(dir, `${name}.${i}${ext}`)
  return candidate
}

/**
 * One atomic rename within a state directory. Replaces nothing: if the name is taken, the file gets
 * a number.
 */
export const moveWithoutReplacing = (from: string, to: string): void => {
  mkdirSync(dirname(to), { recursive: true, mode: 0o700 })
  renameSync(from, findFreePath(to))
}

const flush = (path: string): void => {
  const file = openSync(path, 'r')
  try {
    fsyncSync(file)
  } finally {
    closeSync(file)
  }
}

/**
 * Copies a directory into the state directory `root`, even from another disk. The copy appears at
 * `to` only when it is complete and flushed. Entries named in `except` are skipped.
 */
export const copyDirectoryAtomically = (
  root: string,
  from: string,
  to: string,
  except: readonly string[] = [],
): void => {
  mkdirSync(dirname(to), { recursive: true, mode: 0o700 })
  const stagingDir = mkdtempSync(join(root, '.copy-'))

  try {
    cpSync(from, stagingDir, {
      recursive: true,
      preserveTimestamps: true,
      filter: (path) => !except.some((name) => path === join(from, name)),
    })

    for (const path of ['', ...readdirSync(stagingDir, { recursive: true, encoding: 'utf8' })]) {
      flush(join(stagingDir, path))
    }

    if (!existsSync(to)) renameSync(stagingDir, to)
    flush(dirname(to))
  } finally {
    rmSync(stagingDir, { recursive: true, force: true })
  }
}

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
const freePath = (path: string): string => {
  const { dir, name, ext } = parse(path)
  let free = path
  for (let n = 1; existsSync(free); n++) free = join(dir, `${name}.${n}${ext}`)
  return free
}

/**
 * One atomic rename within a state directory. Replaces nothing: if the name is taken, the file gets
 * a number.
 */
export const move = (from: string, to: string): void => {
  mkdirSync(dirname(to), { recursive: true, mode: 0o700 })
  renameSync(from, freePath(to))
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
 * Copies a directory into the state directory `root`, also from another disk. The copy appears when
 * it is complete and on the disk. `except`: names in the directory to leave out.
 */
export const copy = (
  root: string,
  from: string,
  to: string,
  except: readonly string[] = [],
): void => {
  mkdirSync(dirname(to), { recursive: true, mode: 0o700 })
  const part = mkdtempSync(join(root, '.copy-'))
  try {
    cpSync(from, part, {
      recursive: true,
      preserveTimestamps: true,
      filter: (path) => !except.some((name) => path === join(from, name)),
    })

    for (const path of ['', ...readdirSync(part, { recursive: true, encoding: 'utf8' })]) {
      flush(join(part, path))
    }
    if (!existsSync(to)) renameSync(part, to)
    flush(dirname(to))
  } finally {
    rmSync(part, { recursive: true, force: true })
  }
}

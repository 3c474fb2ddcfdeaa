import { existsSync } from 'node:fs'
import { join } from 'node:path'

/** Whether a file with this name exists in a directory of $PATH. */
export const isInPath = (binary: string): boolean =>
  (process.env.PATH ?? '').split(':').some((directory) => existsSync(join(directory, binary)))

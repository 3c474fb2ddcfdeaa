import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fallBackTo } from '../base/trace.js'
import { leavesDirectory } from './leaves.js'
import { replaceFile } from './store.js'

const extension = '.pem'
/** Each operator has their own credentials, which are not shared. */
const isShared = (name: string): boolean =>
  name.endsWith(extension) && !name.startsWith('operator/')

/**
 * Exports certificates and keys of all machines by id, as one text. With them, another operator can
 * apply the same file without changing anything.
 */
export const exportLeaves = async (dir: string): Promise<string> => {
  const files = await readdir(leavesDirectory(dir), { recursive: true }).catch(fallBackTo([]))
  const names = files.filter(isShared).sort()

  const leaves = await Promise.all(
    names.map(async (name) => [
      name.slice(0, -extension.length),
      await readFile(join(leavesDirectory(dir), name), 'utf8'),
    ]),
  )

  return JSON.stringify(Object.fromEntries(leaves))
}

/** Throws SyntaxError if the text is not from `exportLeaves`. */
export const importLeaves = async (dir: string, text: string): Promise<void> => {
  for (const [id, pair] of Object.entries(JSON.parse(text) as Record<string, string>)) {
    if (!/^[a-z0-9.-]+(\/[a-z0-9.-]+)+$/.test(id) || id.includes('..')) {
      throw new SyntaxError(`"${id}" is not a certificate name`)
    }
    await replaceFile(join(leavesDirectory(dir), `${id}${extension}`), pair)
  }
}

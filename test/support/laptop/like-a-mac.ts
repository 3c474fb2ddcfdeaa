import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { otherArch } from '../../image/support/images.js'

/**
 * Variables with which Node reports macOS and the other architecture, and has the locks of macOS.
 * Its files are in `dir`.
 */
export const likeAMac = (dir: string) => {
  const [library, preload] = [join(dir, 'open-locks.so'), join(dir, 'mac.cjs')]
  execFileSync('gcc', [
    '-shared',
    '-fPIC',
    '-o',
    library,
    join(import.meta.dirname, 'open-locks.c'),
  ])

  const arch = otherArch === 'amd64' ? 'x64' : otherArch
  writeFileSync(
    preload,
    `Object.defineProperties(process, { platform: { value: 'darwin' }, arch: { value: '${arch}' } })`,
  )

  return { LD_PRELOAD: library, NODE_OPTIONS: `--require=${preload}` }
}

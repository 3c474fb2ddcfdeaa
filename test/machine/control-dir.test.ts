import { tmpdir } from 'node:os'
import { dirname } from 'node:path'
import { afterEach, expect, it, vi } from 'vitest'
import { getControlDir } from '../../src/machine/control-dir.js'

afterEach(() => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
})

it('the directory for sockets is not in that of another user, which su leaves in the environment, and its path is short', () => {
  const directory = (uid: number, dir: string): string => {
    vi.spyOn(process, 'getuid').mockReturnValue(uid)
    vi.stubEnv('XDG_RUNTIME_DIR', dir)
    return dirname(getControlDir('prod'))
  }

  const own = process.getuid?.() || 0
  expect(directory(own + 12_345, import.meta.dirname)).toBe(tmpdir())
  expect(directory(own + 12_345, '/run/user/none')).toBe(tmpdir())

  vi.stubEnv('TMPDIR', `/builds/${'long/'.repeat(12)}tmp`)
  expect(directory(own + 12_345, '/run/user/none')).toBe('/tmp')
})

import { tmpdir } from 'node:os'
import { dirname } from 'node:path'
import { afterEach, expect, it, vi } from 'vitest'
import { getControlDir } from '../../src/machine/control-dir.js'

afterEach(() => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
})

it('keeps the socket path short, and ignores the XDG_RUNTIME_DIR of another user after su', () => {
  const directory = (uid: number, dir: string): string => {
    vi.spyOn(process, 'getuid').mockReturnValue(uid)
    vi.stubEnv('XDG_RUNTIME_DIR', dir)
    return dirname(getControlDir('prod'))
  }

  const currentUid = process.getuid?.() || 0
  expect(directory(currentUid + 12_345, import.meta.dirname)).toBe(tmpdir())
  expect(directory(currentUid + 12_345, '/run/user/none')).toBe(tmpdir())

  vi.stubEnv('TMPDIR', `/builds/${'long/'.repeat(12)}tmp`)
  expect(directory(currentUid + 12_345, '/run/user/none')).toBe('/tmp')
})

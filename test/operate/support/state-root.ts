import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, vi } from 'vitest'
import type { Cluster } from '../../../src/model/cluster.js'
import type { ChangeRecord } from '../../../src/operate/state/change-record.js'

/** The state directory of the current test. */
export let root = ''

/** Gives each test of a file a new state directory. */
export const newStateForEachTest = (): void => {
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'quorate-state-'))
    vi.stubEnv('QUORATE_STATE', root)
  })
  afterEach(() => {
    vi.unstubAllEnvs()
    rmSync(root, { recursive: true, force: true })
  })
}

/** The record of a change of this cluster. */
export const buildChangeRecord = (
  cluster: Cluster,
  overrides: Partial<ChangeRecord> = {},
): ChangeRecord => ({
  v: 1,
  generation: 1,
  at: '2026-12-24T10:00:00Z',
  by: 'ann@desk',
  certificates: '',
  cluster,
  ...overrides,
})

import { execFileSync } from 'node:child_process'
import { describe, expect, it } from 'vitest'
import { ensureBundle } from '../../../src/bundle/ensure.js'
import { defaults } from '../../../src/config/defaults.js'

/**
 * Registers, for another minor version of etcd, all tests that read or edit its files or change its
 * members.
 */
export const withEtcd = async (minor: '3.5' | '3.7'): Promise<void> => {
  const { kubernetesVersion } = defaults
  const { binaries } = await ensureBundle({
    kubernetesVersion,
    optional: [`etcd-${minor}`],
    source: 'auto',
    emit: () => undefined,
  })

  process.env.QUORATE_ETCD_BINARY = binaries.etcd
  it('has this version', () =>
    expect(execFileSync(binaries.etcd, ['--version'], { encoding: 'utf8' })).toContain(
      `Version: ${minor}.`,
    ))
  describe('client', () => import('../../client/etcd.real.test.js'))
  describe('recovery', () => import('../../operate/commands/recover.real.test.js'))
  describe('space', () => import('../../etcd/reclaim.real.test.js'))
  describe('maintenance', () => import('../../etcd/maintenance.real.test.js'))

  describe('members', () => import('../../etcd/members.real.test.js'))
  describe('restore', () => import('../../backup/restore.real.test.js'))
}

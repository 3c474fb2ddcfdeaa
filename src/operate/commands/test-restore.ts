// `quorate backup verify --restore` tests a backup by restoring it to a temporary lab: a cluster of
// containers on this computer.

import { existsSync } from 'node:fs'
import { Readable } from 'node:stream'
import { compareContent } from '../../backup/compare-content.js'
import type { BackupKeys } from '../../backup/keys.js'
import {
  type Manifest,
  parseVerificationMarkerName,
  verificationMarkerName,
} from '../../backup/manifest.js'
import { isLinux } from '../../base/architecture.js'
import { describeError } from '../../base/describe-error.js'
import { labPaths } from '../../lab/paths.js'
import type { Cluster } from '../../model/cluster.js'
import { problemError } from '../../model/problem.js'
import { createTarget, type Target } from '../access/cluster-target.js'
import { withBackup } from '../backup/find-backups.js'
import type { ApplyOptions } from '../options.js'
import type { Provisioner } from '../provider/provider.js'
import { getBackupCluster } from '../state/saved-cluster.js'
import { getStateRoot } from '../state/state.js'
import { down } from './down.js'
import { openBackupWith, shrinkToQuota } from './open-backup.js'
import { toLocalSnapshot } from './open-snapshot.js'
import { restore } from './restore.js'

export interface RestoreTestResult {
  manifest: Manifest
  /** Number of checks that passed in the restored cluster. */
  checks: number
  /** Duration from the start of the restore until all checks have passed. */
  ms: number
  at: string
}

/**
 * Writes a marker file beside the backup. If that fails, for example because the directory is
 * read-only, the test still counts as passed.
 */
const recordSuccessfulTest = async (
  backup: string,
  at: string,
  emit: ApplyOptions['emit'],
): Promise<void> => {
  try {
    await withBackup(backup, emit, async ({ location, name }) => {
      const files = await location.list()
      const oldMarkers = files.filter(
        (file) => parseVerificationMarkerName(file.name)?.backup === name,
      )

      await location.write(
        verificationMarkerName(name, at),
        Readable.from([Buffer.from(`${at}\n`)]),
      )
      for (const marker of oldMarkers) await location.remove(marker.name)
    })
  } catch (error) {
    const text = `the successful test is not recorded beside the backup: ${describeError(error)}`
    emit({ type: 'note', level: 'warning', text })
  }
}

/**
 * The same cluster in a separate lab. It does not share anything with the real cluster, which can
 * also be a lab on this computer. It pulls nothing, so it needs no registry or proxy password,
 * and adds nothing to the backups of the real cluster.
 */
const toTestLab = ({
  registries: _registries,
  proxy: _proxy,
  keep,
  ...cluster
}: Cluster): Cluster => ({
  ...cluster,
  backup: false,
  // `keep` lists what an adopted cluster retains from kubeadm. The lab retains only the Corefile.
  ...(keep?.corefile ? { keep: { corefile: true } } : {}),
  // Truncated so that the name has at most 63 characters.
  name: `${cluster.name.slice(0, 57)}-proof`,
  machines: cluster.machines.map(({ ssh: _, keep: _keep, ...machine }) => machine),
})

/** Disables image pulls, so that the lab does not download and run the backup's applications. */
const withoutPulls = (target: Target): Target => {
  const { provisioner } = target.provider
  if (!provisioner) return target

  const offlineProvisioner: Provisioner = {
    ...provisioner,
    prepare: (emit) => provisioner.prepare(emit, { pulls: false }),
  }
  return { ...target, provider: { ...target.provider, provisioner: offlineProvisioner } }
}

/**
 * Restores a backup to temporary lab machines on this computer, runs all checks and deletes the
 * machines. Throws backup-not-proven if the restored data differs or a check fails, and the errors
 * of `restore`.
 */
export const testBackupRestore = async (
  backup: string,
  options: ApplyOptions & BackupKeys,
): Promise<RestoreTestResult> => {
  if (!isLinux()) throw problemError('linux-required', { what: 'a test restore in a lab' })

  const openedBackup = await openBackupWith(backup, options, {
    forBackup: async (contents) =>
      withoutPulls(createTarget(toTestLab(getBackupCluster(contents)), 'lab')),
    forSnapshot: () => Promise.reject(problemError('snapshot-is-no-backup', { name: backup })),
  })
  const { manifest, name, cluster: labName } = openedBackup

  try {
    await compareContent(manifest, toLocalSnapshot(openedBackup, openedBackup.target, options))

    const restorableBackup = await shrinkToQuota(openedBackup, options)
    const { checks, ms } = await restore(restorableBackup, labName, options, {
      isTestRestore: true,
    })

    const failedCheck = checks.find((check) => check.verdict !== 'True')
    if (failedCheck) {
      throw problemError('backup-not-proven', {
        name,
        reason: `${failedCheck.claim} (${failedCheck.evidence})`,
      })
    }

    const at = new Date().toISOString()
    await recordSuccessfulTest(openedBackup.from, at, options.emit)
    return { manifest, checks: checks.length, ms, at }
  } finally {
    await openedBackup.discard()
    if (existsSync(labPaths(getStateRoot(), labName).dir)) {
      await down(labName, { ...options, signal: new AbortController().signal })
    }
  }
}

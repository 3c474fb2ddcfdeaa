import { existsSync } from 'node:fs'
import { Readable } from 'node:stream'
import { compareContent } from '../../backup/compare-content.js'
import type { BackupKeys } from '../../backup/keys.js'
import { type Manifest, parseProofName, proofName } from '../../backup/manifest.js'
import { splitBackup } from '../../backup/place.js'
import { isLinux } from '../../base/processor.js'
import { describeError } from '../../base/reason.js'
import { labPaths } from '../../lab/paths.js'
import type { Cluster } from '../../model/cluster.js'
import { problemError } from '../../model/problem.js'
import { type Target, targetOf } from '../access/place.js'
import type { ApplyOptions } from '../options.js'
import type { Provisioner } from '../provider/provider.js'
import { clusterIn } from '../state/saved-cluster.js'
import { stateRoot } from '../state/state.js'
import { down } from './down.js'
import { openFor, withinQuota } from './open-backup.js'
import { localSnapshot } from './open-snapshot.js'
import { restore } from './restore.js'

export interface Proof {
  manifest: Manifest
  /** Number of checks that passed in the restored cluster. */
  checks: number
  /** Duration from the start of the restore until all checks have passed. */
  ms: number
  at: string
}

/**
 * Records the proof beside the backup. If that is not possible, for example because the directory
 * is read-only, the proof is still valid.
 */
const recordProof = async (
  backup: string,
  at: string,
  emit: ApplyOptions['emit'],
): Promise<void> => {
  const { place, name } = splitBackup(backup)
  try {
    const previous = (await place.list()).filter((one) => parseProofName(one.name)?.backup === name)
    await place.write(proofName(name, at), Readable.from([Buffer.from(`${at}\n`)]))
    for (const one of previous) await place.remove(one.name)
  } catch (error) {
    const text = `the successful test is not recorded beside the backup: ${describeError(error)}`
    emit({ type: 'note', level: 'warning', text })
  }
}

/**
 * The same cluster in a separate lab. It does not share anything with the real cluster, which can
 * also be a lab on this computer. It pulls nothing, so it needs no password of a registry or proxy.
 */
const asLab = ({ registries: _registries, proxy: _proxy, keep, ...cluster }: Cluster): Cluster => ({
  ...cluster,
  ...(keep?.corefile ? { keep: { corefile: true } } : {}),
  name: `${cluster.name.slice(0, 57)}-proof`,
  machines: cluster.machines.map(({ ssh: _, keep: _keep, ...machine }) => machine),
})

/** Otherwise this computer would download and run every application of the backup. */
const withoutPulls = (target: Target): Target => {
  const { provisioner } = target.provider
  if (!provisioner) return target

  const offline: Provisioner = {
    ...provisioner,
    prepare: (emit) => provisioner.prepare(emit, { pulls: false }),
  }
  return { ...target, provider: { ...target.provider, provisioner: offline } }
}

/**
 * Restores a backup to temporary lab machines on this computer, runs all checks and deletes the
 * machines. Throws backup-not-proven if the restored data differs or a check fails, and the errors
 * of `restore`.
 */
export const proveBackup = async (
  backup: string,
  options: ApplyOptions & BackupKeys,
): Promise<Proof> => {
  if (!isLinux()) throw problemError('linux-required', { what: 'a test restore in a lab' })

  const opened = await openFor(backup, options, {
    ofBackup: async (contents) => withoutPulls(targetOf(asLab(clusterIn(contents)), 'lab')),
    ofSnapshot: () => Promise.reject(problemError('snapshot-is-no-backup', { name: backup })),
  })
  const { manifest, name, cluster } = opened

  try {
    await compareContent(manifest, localSnapshot(opened, opened.target, options))
    const { checks, ms } = await restore(await withinQuota(opened, options), cluster, options, {
      isTrial: true,
    })
    const failed = checks.find((check) => check.verdict !== 'True')
    if (failed) {
      throw problemError('backup-not-proven', {
        name,
        reason: `${failed.claim} (${failed.evidence})`,
      })
    }

    const at = new Date().toISOString()
    await recordProof(backup, at, options.emit)
    return { manifest, checks: checks.length, ms, at }
  } finally {
    await opened.discard()
    if (existsSync(labPaths(stateRoot(), cluster).dir)) {
      await down(cluster, { ...options, signal: new AbortController().signal })
    }
  }
}

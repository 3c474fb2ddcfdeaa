// `quorate restore`: an `apply` with extra phases that replace the etcd data with that of a backup.
// open-backup.ts has already decrypted and verified the backup.

import { flagsDir, leafCertificatesName, snapshotName } from '../../backup/manifest.js'
import type { UnpackedBackup } from '../../backup/unpack.js'
import { warnOfAddonDifferences } from '../../features/addons/operate/differences.js'
import {
  importBackupEncryptionKeys,
  validateSavedEncryption,
} from '../../features/encryption/operate/restore.js'
import { validateBackupPlugin } from '../../features/pod-network/operate/refusals.js'
import { adoptCAs, replaceCAs } from '../../pki/cas.js'
import { endOutdatedRotation } from '../../pki/rotation.js'
import { importLeaves } from '../../pki/share-leaves.js'
import { postRestoreStages, restoreStages } from '../../plan/restore-phases.js'
import { listUserFlagFiles } from '../../render/backup.js'
import {
  buildAfterRestoreWork,
  buildRestoreWork,
  type OnRestoreStage,
} from '../../steps/restore.js'
import { withSession } from '../access/find-target.js'
import { checkRestoredApplications } from '../backup/restored-applications.js'
import { restoreSecretFiles } from '../backup/restored-files.js'
import { recordRestore } from '../backup/unfinished-restore.js'
import { findUnreachableOptionalHosts } from '../backup/unreachable-hosts.js'
import type { Command } from '../change/command.js'
import type { ChangeContext } from '../change/context.js'
import { runChange } from '../change/path.js'
import type { ApplyOptions } from '../options.js'
import { getApplyOutcome } from '../reconcile/apply.js'
import { planRounds } from '../reconcile/plan/plan-rounds.js'
import type { ApplyScope } from '../reconcile/plan/round.js'
import { checkRoundPreconditions } from '../reconcile/run/preconditions.js'
import type { ApplyResult } from '../reconcile/run/run-round.js'
import { runRounds } from '../reconcile/run/run-rounds.js'
import { runValidations } from '../reconcile/validation/validations.js'
import { writeApplied } from '../state/applied.js'
import { getBackupAppliedChange } from '../state/saved-cluster.js'
import type { StateDir } from '../state/state.js'
import {
  getBackupCaFiles,
  isSameOrSuccessorCa,
  type OpenBackup,
  readLocalCaFiles,
} from './open-backup.js'

/**
 * How far to bump the restored revision so that it exceeds every revision that clients have seen.
 * The time in microseconds is an upper bound even if no member responds, because no cluster writes
 * once per microsecond. Recovery uses the same numbers (guest/etcd/recover.sh).
 */
export const getRevisionBump = (
  { manifest: { etcd }, present: currentData }: Pick<OpenBackup, 'manifest' | 'present'>,
  nowMs = Date.now(),
): number => {
  const highestRevision = Math.max(nowMs * 1000, currentData?.revision ?? 0, etcd.revision)
  return highestRevision + 1_000_000_000 - etcd.revision
}

interface FlagFile {
  path: string
  content: string
  /** Whether to overwrite the file if the machine already has it. */
  replaces: boolean
}

/** The files in the backup that the user's own component flags refer to. */
const listFlagFiles = ({ target, contents }: OpenBackup): FlagFile[] => {
  const files: FlagFile[] = []

  for (const [flag, path] of Object.entries(listUserFlagFiles(target.cluster))) {
    const content = contents.texts[flagsDir + flag]
    if (content === undefined) continue

    // The restored data is encrypted with the keys from the time of the backup, so its encryption
    // configuration must replace the current one.
    files.push({ path, content, replaces: flag === 'encryption-provider-config' })
  }

  return files
}

/**
 * Restores a cluster from a backup, on empty machines or in place of the running cluster.
 * `typedName` is the cluster name that the user typed. Nothing is stopped before all machines have
 * the data. After an interruption, run it again; if all machines had already stopped, `apply` also
 * resumes it. The add-ons stay as in the backup. A test restore is deleted afterwards, so its
 * add-ons are not compared with the files, and its applications are not awaited.
 */
export const restore = async (
  backup: OpenBackup,
  typedName: string | undefined,
  options: ApplyOptions,
  { isTestRestore = false }: { isTestRestore?: boolean } = {},
): Promise<ApplyResult> => {
  const { target, manifest, contents } = backup
  const restoreId = new Date().toISOString().slice(0, 19).replace(/[-:]/g, '')
  let unreachableHosts: Promise<string[]> | undefined

  const buildScope = async (context: ChangeContext): Promise<ApplyScope & { absent: string[] }> => {
    const snapshot = {
      path: backup.snapshotPath,
      sha256: manifest.files[snapshotName]?.sha256 ?? '',
      id: restoreId,
      raise: getRevisionBump(backup),
      files: listFlagFiles(backup),
    }

    const recordStage: OnRestoreStage = (stage) => recordRestore(target, backup.from, stage)
    unreachableHosts ??= findUnreachableOptionalHosts(target)

    const skippedMachines = await unreachableHosts
    return {
      repair: [],
      edit: (pki) => importBackupEncryptionKeys(context, contents, pki),
      replacesData: true,
      addons: 'none',
      absent: skippedMachines,
      restore: {
        stages: [...restoreStages, ...postRestoreStages],
        work: {
          ...buildRestoreWork(snapshot, recordStage),
          ...buildAfterRestoreWork(recordStage, skippedMachines),
        },
      },
    }
  }

  const run: Command<ApplyResult, ApplyOptions>['run'] = async (context, plan) => {
    const scope = await buildScope(context)
    const startedMs = Date.now()
    const result = await runRounds(context, scope, plan)
    for (const name of scope.absent) {
      const text =
        'was left out, because it does not respond. When it runs again, reboot it and run quorate apply'
      options.emit({ type: 'note', level: 'warning', text, machine: name })
    }
    if (isTestRestore) return result

    const lostVolumes = await withSession(context.target, context.options, ({ ctx }) =>
      checkRestoredApplications(ctx, scope.absent, startedMs),
    )
    return { ...result, checks: [...result.checks, ...lostVolumes] }
  }

  const command: Command<ApplyResult, ApplyOptions> = {
    verb: 'restore',
    intent: { kind: 'restore', confirmation: { typed: typedName } },
    takeKeys: (state) => importBackupKeys(state, contents),
    validate: async (context) => [
      ...(await runValidations(['etcdVersion', 'newHosts', 'queues', 'addresses'], context)),
      ...validateBackupPlugin(getBackupAppliedChange(contents).cluster, target.cluster),
      ...(await validateSavedEncryption(context, contents)),
      ...(await restoreSecretFiles(context.target, contents.texts, options)),
    ],
    plan: async (context) => planRounds(context, await buildScope(context)),
    checkPreconditions: checkRoundPreconditions,
    run,
    warnOfUnapplied: isTestRestore ? undefined : warnOfAddonDifferences,
    getOutcome: getApplyOutcome,
  }

  try {
    // The operator has confirmed the loss of everything that is not in the backup.
    return await runChange(command, target, { ...options, acceptLoss: true })
  } finally {
    await backup.discard()
  }
}

/**
 * Imports the backup's keys if this computer has none for the cluster, or only keys from before a
 * CA rotation, as `adopt` does from a control plane. An older backup is restored with the current
 * CAs.
 */
const importBackupKeys = async (state: StateDir, contents: UnpackedBackup): Promise<void> => {
  const backupCAs = getBackupCaFiles(contents)
  const isAdopted = await adoptCAs(state.pki, backupCAs)
  if (!isAdopted) {
    const localCAs = (await readLocalCaFiles(state)) ?? {}
    if (isSameOrSuccessorCa(localCAs, backupCAs)) return

    await replaceCAs(state.pki, backupCAs)
    await endOutdatedRotation(state.pki)
  }

  await importLeaves(state.pki, contents.texts[leafCertificatesName] ?? '{}')
  await writeApplied(state, getBackupAppliedChange(contents))
}

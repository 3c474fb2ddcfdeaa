import { flagsDir, leavesName, snapshotName } from '../../backup/manifest.js'
import type { Unpacked } from '../../backup/unpack.js'
import { warnOfOtherAddons } from '../../features/addons/operate/differences.js'
import {
  takeSavedKeys,
  validateSavedEncryption,
} from '../../features/encryption/operate/restore.js'
import { adoptCAs, replaceCAs } from '../../pki/authorities.js'
import { endOutdatedRotation } from '../../pki/rotation.js'
import { importLeaves } from '../../pki/share-leaves.js'
import { followStages, restoreStages } from '../../plan/restore-phases.js'
import { ownersFlagFiles } from '../../render/backup.js'
import { followWork, type OnRestoreStage, restoreWork } from '../../steps/restore.js'
import { takeSecretFiles } from '../backup/restored-files.js'
import { recordRestore } from '../backup/unfinished-restore.js'
import { silentHosts } from '../backup/unreachable-hosts.js'
import type { Command } from '../change/command.js'
import type { Context } from '../change/context.js'
import { change } from '../change/path.js'
import type { ApplyOptions } from '../options.js'
import { outcomeOfApply } from '../reconcile/apply.js'
import { planRounds } from '../reconcile/plan/plan-rounds.js'
import type { Scope } from '../reconcile/plan/round.js'
import type { ApplyResult } from '../reconcile/run/run-round.js'
import { runRounds } from '../reconcile/run/run-rounds.js'
import { runValidations } from '../reconcile/validation/validations.js'
import { keepApplied } from '../state/applied.js'
import { appliedIn } from '../state/saved-cluster.js'
import type { StateDir } from '../state/state.js'

import { casHere, casIn, type OpenBackup, succeeds } from './open-backup.js'

/**
 * By how much the restored revision must increase to be higher than all revisions that clients have
 * seen, also if no member can tell them: no cluster writes once in every microsecond. Recoveries
 * use the same numbers (guest/etcd/recover.sh).
 */
export const raiseFor = (
  { manifest: { etcd }, present }: Pick<OpenBackup, 'manifest' | 'present'>,
  nowMs = Date.now(),
): number =>
  Math.max(nowMs * 1000, present?.revision ?? 0, etcd.revision) + 1_000_000_000 - etcd.revision

/**
 * Creates the cluster with the data of the backup, on empty machines or in place of the running
 * cluster. `confirmed` is the name that the user typed. Nothing stops before all machines have the
 * data. After an interruption, run it again. If all machines had stopped, `apply` continues too.
 * The add-ons stay as in the backup. `isTrial`: the cluster is deleted afterwards, so they are not
 * compared with the files.
 */
export const restore = async (
  backup: OpenBackup,
  confirmed: string | undefined,
  options: ApplyOptions,
  { isTrial = false }: { isTrial?: boolean } = {},
): Promise<ApplyResult> => {
  const { target, manifest, contents } = backup
  const id = new Date().toISOString().slice(0, 19).replace(/[-:]/g, '')
  let silent: Promise<string[]> | undefined

  const scopeIn = async (context: Context): Promise<Scope & { absent: string[] }> => {
    const files = Object.entries(ownersFlagFiles(target.cluster)).flatMap(([flag, path]) => {
      const content = contents.texts[flagsDir + flag]
      // The restored data is encrypted with the keys of that time.
      return content === undefined
        ? []
        : [{ path, content, replaces: flag === 'encryption-provider-config' }]
    })

    const data = {
      path: backup.snapshotPath,
      sha256: manifest.files[snapshotName]?.sha256 ?? '',
      id,
      raise: raiseFor(backup),
      files,
    }

    const reached: OnRestoreStage = (stage) => recordRestore(target, backup.from, stage)
    silent ??= silentHosts(target)

    const absent = await silent
    return {
      repair: [],
      edit: (pki) => takeSavedKeys(context, contents, pki),
      beginsAgain: true,
      addons: 'none',
      absent,
      restore: {
        stages: [...restoreStages, ...followStages],
        work: { ...restoreWork(data, reached), ...followWork(reached, absent) },
      },
    }
  }

  const run: Command<ApplyResult, ApplyOptions>['run'] = async (context, plan) => {
    const scope = await scopeIn(context)
    const result = await runRounds(context, scope, plan)
    for (const name of scope.absent) {
      const text =
        'was left out, because it does not respond. When it runs again, reboot it and run quorate apply'
      options.emit({ type: 'note', level: 'warning', text, machine: name })
    }

    return result
  }

  const command: Command<ApplyResult, ApplyOptions> = {
    verb: 'restore',
    intent: { kind: 'restore', confirmation: { typed: confirmed } },
    takeKeys: (state) => takeKeys(state, contents),
    validate: async (context) => [
      ...(await runValidations(['etcdVersion', 'newHosts', 'queues', 'addresses'], context)),
      ...(await validateSavedEncryption(context, contents)),
      ...(await takeSecretFiles(context.target, contents.texts)),
    ],
    plan: async (context) => planRounds(context, await scopeIn(context)),
    run,
    warnOfRest: isTrial ? undefined : warnOfOtherAddons,
    outcomeOf: outcomeOfApply,
  }

  try {
    // The operator has confirmed the loss of everything that is not in the backup.
    return await change(command, target, { ...options, acceptLoss: true })
  } finally {
    await backup.discard()
  }
}

/**
 * If this computer has no keys of the cluster, or those from before a replacement of its CAs,
 * imports those of the backup, as `adopt` does from a control plane. The data of an older backup is
 * restored with the current CAs.
 */
const takeKeys = async (state: StateDir, contents: Unpacked): Promise<void> => {
  const saved = casIn(contents)
  if (!(await adoptCAs(state.pki, saved))) {
    if (succeeds((await casHere(state)) ?? {}, saved)) return
    await replaceCAs(state.pki, saved)
    await endOutdatedRotation(state.pki)
  }

  await importLeaves(state.pki, contents.texts[leavesName] ?? '{}')
  await keepApplied(state, appliedIn(contents))
}

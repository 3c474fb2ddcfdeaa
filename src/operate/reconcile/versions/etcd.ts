// Validates a change of etcd's minor version, and saves a backup before it. `applied` is the last
// completed change and `intended` an unfinished one. A takeover is the adoption of a kubeadm
// cluster.

import { compareVersions, isNewerVersion } from '../../../base/version.js'
import {
  getEtcdMinor,
  minEtcdPatchForUpgrade,
  parseMinorNumber,
} from '../../../config/etcd-versions.js'
import { isTakeoverUnfinished } from '../../../features/takeover/operate/record.js'
import { type Problem, problem } from '../../../model/problem.js'
import { phase, type Stage } from '../../../plan/phases.js'
import type { StepWork } from '../../../steps/step.js'
import { saveVerifiedBackup } from '../../backup/verified-backup.js'
import type { Baseline } from '../../change/baseline.js'
import type { ChangeContext } from '../../change/context.js'
import { refuseFailedChecks } from '../../change/guards/effects.js'
import type { Preparation } from '../plan/round.js'

/** Until a takeover is complete, the members may run another version than the cluster file says. */
const mayChangeVersion = ({ cluster, files: recordedSpecs, takeover }: Baseline): boolean =>
  !cluster.etcd.external &&
  (isTakeoverUnfinished(takeover) ||
    recordedSpecs.some((spec) => getEtcdMinor(spec) !== getEtcdMinor(cluster)))

const startsUpgrade = ({ cluster, applied, intended }: Baseline): boolean => {
  const lastRecord = intended ?? applied
  if (!lastRecord) return false

  return (
    parseMinorNumber(getEtcdMinor(lastRecord.cluster)) < parseMinorNumber(getEtcdMinor(cluster))
  )
}

/**
 * Returns the versions of the members that respond. If none does, their data may have the version
 * of any recorded cluster file, so the newest is assumed.
 */
const queryMemberVersions = async ({ baseline, session }: ChangeContext): Promise<string[]> => {
  const { ctx } = await session()
  const responses = await Promise.allSettled(
    ctx.etcd.map(async ({ client }) => client.status({ deadlineMs: 3000 })),
  )
  const versions = responses
    .filter((response) => response.status === 'fulfilled')
    .map((response) => response.value.version)
  if (versions.length > 0) return versions

  const newestRecorded = baseline.files.map(getEtcdMinor).toSorted().at(-1)
  return [newestRecorded ?? getEtcdMinor(baseline.cluster)]
}

/**
 * Applies etcd's upgrade rules. The data format changes when the last member is upgraded, so
 * members can be rolled back only until then.
 */
export const findEtcdVersionRefusals = (versions: readonly string[], to: string): Problem[] => {
  const [oldest = to] = versions.toSorted(compareVersions)
  const fromMinor = parseMinorNumber(oldest)
  const minorDistance = parseMinorNumber(to) - fromMinor

  const refuse = (reason: string, minor: number): Problem[] => [
    problem('etcd-version-not-possible', { from: oldest, to, reason, version: `3.${minor}` }),
  ]

  if (minorDistance < 0) return refuse('it does not read the data of a newer version', fromMinor)
  if (minorDistance > 1) return refuse('it changes by one minor version at a time', fromMinor + 1)

  const minimumVersion = minEtcdPatchForUpgrade[fromMinor] ?? ''
  if (minorDistance === 1 && isNewerVersion(minimumVersion, oldest)) {
    return refuse(`all members must run ${minimumVersion} or later first`, fromMinor)
  }

  return []
}

/** Refuses a version change that etcd does not support, or an upgrade of an unhealthy cluster. */
export const validateEtcdVersion = async (context: ChangeContext): Promise<Problem[]> => {
  const { baseline } = context
  if (!mayChangeVersion(baseline)) return []

  const refusals = findEtcdVersionRefusals(
    await queryMemberVersions(context),
    getEtcdMinor(baseline.cluster),
  )

  // A restore replaces the data, and can read a backup from the previous version. So only a
  // downgrade is refused.
  if (baseline.intent.kind === 'restore') {
    return refusals.filter(({ data }) => isNewerVersion(String(data.version), String(data.to)))
  }

  if (!startsUpgrade(baseline) || baseline.takeover) return refusals
  return [...refusals, ...refuseFailedChecks(baseline, { exceptVersions: true })]
}

const etcdBackupStage: Stage = {
  id: 'etcd-backup',
  title: 'Backup',
  phases: [phase('backup/etcd', 'a backup is saved, and the new etcd starts with it', 'cluster')],
}

/** Saves and verifies a backup before an etcd upgrade. A takeover saves its own backup instead. */
export const backupBeforeEtcdVersion = ({ baseline }: ChangeContext): Preparation[] => {
  if (!startsUpgrade(baseline) || isTakeoverUnfinished(baseline.takeover)) return []

  const preparation: Preparation = (session, bundles) => {
    const save: StepWork = {
      observe: async () => ({
        state: 'todo',
        reason: 'before etcd changes the format of its data',
      }),
      run: async ({ cluster, emit }) => {
        const backupName = `before-etcd-${getEtcdMinor(cluster)}`
        const path = await saveVerifiedBackup(session, backupName, await bundles.getRunner())

        emit({
          type: 'note',
          level: 'info',
          text: `backup from before the new version, tested with it: ${path}`,
        })
      },
    }

    return { stages: [etcdBackupStage], work: { 'backup/etcd': save } }
  }

  return [preparation]
}

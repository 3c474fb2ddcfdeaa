import { etcdMinorOf, minorNumberOf, upgradesFrom } from '../../../config/etcd-versions.js'
import { isUnfinished } from '../../../features/takeover/operate/record.js'
import { type Problem, problem } from '../../../model/problem.js'
import { phase, type Stage } from '../../../plan/phases.js'
import { isNewer } from '../../../steps/newer-version.js'
import type { StepWork } from '../../../steps/step.js'
import { provenBackup } from '../../backup/verified-backup.js'
import type { Baseline } from '../../change/baseline.js'
import type { Context } from '../../change/context.js'
import { failedChecks } from '../../change/guards/effects.js'
import type { Preparation } from '../plan/round.js'

/**
 * The members of a cluster that is not taken over yet may have another version than its file says.
 */
const mayChange = ({ cluster, files, takeover }: Baseline): boolean =>
  !cluster.etcd.external &&
  (isUnfinished(takeover) || files.some((file) => etcdMinorOf(file) !== etcdMinorOf(cluster)))

const begins = ({ cluster, applied, intended }: Baseline): boolean => {
  const last = intended ?? applied
  return (
    last !== undefined &&
    minorNumberOf(etcdMinorOf(last.cluster)) < minorNumberOf(etcdMinorOf(cluster))
  )
}

/**
 * Those of the members that answer. If none does, their data may have any version that a file has
 * named.
 */
const versionsIn = async ({ baseline, session }: Context): Promise<string[]> => {
  const asked = (await session()).ctx.etcd.map(
    async ({ client }) => (await client.status({ deadlineMs: 3000 })).version,
  )
  const versions = (await Promise.allSettled(asked)).flatMap((response) =>
    response.status === 'fulfilled' ? [response.value] : [],
  )

  return versions.length > 0
    ? versions
    : [baseline.files.map(etcdMinorOf).toSorted().at(-1) ?? etcdMinorOf(baseline.cluster)]
}

/**
 * etcd's own rules. Its data gets the new format with the last member, so a member can go back only
 * until then.
 */
export const etcdVersionRefusals = (versions: readonly string[], to: string): Problem[] => {
  const [oldest = to] = versions.toSorted((a, b) => (isNewer(a, b) ? 1 : -1))
  const [from, steps] = [minorNumberOf(oldest), minorNumberOf(to) - minorNumberOf(oldest)]

  const refusal = (reason: string, minor: number): Problem[] => [
    problem('etcd-version-not-possible', { from: oldest, to, reason, version: `3.${minor}` }),
  ]

  if (steps < 0) return refusal('it does not read the data of a newer version', from)
  if (steps > 1) return refusal('it changes by one minor version at a time', from + 1)

  const needed = upgradesFrom[from] ?? ''
  return steps === 1 && isNewer(needed, oldest)
    ? refusal(`all members must run ${needed} or later first`, from)
    : []
}

export const validateEtcdVersion = async (context: Context): Promise<Problem[]> => {
  const { baseline } = context
  if (!mayChange(baseline)) return []

  const refusals = etcdVersionRefusals(await versionsIn(context), etcdMinorOf(baseline.cluster))
  // A restore replaces the data, and reads a backup of the version before.
  if (baseline.intent.kind === 'restore') {
    return refusals.filter(({ data }) => isNewer(String(data.version), String(data.to)))
  }

  return [
    ...refusals,
    ...(begins(baseline) && !baseline.takeover
      ? failedChecks(baseline, { exceptVersions: true })
      : []),
  ]
}

const etcdBackupStage: Stage = {
  id: 'etcd-backup',
  title: 'Backup',
  phases: [phase('backup/etcd', 'a backup is saved, and the new etcd starts with it', 'cluster')],
}

/** A takeover has a backup of its own. */
export const backupBeforeEtcdVersion = ({ baseline }: Context): Preparation[] => {
  if (!begins(baseline) || isUnfinished(baseline.takeover)) return []

  const preparation: Preparation = (session, bundles) => {
    const save: StepWork = {
      observe: async () => ({
        state: 'todo',
        reason: 'before etcd changes the format of its data',
      }),
      run: async ({ cluster, emit }) => {
        const path = await provenBackup(
          session,
          `before-etcd-${etcdMinorOf(cluster)}`,
          await bundles.workplace(),
        )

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

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { oldestKubeletMinor } from '../../../config/kubelet-versions.js'
import { kubeletSkew, parseVersion } from '../../../config/versions.js'
import { releasedMachines } from '../../../features/takeover/model.js'
import { type Problem, problem } from '../../../model/problem.js'
import { phase, type Stage } from '../../../plan/phases.js'
import { requireApi } from '../../../steps/ask-api.js'
import type { StepWork } from '../../../steps/step.js'
import { backupBeforeChange, backupPathBefore } from '../../backup/save-backup.js'
import { failuresOf } from '../../change/baseline.js'
import type { Context } from '../../change/context.js'
import { versionChangeIn } from '../../change/versions.js'
import type { StateDir } from '../../state/state.js'
import { isOlder } from '../../state/version-record.js'
import type { Preparation } from '../plan/round.js'
import { objectsOfRemovedApis, warnOfDeprecatedRequests } from './removed-apis.js'

/**
 * Path of the backup from before the change to a version, or of the snapshot that an earlier
 * release saved instead. Empty if there is none.
 */
export const backupBefore = (state: StateDir, version: string): string =>
  [
    backupPathBefore(state, `before-${version}`),
    join(state.dir, 'snapshots', `before-${version}.db`),
  ].find((path) => existsSync(path)) ?? ''

/**
 * The objects that a newer version in the file does not support. A return to an older version only
 * requires an API server, which is ready only while etcd has a quorum. Throws the reason if the
 * cluster cannot change to the version at all.
 */
export const validateVersionChange = async ({ baseline, session }: Context): Promise<Problem[]> => {
  const change = versionChangeIn(baseline)
  if (!change || change.continues) return []

  const { ctx, connections } = await session()
  if (isOlder(change.to, change.from)) {
    await requireApi(ctx)
    return []
  }

  const { minor } = parseVersion(change.to)
  const oldest = oldestKubeletMinor(baseline.applied?.cluster ?? baseline.cluster)
  if (minor - oldest > kubeletSkew) {
    return [problem('kubelets-too-old', { minor: oldest, from: change.from, to: change.to })]
  }
  // A guard refuses the upgrade of a cluster that is not healthy.
  if (
    minor === parseVersion(change.from).minor ||
    baseline.checks.length === 0 ||
    failuresOf(baseline).length > 0
  ) {
    return []
  }

  await warnOfDeprecatedRequests(connections?.apiServers.values() ?? [], minor, ctx.emit)
  return (await objectsOfRemovedApis(ctx, change.to)).map((error) => error.problem)
}

const backupStage: Stage = {
  id: 'backup',
  title: 'Backup',
  phases: [phase('backup/save', 'a backup is saved on this computer', 'cluster')],
}

/**
 * If the file contains another version than the cluster runs, or ends what an adopted node keeps,
 * unless that change continues.
 */
export const backupBeforeVersion = ({ baseline, session }: Context): Preparation[] => {
  const change = versionChangeIn(baseline)
  const { applied, intended, cluster } = baseline
  const beginsRelease =
    applied !== undefined && !intended && releasedMachines(applied.cluster, cluster).length > 0
  if (change ? change.continues : !beginsRelease) return []

  const save: StepWork = {
    observe: async () => ({ state: 'todo', reason: 'before the programs change' }),
    run: async () =>
      void (await backupBeforeChange(await session(), `before-${cluster.kubernetesVersion}`)),
  }

  return [() => ({ stages: [backupStage], work: { 'backup/save': save } })]
}

export const noteVersionChange = ({ baseline, options }: Context): void => {
  const change = versionChangeIn(baseline)
  if (change) {
    options.emit({
      type: 'note',
      level: 'info',
      text: `Kubernetes ${change.from} becomes ${change.to}`,
    })
  }
}

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { parseVersion } from '../../config/versions.js'
import { releasedMachines } from '../../features/takeover/model.js'
import type { Problem } from '../../model/problem.js'
import { requireApi } from '../../steps/ask-api.js'
import { failuresOf } from '../change/baseline.js'
import type { Context } from '../change/context.js'
import { versionChangeIn } from '../change/versions.js'
import type { StateDir } from '../state/state.js'
import { isOlder } from '../state/version-record.js'
import { objectsOfRemovedApis, warnOfDeprecatedRequests } from './removed-apis.js'
import { backupBeforeChange, backupPathBefore } from './save-backup.js'

/** Path of the backup from before the change to a version, or of the snapshot that an earlier release saved instead. Empty if there is none. */
export const backupBefore = (state: StateDir, version: string): string =>
  [backupPathBefore(state, `before-${version}`), join(state.dir, 'snapshots', `before-${version}.db`)].find((path) => existsSync(path)) ??
  ''

/**
 * The objects that a newer version in the file does not support. A return to an older version only requires an API server, which is ready
 * only while etcd has a quorum. Throws the reason if the cluster cannot change to the version at all.
 */
export const examineVersionChange = async ({ baseline, session }: Context): Promise<Problem[]> => {
  const change = versionChangeIn(baseline)
  if (!change || change.continues) return []
  const { ctx, connections } = await session()
  if (isOlder(change.to, change.from)) {
    await requireApi(ctx)
    return []
  }
  const { minor } = parseVersion(change.to)
  // A guard refuses the upgrade of a cluster that is not healthy.
  if (minor === parseVersion(change.from).minor || baseline.checks.length === 0 || failuresOf(baseline).length > 0) return []
  await warnOfDeprecatedRequests(connections?.apiServers.values() ?? [], minor, ctx.emit)
  return (await objectsOfRemovedApis(ctx, change.to)).map((error) => error.problem)
}

/** If the file contains another version than the cluster runs, or ends what an adopted node keeps, saves a backup on this computer, unless the change continues. */
export const beginVersionChange = async ({ baseline, session, options }: Context): Promise<void> => {
  const change = versionChangeIn(baseline)
  const { applied, intended, cluster } = baseline
  const beginsRelease = applied !== undefined && !intended && releasedMachines(applied.cluster, cluster).length > 0
  if (!change && beginsRelease) await backupBeforeChange(await session(), `before-${cluster.kubernetesVersion}`)
  if (!change) return
  options.emit({ type: 'note', level: 'info', text: `Kubernetes ${change.from} becomes ${change.to}` })
  if (change.continues) return
  await backupBeforeChange(await session(), `before-${change.to}`)
}

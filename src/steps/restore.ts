// The steps of `quorate restore`. `buildRestoreWork` uploads the etcd snapshot, stops the control
// plane and replaces its data. The usual steps then start the cluster, and `buildAfterRestoreWork`
// brings etcd and the nodes in line with the restored data.

import { stat } from 'node:fs/promises'
import { storeDeadlineMs } from '../etcd/whole-store.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import { controlPlanes, etcdMachines } from '../model/cluster.js'
import { problemError } from '../model/problem.js'
import { listApiAndEtcdMachines } from '../plan/restore-phases.js'
import { etcdDataDir, restoreStaging } from '../render/etcd.js'
import { reconcileAfterRestore } from './after-restore.js'
import type { StepContext } from './context.js'
import { memberStamp } from './etcd.js'
import { disarmRestoredAlarms } from './restore-alarms.js'
import { restorePodSubnets, savePodSubnets } from './restore-subnets.js'
import type { StepWork } from './step.js'

export interface RestoredData {
  /** Path of the etcd snapshot on this computer. */
  path: string
  sha256: string
  /** ID of this restore, used in directory names. */
  id: string
  /** The revision bump: a number that is added to the revision of the snapshot. */
  raise: number
  /**
   * The control plane files that API server flags refer to, such as an encryption configuration. An
   * existing file is overwritten only if `replaces` is set.
   */
  files: readonly { path: string; content: string; replaces: boolean }[]
}

/**
 * Records how far a restore has come, so that an interrupted one can resume:
 *
 * - `stop`: the first machine is about to stop its control plane.
 * - `begin`: every machine has the backup's data, so the cluster can start.
 * - `follow`: the restored API responds, but the nodes still act on the previous data.
 * - `done`: the nodes use the restored data.
 */
export type OnRestoreStage = (stage: 'stop' | 'begin' | 'follow' | 'done') => Promise<void>

/**
 * The steps that upload a snapshot and replace the etcd data with it, for `restoreStages` in
 * plan/restore-phases.ts.
 */
export const buildRestoreWork = (
  data: RestoredData,
  onStage: OnRestoreStage,
): Record<string, StepWork> => {
  const stoppedMachines = new Set<string>()
  let stopNotification: Promise<void> | undefined

  return {
    'restore/upload': {
      observe: async () => ({
        state: 'todo',
        reason: 'the data of the backup is not on this machine',
      }),
      run: (ctx, machine) => uploadSnapshot(ctx, machine, data.path),
    },
    'restore/stop': {
      observe: async () => ({
        state: 'todo',
        reason: 'the data of the backup replaces the current data',
      }),
      run: async (ctx, machine) => {
        // All machines stop at the same time, but the stage is recorded only once. Two records
        // could reach the hosts and this computer in different orders.
        stopNotification ??= onStage('stop')
        await stopNotification

        await stopAndReplaceData(ctx, machine, data)
        stoppedMachines.add(machine)
        if (stoppedMachines.size === listApiAndEtcdMachines(ctx.cluster).length) {
          await onStage('begin')
        }
      },
    },
  }
}

const uploadSnapshot = async (
  ctx: StepContext,
  machine: string,
  snapshotPath: string,
): Promise<void> => {
  const { fleet, emit, signal } = ctx
  const step = `restore/upload/${machine}`
  const { size: total } = await stat(snapshotPath)
  const onProgress = (done: number): void =>
    emit({ type: 'step.progress', step, machine, done, total, unit: 'bytes' })

  const target = fleet.machine(machine)
  await requireDiskSpace(target, snapshotPath)
  await savePodSubnets(ctx, machine)

  await target.upload(snapshotPath, `${restoreStaging}/incoming.db`, {
    mode: 0o600,
    onProgress,
    ...(signal ? { signal } : {}),
  })
}

const readSizeMiB = async (path: string): Promise<number> =>
  Math.ceil((await stat(path)).size / 1024 ** 2)

/** Throws machine-disk-too-small. Runs before anything stops, so a refusal causes no outage. */
const requireDiskSpace = async (machine: Machine, snapshotPath: string): Promise<void> => {
  const parameters = {
    staging: restoreStaging,
    data_dir: etcdDataDir,
    mib: await readSizeMiB(snapshotPath),
  }
  const { stdout } = await machine.sh(guestScript('etcd/room.sh', parameters), {
    timeoutMs: 30_000,
  })
  // The script prints these numbers only if there is too little space.
  const [freeMiB, needMiB] = stdout.trim().split(' ').map(Number)
  if (freeMiB !== undefined && needMiB !== undefined) {
    throw problemError(
      'machine-disk-too-small',
      { folder: etcdDataDir, freeMiB, needMiB },
      { machine: machine.name },
    )
  }
}

const stopAndReplaceData = async (
  ctx: StepContext,
  machine: string,
  { path, sha256, id, raise: revisionBump, files }: RestoredData,
): Promise<void> => {
  const parameters = {
    staging: restoreStaging,
    digest: sha256,
    id,
    raise: revisionBump,
    data_dir: etcdDataDir,
    aside: `before-restore-${id}`,
    stamp: memberStamp,
  }

  const shellFunctions = [
    guestScript('faults/functions.sh'),
    guestScript('steps/stop-control-plane.sh'),
  ]
  const target = ctx.fleet.machine(machine)
  const timeoutMs = 60_000 + storeDeadlineMs((await stat(path)).size)
  await target.sh([...shellFunctions, guestScript('etcd/restore.sh', parameters)].join('\n'), {
    timeoutMs,
  })

  if (controlPlanes(ctx.cluster).some((candidate) => candidate.name === machine)) {
    await writeFlagFiles(target, files, id)
  }
  ctx.invalidateCache(machine)
}

/** Writes the files that API server flags refer to. A replaced file is kept beside the new one. */
const writeFlagFiles = async (
  machine: Machine,
  files: RestoredData['files'],
  id: string,
): Promise<void> => {
  for (const { path, content, replaces } of files) {
    const liveContent = await machine.read(path)
    if (liveContent === content) continue

    const file = { path, content, mode: 0o600 }
    if (liveContent === undefined) {
      await machine.write([file])
    } else if (replaces) {
      const copy = { path: `${path}.before-restore-${id}`, content: liveContent, mode: 0o600 }
      await machine.write([copy, file])
    }
  }
}

/**
 * The steps that run once the restored cluster has started, for `postRestoreStages` in
 * plan/restore-phases.ts. They skip `skippedMachines`.
 */
export const buildAfterRestoreWork = (
  onStage: OnRestoreStage,
  skippedMachines: readonly string[] = [],
): Record<string, StepWork> => ({
  'restore/alarms': {
    observe: async () => ({ state: 'todo', reason: 'a backup contains the alarms of its time' }),
    run: (ctx) => disarmRestoredAlarms(ctx),
  },
  'restore/serve': {
    observe: async () => ({ state: 'todo', reason: 'the restored cluster was just started' }),
    run: async (ctx) => {
      await restorePodSubnets(ctx, skippedMachines)
      await onStage('follow')
    },
  },
  'restore/follow': {
    observe: async () => ({ state: 'todo', reason: 'nodes still use the previous data' }),
    run: async (ctx) => {
      await reconcileAfterRestore(ctx, skippedMachines)
      const removals = etcdMachines(ctx.cluster).map(({ name }) =>
        ctx.fleet.machine(name).exec(['rm', '-rf', restoreStaging]),
      )
      await Promise.all(removals)
      await onStage('done')
    },
  },
})

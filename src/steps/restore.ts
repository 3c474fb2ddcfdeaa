import { stat } from 'node:fs/promises'
import { storeDeadlineMs } from '../etcd/whole-store.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import { controlPlanes, etcdMachines } from '../model/cluster.js'
import { problemError } from '../model/problem.js'
import { serving } from '../plan/restore-phases.js'
import { etcdDataDir, restoreStaging } from '../render/etcd.js'
import type { StepContext } from './context.js'
import { memberStamp } from './etcd.js'
import { endRestoredAlarms } from './restore-alarms.js'
import { followRestore } from './restore-follow.js'
import { keepPodSubnets, notePodSubnets } from './restore-subnets.js'
import type { StepWork } from './step.js'

export interface RestoredData {
  /** Path of the etcd snapshot on this computer. */
  path: string
  sha256: string
  /** ID of this restore, for names of directories. */
  id: string
  /** Number that is added to the revision of the snapshot. */
  raise: number
  /** Files of the control planes that flags of the API server name. */
  files: readonly { path: string; content: string; replaces: boolean }[]
}

/**
 * Called before the first machine stops (`stop`), when every machine has the data of the backup
 * (`begin`), when the new cluster serves (`follow`), and when its nodes use its data.
 */
export type OnRestoreStage = (stage: 'stop' | 'begin' | 'follow' | 'done') => Promise<void>

/** The steps for `restoreStages` in plan/restore-phases.ts. */
export const restoreWork = (
  data: RestoredData,
  reached: OnRestoreStage,
): Record<string, StepWork> => {
  const stopped = new Set<string>()
  let begun: Promise<void> | undefined
  return {
    'restore/upload': {
      observe: async () => ({
        state: 'todo',
        reason: 'the data of the backup is not on this machine',
      }),
      run: async (ctx, machine) => {
        const { fleet, emit, signal } = ctx
        const step = `restore/upload/${machine}`
        const { size: total } = await stat(data.path)
        const onProgress = (done: number): void =>
          emit({ type: 'step.progress', step, machine, done, total, unit: 'bytes' })

        const target = fleet.machine(machine)
        await requireRoom(target, data.path)
        await notePodSubnets(ctx, machine)

        await target.upload(data.path, `${restoreStaging}/incoming.db`, {
          mode: 0o600,
          onProgress,
          ...(signal ? { signal } : {}),
        })
      },
    },
    'restore/stop': {
      observe: async () => ({
        state: 'todo',
        reason: 'the data of the backup replaces the current data',
      }),
      run: async (ctx, machine) => {
        // All machines stop at the same time. Two records could reach the hosts in another order
        // than this computer.
        begun ??= reached('stop')
        await begun
        await stop(ctx, machine, data)
        stopped.add(machine)
        if (stopped.size === serving(ctx.cluster).length) await reached('begin')
      },
    },
  }
}

const mib = async (path: string): Promise<number> => Math.ceil((await stat(path)).size / 1024 ** 2)

/** Throws machine-disk-too-small while the cluster still serves. */
const requireRoom = async (machine: Machine, snapshot: string): Promise<void> => {
  const parameters = { staging: restoreStaging, data_dir: etcdDataDir, mib: await mib(snapshot) }
  const { stdout } = await machine.sh(guestScript('etcd/room.sh', parameters), {
    timeoutMs: 30_000,
  })
  const [freeMiB, needMiB] = stdout.trim().split(' ').map(Number)
  if (freeMiB !== undefined && needMiB !== undefined) {
    throw problemError(
      'machine-disk-too-small',
      { folder: etcdDataDir, freeMiB, needMiB },
      { machine: machine.name },
    )
  }
}

const stop = async (
  ctx: StepContext,
  machine: string,
  { path, sha256, id, raise, files }: RestoredData,
): Promise<void> => {
  const parameters = {
    staging: restoreStaging,
    digest: sha256,
    id,
    raise,
    data_dir: etcdDataDir,
    aside: `before-restore-${id}`,
    stamp: memberStamp,
  }

  const functions = [guestScript('faults/functions.sh'), guestScript('steps/stop-control-plane.sh')]
  const target = ctx.fleet.machine(machine)
  const timeoutMs = 60_000 + storeDeadlineMs((await stat(path)).size)
  await target.sh([...functions, guestScript('etcd/restore.sh', parameters)].join('\n'), {
    timeoutMs,
  })
  if (controlPlanes(ctx.cluster).some((candidate) => candidate.name === machine)) {
    await writeFlagFiles(target, files, id)
  }
  ctx.forget(machine)
}

/** A replaced file is kept beside the new one. */
const writeFlagFiles = async (
  machine: Machine,
  files: RestoredData['files'],
  id: string,
): Promise<void> => {
  for (const { path, content, replaces } of files) {
    const present = await machine.read(path)
    if (present === content || (present !== undefined && !replaces)) continue

    const kept =
      present === undefined
        ? []
        : [{ path: `${path}.before-restore-${id}`, content: present, mode: 0o600 }]
    await machine.write([...kept, { path, content, mode: 0o600 }])
  }
}

/**
 * The steps for `followStages` in plan/restore-phases.ts, without the machines that are `absent`.
 */
export const followWork = (
  reached: OnRestoreStage,
  absent: readonly string[] = [],
): Record<string, StepWork> => ({
  'restore/alarms': {
    observe: async () => ({ state: 'todo', reason: 'a backup contains the alarms of its time' }),
    run: (ctx) => endRestoredAlarms(ctx),
  },
  'restore/serve': {
    observe: async () => ({ state: 'todo', reason: 'the restored cluster was just started' }),
    run: async (ctx) => {
      await keepPodSubnets(ctx, absent)
      await reached('follow')
    },
  },
  'restore/follow': {
    observe: async () => ({ state: 'todo', reason: 'nodes still use the previous data' }),
    run: async (ctx) => {
      await followRestore(ctx, absent)
      const staged = etcdMachines(ctx.cluster).map(({ name }) =>
        ctx.fleet.machine(name).exec(['rm', '-rf', restoreStaging]),
      )
      await Promise.all(staged)
      await reached('done')
    },
  },
})

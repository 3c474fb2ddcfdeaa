// Restarts or reloads ("notifies") systemd units after their files have changed, waits until they
// are healthy, and rolls the files back if they are not.

import { describeError } from '../base/describe-error.js'
import { prepareToStopMember } from '../etcd/stop.js'
import { guestScript } from '../machine/guest-script.js'
import type { CommandResult, Machine } from '../machine/machine.js'
import { ProblemError, problemError } from '../model/problem.js'
import { problemCodes } from '../model/problem-codes.js'
import { parseLogLine } from '../observe/components/log-line.js'
import { apiSocket } from '../render/api-socket.js'
import type { StepContext } from './context.js'
import {
  buildRollbackFile,
  type PreviousFile,
  readPreviousFiles,
  restorePreviousFiles,
} from './edits/previous-files.js'
import {
  buildPendingUnitsFile,
  clearPendingUnitsScript,
  notifyUnit,
  pendingUnitsPath,
  readPendingUnits,
  signalUnit,
} from './pending-units.js'
import { allBalancerUnits, type UnitAction } from './units.js'

/** Units with a long-running process. For the others, the result of systemctl is sufficient. */
const daemons = [
  ...allBalancerUnits,
  apiSocket,
  'kubelet.service',
  'containerd.service',
  'etcd.service',
]

/** Lists the unit's worker processes, waits until it is healthy, or prints its log. */
const queryUnit = (
  target: Machine,
  unit: string,
  command: 'workers' | 'await' | 'log',
  previousWorkerProcesses = '',
): Promise<CommandResult> =>
  target.sh(
    guestScript(
      'edits/unit-health.sh',
      { unit, verb: command, before: previousWorkerProcesses },
      'observe/fatal-lines.sh',
    ),
    {
      timeoutMs: 180_000,
      allowFailure: command !== 'await',
    },
  )

/** The last fatal log line of a unit, without secrets. */
export const readUnitLog = async (target: Machine, unit: string): Promise<string> => {
  const { stdout } = await queryUnit(target, unit, 'log')
  return parseLogLine(stdout.trim(), new Set([target.name])).text
}

/**
 * Runs `notify` and waits for the unit. Returns why it is unhealthy, or undefined if it is healthy.
 * Throws if the machine is unreachable.
 */
const notifyAndWait = async (
  target: Machine,
  unit: string,
  action: UnitAction,
  notify: () => Promise<unknown>,
): Promise<string | undefined> => {
  const replacesWorkers =
    action === 'reload' && (unit === 'haproxy.service' || unit === 'nginx.service')
  const previousWorkerProcesses = replacesWorkers
    ? (await queryUnit(target, unit, 'workers')).stdout.trim()
    : ''

  try {
    await notify()
    if (daemons.includes(unit)) await queryUnit(target, unit, 'await', previousWorkerProcesses)
    return undefined
  } catch (error) {
    const unitFailureCodes: string[] = [
      problemCodes['command-failed'],
      problemCodes['command-timed-out'],
    ]
    const isUnitFailure =
      error instanceof ProblemError && unitFailureCodes.includes(error.problem.code)
    if (!isUnitFailure) throw error

    return error.summary.split('\n')[0]
  }
}

/**
 * Restores the previous files, and notifies the units that had read the new ones. Returns one line
 * for each unit that does not recover.
 */
export const rollBackUnitFiles = async (
  target: Machine,
  files: readonly PreviousFile[],
  notifiedUnits: readonly [string, UnitAction][],
): Promise<string[]> => {
  await restorePreviousFiles(target, files)

  const sysctlCommands = files
    .filter(({ path, live }) => path.startsWith('/etc/sysctl.d/') && live !== undefined)
    .map(({ path }) => `sysctl -q -e -p ${path}`)
  await target.sh(['systemctl daemon-reload', ...sysctlCommands].join('\n'), { timeoutMs: 30_000 })

  const failures: string[] = []
  for (const [unit, action] of notifiedUnits) {
    const script = `systemctl ${action === 'reload' ? 'reload-or-restart' : action} ${unit}`
    const reason = await notifyAndWait(target, unit, action, () =>
      target.sh(script, { timeoutMs: 60_000 }),
    )
    if (reason !== undefined) failures.push(`${unit}: ${reason}`)
  }

  return failures
}

/**
 * A failed reload costs haproxy the socket that it got from systemd. No later reload succeeds, so
 * its rollback needs a restart.
 */
const toRollbackActions = (
  actions: readonly [string, UnitAction][],
  failedUnit: string,
): [string, UnitAction][] =>
  actions.map(([unit, action]) => {
    const needsRestart = unit === failedUnit && unit === 'haproxy.service'
    return [unit, needsRestart ? 'restart' : action]
  })

/**
 * Restarts or reloads the units in sequence. If a unit does not become healthy with its new files,
 * restores the `previousFiles` and throws configuration-taken-back or take-back-failed. With
 * `isResuming`, an interrupted run may already have notified any of the units.
 */
export const notifyUnits = async (
  ctx: StepContext,
  machine: string,
  actions: ReadonlyMap<string, UnitAction>,
  previousFiles: readonly PreviousFile[],
  isResuming = false,
): Promise<void> => {
  const target = ctx.fleet.machine(machine)
  const hasNewFiles = (unit: string): boolean => previousFiles.some((file) => file.unit === unit)
  const queue = [...actions]

  for (const [i, [unit, action]] of queue.entries()) {
    if (!hasNewFiles(unit)) {
      await notifyUnit(ctx, machine, unit, action)
      continue
    }

    if (unit === 'etcd.service') await prepareToStopMember(ctx, machine)
    const reason = await notifyAndWait(target, unit, action, () =>
      signalUnit(ctx, machine, unit, action),
    )
    if (reason === undefined) continue

    const log = await readUnitLog(target, unit)
    const attemptedActions = isResuming ? queue : queue.slice(0, i + 1)
    const affectedActions = attemptedActions.filter(([name]) => hasNewFiles(name))
    const rollbackActions = toRollbackActions(affectedActions, unit)
    const failures = await rollBackUnitFiles(target, previousFiles, rollbackActions).catch(
      (error) => [describeError(error)],
    )
    ctx.invalidateCache(machine)

    const data = { unit, reason, log, files: previousFiles.map(({ path }) => path).join(', ') }
    if (failures.length > 0) {
      throw problemError(
        'take-back-failed',
        { ...data, failures: failures.join('; ') },
        { machine },
      )
    }

    // The remaining units stay pending, because they may have new certificates to read.
    const remainingActions = new Map(queue.slice(i + 1))
    if (remainingActions.size > 0) {
      await target.write([buildPendingUnitsFile(remainingActions), buildRollbackFile([])])
    } else {
      await target.sh(clearPendingUnitsScript)
    }

    throw problemError('configuration-taken-back', data, { machine })
  }
}

/** Notifies the units whose notification was postponed. */
export const notifyPendingUnits = async (ctx: StepContext, machine: string): Promise<void> => {
  const facts = await ctx.facts(machine)
  if (facts.files[pendingUnitsPath] === undefined) return

  const target = ctx.fleet.machine(machine)
  const actions = await readPendingUnits(target, facts)
  const previousFiles = await readPreviousFiles(target)

  await notifyUnits(ctx, machine, actions, previousFiles, true)
  await target.sh(clearPendingUnitsScript)
}

import { describeError } from '../base/reason.js'
import { prepareToStop } from '../etcd/stop.js'
import { guestScript } from '../machine/guest-script.js'
import type { CommandResult, Machine } from '../machine/machine.js'
import { ProblemError, problemError } from '../model/problem.js'
import { problemCodes } from '../model/problem-codes.js'
import { apiSocket } from '../render/api-socket.js'
import type { StepContext } from './context.js'
import { hideSecrets } from './edits/hide-secrets.js'
import {
  type PreviousFile,
  previousFile,
  readPrevious,
  restorePrevious,
} from './edits/previous-files.js'
import {
  nothingPending,
  notifyUnit,
  pendingFile,
  pendingPath,
  readPending,
  signalUnit,
} from './pending.js'
import { entryUnits, type UnitAction } from './units.js'

/** Units with a process that stays. For the others, the result of systemctl is sufficient. */
const daemons = [...entryUnits, apiSocket, 'kubelet.service', 'containerd.service', 'etcd.service']

const queryUnit = (
  target: Machine,
  unit: string,
  verb: 'workers' | 'await' | 'log',
  before = '',
): Promise<CommandResult> =>
  target.sh(guestScript('edits/unit-health.sh', { unit, verb, before }), {
    timeoutMs: 180_000,
    allowFailure: verb !== 'await',
  })

/** The last lines of the log of a unit, without secrets. */
export const logOf = async (target: Machine, unit: string): Promise<string> =>
  hideSecrets((await queryUnit(target, unit, 'log')).stdout.trim()).join('\n')

/**
 * Runs `signal` and waits for the unit. Returns why it is not healthy. Throws if the machine does
 * not respond.
 */
const whyUnhealthy = async (
  target: Machine,
  unit: string,
  action: UnitAction,
  signal: () => Promise<unknown>,
): Promise<string | undefined> => {
  const replacesWorkers =
    action === 'reload' && (unit === 'haproxy.service' || unit === 'nginx.service')
  const before = replacesWorkers ? (await queryUnit(target, unit, 'workers')).stdout.trim() : ''

  try {
    await signal()
    if (daemons.includes(unit)) await queryUnit(target, unit, 'await', before)
    return undefined
  } catch (error) {
    const ofUnit: string[] = [problemCodes['command-failed'], problemCodes['command-timed-out']]
    if (!(error instanceof ProblemError && ofUnit.includes(error.problem.code))) throw error
    return error.summary.split('\n')[0]
  }
}

/** Gives the units that have read the new files the previous ones. Returns why that failed. */
export const rollBack = async (
  target: Machine,
  files: readonly PreviousFile[],
  told: readonly [string, UnitAction][],
): Promise<string[]> => {
  await restorePrevious(target, files)
  const sysctl = files.filter(
    ({ path, live }) => path.startsWith('/etc/sysctl.d/') && live !== undefined,
  )
  await target.sh(
    ['systemctl daemon-reload', ...sysctl.map(({ path }) => `sysctl -q -e -p ${path}`)].join('\n'),
    { timeoutMs: 30_000 },
  )

  const failures: string[] = []
  for (const [unit, action] of told) {
    const script = `systemctl ${action === 'reload' ? 'reload-or-restart' : action} ${unit}`
    const reason = await whyUnhealthy(target, unit, action, () =>
      target.sh(script, { timeoutMs: 60_000 }),
    )
    if (reason !== undefined) failures.push(`${unit}: ${reason}`)
  }

  return failures
}

/**
 * Notifies the units in sequence. If one does not become healthy with its new files, the machine
 * gets the `previous` ones back, and configuration-taken-back or take-back-failed is thrown.
 * `resumes`: an interrupted run may have notified any of the units.
 */
export const notifyUnits = async (
  ctx: StepContext,
  machine: string,
  actions: ReadonlyMap<string, UnitAction>,
  previous: readonly PreviousFile[],
  resumes = false,
): Promise<void> => {
  const target = ctx.fleet.machine(machine)
  const hasNewFiles = (unit: string): boolean => previous.some((file) => file.unit === unit)
  const all = [...actions]

  for (const [i, [unit, action]] of all.entries()) {
    if (!hasNewFiles(unit)) {
      await notifyUnit(ctx, machine, unit, action)
      continue
    }

    if (unit === 'etcd.service') await prepareToStop(ctx, machine)
    const reason = await whyUnhealthy(target, unit, action, () =>
      signalUnit(ctx, machine, unit, action),
    )
    if (reason === undefined) continue

    const log = await logOf(target, unit)
    const told = all
      .filter(([other], at) => (resumes || at <= i) && hasNewFiles(other))
      // A reload that fails costs haproxy the socket that it has from systemd, and then no later
      // reload succeeds.
      .map(([other, how]): [string, UnitAction] => [
        other,
        other === unit && unit === 'haproxy.service' ? 'restart' : how,
      ])

    const failures = await rollBack(target, previous, told).catch((error) => [describeError(error)])
    ctx.forget(machine)

    const data = { unit, reason, log, files: previous.map(({ path }) => path).join(', ') }
    if (failures.length > 0) {
      throw problemError(
        'take-back-failed',
        { ...data, failures: failures.join('; ') },
        { machine },
      )
    }

    // The other units may have new certificates to read.
    const left = all.slice(i + 1)
    await (left.length > 0
      ? target.write([pendingFile(new Map(left)), previousFile([])])
      : target.sh(nothingPending))

    throw problemError('configuration-taken-back', data, { machine })
  }
}

/** Notifies the units whose notification was postponed. */
export const notifyPending = async (ctx: StepContext, machine: string): Promise<void> => {
  const facts = await ctx.facts(machine)
  if (facts.files[pendingPath] === undefined) return

  const target = ctx.fleet.machine(machine)
  await notifyUnits(
    ctx,
    machine,
    await readPending(target, facts),
    await readPrevious(target),
    true,
  )

  await target.sh(nothingPending)
}

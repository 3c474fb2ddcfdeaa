// The guard: a watchdog process between `quorate elect` (the elector) and the user's command
// (COMMAND). It starts COMMAND, and stops it when the lease expires, the elector requests it, or
// the elector exits. A frozen elector cannot stop anything, so the guard relies only on the last
// deadline, on a clock that both share.

import { spawn, spawnSync } from 'node:child_process'
import { Socket } from 'node:net'
import { getPriority, setPriority } from 'node:os'
import { type Instant, readClock } from '../base/clock.js'
import { getMsUntil } from './clock.js'
import {
  createGuardLineReader,
  type Deadlines,
  encodeGuardMessage,
  type FromGuard,
  type ToGuard,
} from './guard-message.js'
import { buildGuardMarker } from './orphans.js'
import {
  hasPidExited,
  identifyProcessTree,
  killProcessTree,
  listTreePids,
  type ProcessTree,
  terminateProcessTree,
} from './processes.js'

/** The pipe to the elector. guard-message.ts defines the protocol. */
const elector = new Socket({ fd: 3, readable: true, writable: true })

const send = (message: FromGuard): void => {
  if (!elector.destroyed) elector.write(encodeGuardMessage(message))
}

/** Makes the kernel kill COMMAND if the guard dies (PDEATHSIG). */
const deathSignalPrefix = ['setpriv', '--pdeathsig', 'KILL', '--']

/**
 * Maximum pause between two checks of the clock. Timers stop while the machine is suspended, but
 * deadlines continue.
 */
const tickMs = 50

/** Set when COMMAND has started. */
let processTree: ProcessTree | undefined
let graceMs = 0
let deadlines: Deadlines | undefined
let isElectorGone = false
let exitStatus: { code: number | null; signal: NodeJS.Signals | null } | undefined
let isFinished = false
let termSent = false
/** The end of the grace period after SIGTERM. The lease's `deadlines.killAt` applies too. */
let killAt: Instant | undefined
let killSent = false
let exitedOnItsOwn = false
/** The interval between scans of /proc. Each scan takes a few milliseconds of CPU time. */
let scanIntervalMs = 5

type SignalReason = Extract<FromGuard, { say: 'signalled' }>['why']

/**
 * After COMMAND exited on its own, signals go only to the processes that it left behind, and the
 * reason is `leftover`.
 */
const reportSignal = (signal: 'SIGTERM' | 'SIGKILL', reason: SignalReason): void =>
  send({ say: 'signalled', signal, why: exitedOnItsOwn ? 'leftover' : reason })

const kill = (reason: SignalReason): void => {
  if (!killSent) reportSignal('SIGKILL', reason)
  killSent = true
  if (processTree) killProcessTree(processTree)
}

/** Sends SIGTERM once and schedules SIGKILL. Another call can only bring SIGKILL forward. */
const terminate = (reason: SignalReason, gracePeriodMs: number): void => {
  const now = readClock()
  const graceEnd = { monoMs: now.monoMs + gracePeriodMs, bootMs: now.bootMs + gracePeriodMs }
  if (!killAt || getMsUntil(graceEnd, now) < getMsUntil(killAt, now)) killAt = graceEnd
  if (termSent) return

  termSent = true
  reportSignal('SIGTERM', reason)

  // Only scan for processes that left the group once COMMAND has exited, so that the scan does not
  // delay a clean shutdown.
  if (processTree) terminateProcessTree(processTree, reason === 'leftover')
}

const finishIfAllExited = (): void => {
  if (isFinished || !exitStatus || !processTree) return
  if (listTreePids(processTree).length === 0) {
    isFinished = true
    send({ say: 'ended', ...exitStatus })
    if (isElectorGone) process.exit(0)
    return
  }

  // COMMAND's main process has exited. Processes that it left behind must not outlive the lock.
  terminate('leftover', graceMs)
  scanIntervalMs = Math.min(100, scanIntervalMs * 2)
}

const tick = (): void => {
  if (!processTree || isFinished) {
    if (isElectorGone) process.exit(0)
    return
  }

  const now = readClock()
  if (deadlines && getMsUntil(deadlines.killAt, now) <= 0) {
    kill('deadline')
  } else if (killAt && getMsUntil(killAt, now) <= 0) {
    kill(isElectorGone ? 'alone' : 'asked')
  } else if (
    deadlines &&
    getMsUntil(deadlines.termAt, now) <= 0 &&
    !hasPidExited(processTree.leader)
  ) {
    // Skipped if COMMAND has just exited on its own and its exit event is still pending.
    terminate('deadline', Math.max(0, getMsUntil(deadlines.killAt, now)))
  }

  finishIfAllExited()
  scheduleTick()
}

let timer: NodeJS.Timeout | undefined

const scheduleTick = (): void => {
  clearTimeout(timer)
  const now = readClock()
  const delays = [deadlines?.termAt, deadlines?.killAt, killAt]
    .filter((deadline) => deadline !== undefined)
    .map((deadline) => getMsUntil(deadline, now))
    .filter((ms) => ms > 0)

  timer = setTimeout(tick, Math.max(1, Math.min(exitStatus ? scanIntervalMs : tickMs, ...delays)))
}

const start = (message: Extract<ToGuard, { say: 'start' }>): void => {
  graceMs = message.graceMs
  deadlines = message.deadlines
  if (getMsUntil(deadlines.termAt, readClock()) <= 0) {
    isFinished = true
    send({ say: 'failed', reason: 'the lease was too old when the guard started', late: true })
    return
  }

  const [executable = '', ...args] = [
    ...priorityPrefix,
    ...(supportsDeathSignal ? deathSignalPrefix : []),
    ...message.command,
  ]

  const [name = '', value = ''] = buildGuardMarker().split('=')
  const child = spawn(executable, args, {
    detached: true,
    stdio: 'inherit',
    env: { ...message.env, [name]: value },
  })

  child.once('error', (error) => {
    isFinished = true
    send({ say: 'failed', reason: error.message })
  })
  if (child.pid === undefined) return

  processTree = identifyProcessTree(child.pid, message.mark)
  send({ say: 'started', pid: child.pid })
  child.once('exit', (code, signal) => {
    exitStatus = { code, signal }
    exitedOnItsOwn = !termSent && !killSent
    tick()
  })

  tick()
}

const handleMessage = (line: string): void => {
  const message = JSON.parse(line) as ToGuard
  if (message.say === 'start') start(message)
  if (message.say === 'feed') deadlines = message.deadlines
  if (!processTree || isFinished) return

  if (message.say === 'stop') terminate('asked', message.graceMs)
  if (message.say === 'kill') kill('asked')
  tick()
}

const onElectorGone = (): void => {
  if (isElectorGone) return
  isElectorGone = true
  if (processTree && !isFinished) terminate('alone', graceMs)
  tick()
}

// The guard must react in time even under CPU contention, so it gets a high priority if permitted.
// COMMAND runs with the normal priority.
const originalPriority = getPriority()
const priorityPrefix: string[] = []

try {
  setPriority(-19)
  priorityPrefix.push('nice', '-n', String(originalPriority + 19))
} catch {
  // Raising the priority requires root.
}

const supportsDeathSignal =
  spawnSync('setpriv', [...deathSignalPrefix.slice(1), 'true'], { stdio: 'ignore' }).status === 0

elector.on('data', createGuardLineReader(handleMessage))
elector.on('end', onElectorGone)
elector.on('close', onElectorGone)
elector.on('error', onElectorGone)

// COMMAND is stopped by signalling the elector. A signal to the whole process group must not
// terminate the guard first.
for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(name, () => {})
send({ say: 'ready', deathSignal: supportsDeathSignal })

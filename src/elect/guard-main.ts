import { spawn, spawnSync } from 'node:child_process'
import { Socket } from 'node:net'
import { getPriority, setPriority } from 'node:os'
import { type Instant, readClock } from '../base/clock.js'
import { leftMs } from './clock.js'
import { type Deadlines, eachLine, type FromGuard, lineOf, type ToGuard } from './guard-message.js'
import { guardMark } from './orphans.js'
import { askToEnd, type Family, familyOf, hasEnded, killAll, membersOf } from './processes.js'

/**
 * The guard is a small process between the elector and COMMAND, in its own session. It starts
 * COMMAND and ends it if the lease expires, if the elector requests it, or if the elector ends. A
 * frozen elector cannot end anything, so the guard does not depend on it: it only needs the last
 * deadline, on a clock that both share. If the guard dies, the kernel kills COMMAND (PDEATHSIG).
 */

const elector = new Socket({ fd: 3, readable: true, writable: true })

const send = (message: FromGuard): void => {
  if (!elector.destroyed) elector.write(lineOf(message))
}

const withDeathSignal = ['setpriv', '--pdeathsig', 'KILL', '--']

/**
 * Maximum pause between two checks of the clock. Timers stop while the machine is suspended, but
 * deadlines continue.
 */
const tickMs = 50

/** Set when COMMAND has started. */
let family: Family | undefined
let graceMs = 0
let deadlines: Deadlines | undefined
let alone = false
let exited: { code: number | null; signal: NodeJS.Signals | null } | undefined
let ended = false
let termSent = false
let killAt: Instant | undefined
let killed = false
let byItself = false
/** Pause between two searches through all processes, which take some milliseconds of CPU time. */
let lookAgainMs = 5

type Why = Extract<FromGuard, { say: 'signalled' }>['why']

/**
 * After COMMAND ended by itself, signals go only to the processes that it left behind, and the
 * reason is `leftover`.
 */
const reportSignal = (signal: 'SIGTERM' | 'SIGKILL', why: Why): void =>
  send({ say: 'signalled', signal, why: byItself ? 'leftover' : why })

const kill = (why: Why): void => {
  if (!killed) reportSignal('SIGKILL', why)
  killed = true
  if (family) killAll(family)
}

/** Sends SIGTERM once; SIGKILL follows after `grace`. Another call can only make that earlier. */
const terminate = (why: Why, grace: number): void => {
  const now = readClock()
  const latest = { monoMs: now.monoMs + grace, bootMs: now.bootMs + grace }
  if (!killAt || leftMs(latest, now) < leftMs(killAt, now)) killAt = latest
  if (termSent) return

  termSent = true
  reportSignal('SIGTERM', why)

  // Processes that left the group are searched only at the end, because this takes time that a
  // cleanly ending COMMAND does not need.
  if (family) askToEnd(family, why === 'leftover')
}

const finish = (): void => {
  if (ended || !exited || !family) return
  if (membersOf(family).length === 0) {
    ended = true
    send({ say: 'ended', ...exited })
    if (alone) process.exit(0)
    return
  }

  // COMMAND is over when its first process ends. Processes that it left behind must not outlive the
  // lock.
  terminate('leftover', graceMs)
  lookAgainMs = Math.min(100, lookAgainMs * 2)
}

const tick = (): void => {
  if (!family || ended) {
    if (alone) process.exit(0)
    return
  }

  const now = readClock()
  if (deadlines && leftMs(deadlines.killAt, now) <= 0) {
    kill('deadline')
  } else if (killAt && leftMs(killAt, now) <= 0) {
    kill(alone ? 'alone' : 'asked')
  }
  // Except if COMMAND has just ended by itself and its exit status is not known yet.
  else if (deadlines && leftMs(deadlines.termAt, now) <= 0 && !hasEnded(family.leader)) {
    terminate('deadline', Math.max(0, leftMs(deadlines.killAt, now)))
  }

  finish()
  arm()
}

let timer: NodeJS.Timeout | undefined

const arm = (): void => {
  clearTimeout(timer)
  const now = readClock()
  const next = [deadlines?.termAt, deadlines?.killAt, killAt]
    .flatMap((at) => (at ? [leftMs(at, now)] : []))
    .filter((ms) => ms > 0)

  timer = setTimeout(tick, Math.max(1, Math.min(exited ? lookAgainMs : tickMs, ...next)))
}

const start = (message: Extract<ToGuard, { say: 'start' }>): void => {
  graceMs = message.graceMs
  deadlines = message.deadlines
  if (leftMs(deadlines.termAt, readClock()) <= 0) {
    ended = true
    send({ say: 'failed', reason: 'the lease was too old when the guard started', late: true })
    return
  }

  const [program = '', ...args] = [
    ...withUsualPriority,
    ...(deathSignal ? withDeathSignal : []),
    ...message.command,
  ]

  const [name = '', value = ''] = guardMark().split('=')
  const child = spawn(program, args, {
    detached: true,
    stdio: 'inherit',
    env: { ...message.env, [name]: value },
  })

  child.once('error', (error) => {
    ended = true
    send({ say: 'failed', reason: error.message })
  })
  if (child.pid === undefined) return

  family = familyOf(child.pid, message.mark)
  send({ say: 'started', pid: child.pid })
  child.once('exit', (code, signal) => {
    exited = { code, signal }
    byItself = !termSent && !killed
    tick()
  })

  tick()
}

const obey = (line: string): void => {
  const message = JSON.parse(line) as ToGuard
  if (message.say === 'start') start(message)
  else if (message.say === 'feed') deadlines = message.deadlines
  else if (family && !ended && message.say === 'stop') terminate('asked', message.graceMs)
  else if (family && !ended && message.say === 'kill') kill('asked')

  if (family && !ended) tick()
}

const onAlone = (): void => {
  if (alone) return
  alone = true
  if (family && !ended) terminate('alone', graceMs)
  tick()
}

// The guard must react in time even under CPU contention, so it gets a high priority if permitted.
// COMMAND runs with the normal priority.
const usual = getPriority()
const withUsualPriority: string[] = []

try {
  setPriority(-19)
  withUsualPriority.push('nice', '-n', String(usual + 19))
} catch {
  // Not root.
}

const deathSignal =
  spawnSync('setpriv', [...withDeathSignal.slice(1), 'true'], { stdio: 'ignore' }).status === 0

elector.on('data', eachLine(obey))
elector.on('end', onAlone)
elector.on('close', onAlone)
elector.on('error', onAlone)
// To end COMMAND, signal the elector. A signal to the whole process group must not end the guard
// first.
for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(name, () => {})
send({ say: 'ready', deathSignal })

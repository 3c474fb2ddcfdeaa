import { randomBytes } from 'node:crypto'
import { describeError } from '../base/reason.js'
import { guestScript } from '../machine/guest-script.js'
import type { CommandResult, Machine } from '../machine/machine.js'
import { lastLine } from '../machine/process.js'
import { type ProblemError, problemError } from '../model/problem.js'
import { lockedBy, parseOwner, thisProcess } from './lock-owner.js'

export interface HostLock {
  /** Throws host-lock-lost if another operator has the lock, or may have it. */
  check(): void
  /**
   * Runs work that reboots a host. If no other host has the lock, its silence meanwhile is no loss:
   * nobody else can take the lock there either.
   */
  whileRebooting<T>(host: string, work: () => Promise<T>): Promise<T>
  release(): Promise<void>
}

export interface HostLockOptions {
  verb: string
  /** Path on every host. It is in /run, so it does not survive a reboot. */
  path?: string
  /** After this time without a refresh, the owner of the lock counts as dead. Default 90,000. */
  staleMs?: number
  /**
   * Identifies the lock that this process holds on its own computer. An owner with the same one is
   * dead, and is replaced at once.
   */
  computer?: string
  /**
   * Called once if another operator has the lock, or may have it. Nothing may be changed after
   * that.
   */
  onLost?: (reason: ProblemError) => void
}

/** Exit status of guest/machine/operator-lock.sh when another operator holds the lock. */
const held = 73

/**
 * Takes the lock of a cluster on its hosts, so that two operators on different computers do not
 * change it at the same time. The lock is held on every given host that responds, and refreshed
 * regularly. If quorate dies, it is free after `staleMs`. Throws cluster-locked with owner and age,
 * or host-lock-failed if hosts respond but none takes it.
 */
export const takeHostLock = async (
  hosts: readonly Machine[],
  options: HostLockOptions,
): Promise<HostLock> => {
  const {
    verb,
    path = '/run/quorate/operator',
    staleMs = 90_000,
    computer = randomBytes(8).toString('hex'),
  } = options

  const owner = JSON.stringify({
    ...thisProcess(verb, new Date()),
    id: randomBytes(8).toString('hex'),
    computer,
  })

  const query = (action: 'take' | 'refresh' | 'release', some = hosts): Promise<Response[]> => {
    const script = guestScript('machine/operator-lock.sh', {
      action,
      path,
      computer,
      stale_seconds: Math.ceil(staleMs / 1000),
    })

    return Promise.allSettled(
      some.map((host) =>
        host.sh(script, { stdin: `${owner}\n`, timeoutMs: 15_000, allowFailure: true }),
      ),
    )
  }

  // A host that does not respond cannot be changed either; the steps report the reason. The first
  // command logs in, which takes many seconds if the host waits for its name server or directory.
  // ssh itself gives up earlier if nothing answers at the address.
  const awake = await Promise.allSettled(
    hosts.map((host) => host.sh('true', { timeoutMs: 30_000 })),
  )
  const responding = hosts.filter((_, i) => awake[i]?.status === 'fulfilled')

  // Tries one host after another until one responds. That host decides between operators who start
  // at the same time.
  const responses: Response[] = []
  for (const host of responding) {
    responses.push(...(await query('take', [host])))
    if (responses.some(isMine) || otherIn(responses) !== undefined) break
  }

  if (otherIn(responses) === undefined) {
    responses.push(...(await query('take', responding.slice(responses.length))))
  }

  const other = otherIn(responses)
  if (other !== undefined) {
    await query('release')
    throw lockedBy(parseOwner(other), new Date())
  }

  if (responding.length > 0 && !responses.some(isMine)) {
    await query('release')
    throw problemError('host-lock-failed', { reason: failureIn(responses) })
  }

  const kept = responses.some(isMine)
    ? keepFresh(() => query('refresh'), staleMs, options.onLost)
    : undefined

  return {
    check: () => kept?.check(),
    whileRebooting: (host, work) =>
      kept && responding.every(({ name }) => name === host) ? kept.unconfirmed(work) : work(),
    release: async () => {
      await kept?.stop()
      await query('release')
    },
  }
}

type Response = PromiseSettledResult<CommandResult>

const isMine = (response: Response): boolean =>
  response.status === 'fulfilled' && response.value.exit === 0

/** The operator who has the lock, if a host reports one. */
const otherIn = (responses: readonly Response[]): string | undefined =>
  responses.flatMap((a) =>
    a.status === 'fulfilled' && a.value.exit === held ? [a.value.stdout] : [],
  )[0]

/** Why the first host did not take the lock. */
const failureIn = ([response]: readonly Response[]): string => {
  if (response?.status === 'rejected') return describeError(response.reason)
  return lastLine(response?.value.stderr ?? '') || `its script ended with ${response?.value.exit}`
}

/**
 * Refreshes the lock until `stop`. The lock is lost if a host reports another owner, or if no host
 * has confirmed it for `staleMs`, because others may take it then. Checked every second with the
 * time of day, because other clocks stop while a computer is suspended.
 */
const keepFresh = (
  refresh: () => Promise<Response[]>,
  staleMs: number,
  onLost: (reason: ProblemError) => void = () => {},
): { check(): void; unconfirmed<T>(work: () => Promise<T>): Promise<T>; stop(): Promise<void> } => {
  let confirmedMs = Date.now()
  let excusedUntilMs = 0
  let asking: Promise<Response[]> | undefined
  let lost: ProblemError | undefined

  const lose = (reason: string): void => {
    if (lost) return
    clearInterval(timer)
    lost = problemError('host-lock-lost', { reason })
    onLost(lost)
  }

  const checkAge = (): void => {
    const ageMs = Date.now() - confirmedMs
    if (ageMs >= staleMs && Date.now() >= excusedUntilMs) {
      lose(`no host confirmed it for ${Math.round(ageMs / 1000)} s`)
    }
  }

  const look = async (): Promise<void> => {
    checkAge()
    const startedMs = Date.now()
    if (lost || asking || startedMs - confirmedMs < staleMs / 4) return

    asking = refresh()
    const responses = await asking
    asking = undefined

    const other = otherIn(responses)
    if (other !== undefined) {
      const owner = parseOwner(other)
      return lose(
        owner
          ? `${owner.user}@${owner.host} runs "quorate ${owner.verb}" now`
          : 'another operator has it',
      )
    }

    if (responses.some(isMine)) confirmedMs = startedMs
  }

  const timer = setInterval(() => void look(), Math.min(1000, staleMs / 8))
  timer.unref()
  return {
    check: () => {
      checkAge()
      if (lost) throw lost
    },
    unconfirmed: (work) => {
      excusedUntilMs = Number.POSITIVE_INFINITY
      return work().finally(() => {
        // Time for the next refresh.
        excusedUntilMs = Date.now() + staleMs / 4
      })
    },
    // A refresh that ends after the release would lock the hosts again.
    stop: async () => {
      clearInterval(timer)
      await asking
    },
  }
}

// A lock file on a cluster's hosts keeps operators on different computers from changing it at the
// same time. It works like a lease: its owner refreshes it, and it expires otherwise.

import { randomBytes } from 'node:crypto'
import { describeError } from '../base/describe-error.js'
import { guestScript } from '../machine/guest-script.js'
import type { CommandResult, Machine } from '../machine/machine.js'
import { lastLine } from '../machine/process.js'
import { type ProblemError, problemError } from '../model/problem.js'
import { buildLockedError, buildLockOwner, parseLockOwner } from './lock-owner.js'

export interface HostLock {
  /** Throws host-lock-lost if another operator has the lock, or may have it. */
  check(): void
  /**
   * Runs work that reboots hosts. If no other host has the lock, the lock is not lost while they
   * are unreachable, because nobody else can take the lock there either.
   */
  whileRebooting<T>(hosts: string | readonly string[], work: () => Promise<T>): Promise<T>
  release(): Promise<void>
}

export interface HostLockOptions {
  /** The quorate command that takes the lock. */
  verb: string
  /** Path on every host. It is in /run, so it does not survive a reboot. */
  path?: string
  /** After this time without a refresh, the owner of the lock counts as dead. Default 90,000. */
  staleMs?: number
  /**
   * Identifies the local lock that this process holds. A previous owner with the same value must be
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
const lockedExitCode = 73

const defaultPath = '/run/quorate/operator'
const defaultStaleMs = 90_000

type LockResponse = PromiseSettledResult<CommandResult>

interface LockRefresher {
  check(): void
  /** Runs work during which no host can confirm the lock. */
  tolerateOutage<T>(work: () => Promise<T>): Promise<T>
  stop(): Promise<void>
}

/**
 * The timeout is long, because the first command on a host logs in, which takes many seconds if the
 * host waits for its name server or directory service. ssh itself gives up earlier if nothing
 * responds at the address.
 */
const findReachableHosts = async (hosts: readonly Machine[]): Promise<Machine[]> => {
  const logins = await Promise.allSettled(
    hosts.map((host) => host.sh('true', { timeoutMs: 30_000 })),
  )
  return hosts.filter((_, i) => logins[i]?.status === 'fulfilled')
}

/**
 * Tries one host after another until one grants or refuses the lock. That host decides between
 * operators who start at the same time. The winner locks the remaining hosts in parallel.
 */
const acquireOnHosts = async (
  hosts: readonly Machine[],
  take: (targets: readonly Machine[]) => Promise<LockResponse[]>,
): Promise<LockResponse[]> => {
  const responses: LockResponse[] = []
  for (const host of hosts) {
    responses.push(...(await take([host])))
    if (findOtherOwner(responses) !== undefined) return responses
    if (responses.some(isAcquired)) break
  }

  const remainingHosts = hosts.slice(responses.length)
  return [...responses, ...(await take(remainingHosts))]
}

/**
 * Takes the lock on every given host that responds, and refreshes it regularly. If quorate dies, it
 * is free after `staleMs`. Throws cluster-locked with owner and age, or host-lock-failed if hosts
 * respond but none takes it.
 */
export const takeHostLock = async (
  hosts: readonly Machine[],
  options: HostLockOptions,
): Promise<HostLock> => {
  const {
    verb: command,
    path = defaultPath,
    staleMs = defaultStaleMs,
    computer = randomBytes(8).toString('hex'),
  } = options

  const owner = JSON.stringify({
    ...buildLockOwner(command, new Date()),
    id: randomBytes(8).toString('hex'),
    computer,
  })

  const runAction = (
    action: 'take' | 'refresh' | 'release',
    targets = hosts,
  ): Promise<LockResponse[]> => {
    const script = guestScript('machine/operator-lock.sh', {
      action,
      path,
      computer,
      stale_seconds: Math.ceil(staleMs / 1000),
    })

    return Promise.allSettled(
      targets.map((host) =>
        host.sh(script, { stdin: `${owner}\n`, timeoutMs: 15_000, allowFailure: true }),
      ),
    )
  }

  // An unreachable host needs no lock, because it cannot be changed either. The steps report why.
  const reachableHosts = await findReachableHosts(hosts)
  const responses = await acquireOnHosts(reachableHosts, (targets) => runAction('take', targets))

  const otherOwner = findOtherOwner(responses)
  if (otherOwner !== undefined) {
    await runAction('release')
    throw buildLockedError(parseLockOwner(otherOwner), new Date())
  }

  const hasLock = responses.some(isAcquired)
  if (reachableHosts.length > 0 && !hasLock) {
    await runAction('release')
    throw problemError('host-lock-failed', { reason: describeFailure(responses) })
  }

  const refresher = hasLock
    ? startRefreshing(() => runAction('refresh'), staleMs, options.onLost)
    : undefined

  return {
    check: () => refresher?.check(),
    whileRebooting: (rebooting, work) => {
      const affectsAll = reachableHosts.every(({ name }) => [rebooting].flat().includes(name))
      return refresher && affectsAll ? refresher.tolerateOutage(work) : work()
    },
    release: async () => {
      await refresher?.stop()
      await runAction('release')
    },
  }
}

/** Throws cluster-locked if `takeHostLock` would. Changes nothing on the hosts. */
export const requireFreeHostLock = async (
  hosts: readonly Machine[],
  { computer, path = defaultPath }: { computer: string; path?: string },
): Promise<void> => {
  const script = guestScript('machine/operator-lock.sh', {
    action: 'check',
    path,
    computer,
    stale_seconds: defaultStaleMs / 1000,
  })

  // The timeout includes the login.
  const responses = await Promise.allSettled(
    hosts.map((host) => host.sh(script, { stdin: '\n', timeoutMs: 30_000, allowFailure: true })),
  )

  const owner = findOtherOwner(responses)
  if (owner !== undefined) throw buildLockedError(parseLockOwner(owner), new Date())
}

const isAcquired = (response: LockResponse): boolean =>
  response.status === 'fulfilled' && response.value.exit === 0

/** The operator who has the lock, if a host reports one. */
const findOtherOwner = (responses: readonly LockResponse[]): string | undefined =>
  responses
    .filter((response) => response.status === 'fulfilled')
    .find(({ value }) => value.exit === lockedExitCode)?.value.stdout

/** Why the first host did not take the lock. */
const describeFailure = ([response]: readonly LockResponse[]): string => {
  if (response?.status === 'rejected') return describeError(response.reason)
  return lastLine(response?.value.stderr ?? '') || `its script exited with ${response?.value.exit}`
}

/**
 * Refreshes the lock until `stop`. The lock is lost if a host reports another owner, or if no host
 * has confirmed it for `staleMs`, because others may take it then. Checked every second with the
 * wall clock, because other clocks stop while a computer is suspended.
 */
const startRefreshing = (
  refresh: () => Promise<LockResponse[]>,
  staleMs: number,
  onLost: (reason: ProblemError) => void = () => {},
): LockRefresher => {
  let confirmedMs = Date.now()
  let toleratedUntilMs = 0
  let pendingRefresh: Promise<LockResponse[]> | undefined
  let lostError: ProblemError | undefined

  const markLost = (reason: string): void => {
    if (lostError) return

    clearInterval(timer)
    lostError = problemError('host-lock-lost', { reason })
    onLost(lostError)
  }

  const checkAge = (): void => {
    const ageMs = Date.now() - confirmedMs
    if (ageMs >= staleMs && Date.now() >= toleratedUntilMs) {
      markLost(`no host confirmed it for ${Math.round(ageMs / 1000)} s`)
    }
  }

  const refreshIfDue = async (): Promise<void> => {
    checkAge()
    const startedMs = Date.now()
    const isDue = startedMs - confirmedMs >= staleMs / 4
    if (lostError || pendingRefresh || !isDue) return

    pendingRefresh = refresh()
    const responses = await pendingRefresh
    pendingRefresh = undefined

    const otherOwner = findOtherOwner(responses)
    if (otherOwner !== undefined) {
      const owner = parseLockOwner(otherOwner)
      return markLost(
        owner
          ? `${owner.user}@${owner.host} runs "quorate ${owner.verb}" now`
          : 'another operator has it',
      )
    }

    if (responses.some(isAcquired)) confirmedMs = startedMs
  }

  const timer = setInterval(() => void refreshIfDue(), Math.min(1000, staleMs / 8))
  timer.unref()

  return {
    check: () => {
      checkAge()
      if (lostError) throw lostError
    },
    tolerateOutage: (work) => {
      toleratedUntilMs = Number.POSITIVE_INFINITY
      return work().finally(() => {
        // Allow time for the next refresh.
        toleratedUntilMs = Date.now() + staleMs / 4
      })
    },
    // A refresh that completes after the release would lock the hosts again, so wait for it.
    stop: async () => {
      clearInterval(timer)
      await pendingRefresh
    },
  }
}

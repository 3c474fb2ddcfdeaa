// Waits for other users of a host's package manager, such as the upgrade after its first boot.

import { type Clock, realClock } from '../base/clock.js'
import { discardError } from '../base/trace.js'
import { until } from '../base/until.js'
import { ProblemError, problemError } from '../model/problem.js'
import { guestFile } from '../package.js'
import type { Machine } from './machine.js'
import { shellQuote } from './process.js'

type Host = Pick<Machine, 'name' | 'sh'>

interface LockWaitOptions {
  signal?: AbortSignal | undefined
  clock?: Clock
}

/** The lines of guest/packages/lock-holder.pl. */
interface LockHolder {
  name: string
  pids: string
  activity: string
}

const pollIntervalMs = 3000
/** apt gives up a server that does not respond after much less. */
const maxIdleMs = 5 * 60_000
/** An endless loop looks like work. */
const maxWaitMs = 2 * 60 * 60_000
/** Reached only if the holder is never seen, for example because it runs in another container. */
const maxAttempts = 40

/** The words of apt and `packages_require_unlocked`, of dpkg, of dnf, and of rpm. */
const lockMessage =
  /Could not get lock|locked by \S+ process|already locked by|can't create transaction lock/

const isLockError = (error: unknown): boolean =>
  error instanceof ProblemError && lockMessage.test(String(error.problem.data.stderr))

const findLockHolder = async (host: Host): Promise<LockHolder | undefined> => {
  const { stdout } = await host.sh(
    `# guest/packages/lock-holder.pl\nperl -e ${shellQuote(guestFile('packages/lock-holder.pl'))}`,
  )

  const [name = '', pids = '', activity = ''] = stdout.split('\n')
  return pids === '' ? undefined : { name, pids, activity }
}

const describeHolder = ({ name, pids }: LockHolder): string =>
  `${name} (process ${pids.split(' ')[0]})`

const waitForRelease = async (
  host: Host,
  firstHolder: LockHolder,
  { signal, clock = realClock }: LockWaitOptions,
): Promise<void> => {
  const startedMs = clock.nowMs()
  let holder = firstHolder

  const waitsFor = (): string =>
    `${describeHolder(holder)} to unlock the package manager of ${host.name}`

  const fail = (reason: string): never => {
    throw problemError('package-manager-locked', {
      host: host.name,
      holder: describeHolder(holder),
      pids: holder.pids,
      reason,
    })
  }

  await until(
    { waitsFor, everyMs: pollIntervalMs, withinMs: maxIdleMs, signal, clock },
    async (extendDeadline) => {
      const current = await findLockHolder(host)
      if (!current) return true

      if (current.pids !== holder.pids || current.activity !== holder.activity) extendDeadline()
      holder = current

      const isOverdue = clock.nowMs() - startedMs > maxWaitMs
      return isOverdue ? fail(`is still active after ${maxWaitMs / 60_000} minutes`) : undefined
    },
    () => fail(`has done nothing for ${maxIdleMs / 60_000} minutes`),
  )
}

/**
 * Runs `work`. If it fails at a lock of the package manager, waits for as long as the holder makes
 * progress, and runs it again. Throws package-manager-locked.
 */
export const retryAfterPackageLock = async <T>(
  host: Host,
  work: () => Promise<T>,
  { signal, clock = realClock }: LockWaitOptions = {},
): Promise<T> => {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work()
    } catch (error) {
      if (!isLockError(error) || attempt === maxAttempts) throw error
      discardError(error)
    }

    const holder = await findLockHolder(host)
    if (holder) await waitForRelease(host, holder, { signal, clock })

    // An upgrade often consists of several commands. Do not take the lock between two of them.
    await clock.sleep(pollIntervalMs, signal)
    signal?.throwIfAborted()
  }
}

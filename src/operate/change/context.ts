// Builds the context in which a command plans and runs a change. It includes the baseline: the
// health of the cluster before the change.

import { fallBackTo } from '../../base/trace.js'
import type { Cluster } from '../../model/cluster.js'
import type { Emit } from '../../model/event.js'
import type { ToleratedFailures } from '../../model/tolerated-failures.js'
import type { HostLock } from '../../run/host-lock.js'
import { createTarget, type Target, withCurrentAccess } from '../access/cluster-target.js'
import { openReadOnlySession } from '../access/find-target.js'
import type { Session } from '../access/session.js'
import type { CommandOptions } from '../options.js'
import { type Baseline, observeBaseline } from './baseline.js'
import { type IdentifiedCluster, listUnreachableMachines } from './identify.js'
import { findToleratedFailures } from './tolerated-failures.js'

/** Options that work receives only while the lock on the hosts is held. */
export interface HostsLocked {
  /** Throws host-lock-lost. Every fleet that changes the hosts calls it before each command. */
  requireLock: () => void
  /** Wraps the reboot of a host that stores the lock. Undefined if no host does. */
  whileRebooting?: HostLock['whileRebooting']
}

/** What `runChange` passes to a command. */
export interface ChangeContext<Options extends CommandOptions = CommandOptions> {
  /** The target's connections stay open until the command ends. */
  target: Target
  /** The signal in these options also aborts if the lock on the hosts is lost. */
  options: Options & HostsLocked & { toleratedFailures: ToleratedFailures }
  baseline: Baseline
  /** Returns a read-only session of the running cluster. All calls share one session. */
  session: () => Promise<Session>
}

/** The context of the same change with another desired spec, which has the same machines. */
export const withCluster = <Context extends ChangeContext>(
  context: Context,
  cluster: Cluster,
): Context => ({
  ...context,
  target: { ...context.target, cluster },
  baseline: { ...context.baseline, cluster },
})

/** Several stages can find the same problem, so each warning is emitted only once. */
const deduplicateWarnings = (emit: Emit): Emit => {
  const emittedWarnings = new Set<string>()

  return (event) => {
    if (event.type === 'warned') {
      const key = JSON.stringify(event.problem)
      if (emittedWarnings.has(key)) return
      emittedWarnings.add(key)
    }

    emit(event)
  }
}

const formatAddresses = ({ cluster }: Pick<Target, 'cluster'>): string =>
  cluster.machines.map(({ name, address }) => `${name} ${address}`).join()

/**
 * A command that applies the file targets the desired cluster, so the running one is taken from the
 * records. All other commands already target the running cluster.
 */
const getRunningTarget = (
  { intent, files: [running] }: IdentifiedCluster,
  target: Target,
): Target => {
  if (intent.kind !== 'apply' || !running) return target

  const cluster = withCurrentAccess(target.cluster, running)
  const canReuseFleet = formatAddresses({ cluster }) === formatAddresses(target)
  return canReuseFleet ? { ...target, cluster } : createTarget(cluster, target.state.providerName)
}

/** Observes the baseline, runs `work` with the resulting context, and closes the session. */
export const withBaseline = async <Result, Options extends CommandOptions>(
  identified: IdentifiedCluster,
  commandTarget: Target,
  lockedOptions: Options & HostsLocked,
  work: (context: ChangeContext<Options>) => Promise<Result>,
): Promise<Result> => {
  // Sessions share the command's SSH connections, so closing a session must not close them.
  const target = { ...commandTarget, fleet: { ...commandTarget.fleet, close: async () => {} } }
  const options = { ...lockedOptions, emit: deduplicateWarnings(lockedOptions.emit) }

  // When the file is applied, a name may refer to a different machine in the running cluster, so
  // none is assumed to be unreachable.
  const unreachable = identified.intent.kind === 'apply' ? [] : listUnreachableMachines(identified)
  let sessionPromise: Promise<Session> | undefined

  const getSession = (): Promise<Session> => {
    sessionPromise ??= openReadOnlySession(getRunningTarget(identified, target), {
      ...options,
      unreachable,
    })
    return sessionPromise
  }

  try {
    const baseline = await observeBaseline(identified, getSession)
    const toleratedFailures = findToleratedFailures(baseline)
    return await work({
      target,
      options: { ...options, toleratedFailures },
      baseline,
      session: async () => ({ ...(await getSession()), toleratedFailures }),
    })
  } finally {
    // If the session failed to open, the caller of `getSession` has already received the error.
    await sessionPromise?.then((session) => session.close(), fallBackTo(undefined))
  }
}

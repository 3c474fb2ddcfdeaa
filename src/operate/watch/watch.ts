// The read-only watcher behind `quorate dashboard` and `quorate exporter`. Periodic jobs poll the
// cluster into a cache, and snapshots are built from that cache without further requests.

import { setMaxListeners } from 'node:events'
import { formatShellCommand } from '../../machine/process.js'
import type { Cluster } from '../../model/cluster.js'
import { describeErrorInFull } from '../../model/error-text.js'
import type { Snapshot } from '../../model/snapshot.js'
import { createTarget, type Target } from '../access/cluster-target.js'
import { findRunningTarget, openReadOnlySession } from '../access/find-target.js'
import type { StateDir } from '../state/state.js'
import {
  buildWatchSnapshot,
  createWatchCache,
  fingerprintSnapshot,
  type WatchCache,
} from './cache.js'
import { followHolders } from './follow-holders.js'
import { createImpactJob, createPoolLister } from './impact.js'
import { createDriftJob, createPollJobs, createRecordsJob, type JobContext } from './jobs.js'
import { getModificationStamp, readRunningTarget } from './running-cluster.js'
import { type Schedule, startSchedule } from './schedule.js'

export interface WatchOptions {
  /** Closes the watcher. */
  signal: AbortSignal
  /** Whether to compare the cluster with its file from time to time. Default: true. */
  drift?: boolean
  /** Whether to predict what goes down with each node and zone. Default: false. */
  impact?: boolean
}

export interface Watcher {
  /** The state directory of the cluster, with its journal and its reports. */
  state: StateDir
  /** Returns the latest snapshot. Sends no requests and never throws. */
  current(): Snapshot
  /**
   * Calls the listener with a snapshot immediately after a change, and otherwise every few seconds.
   * Returns a function that unsubscribes.
   */
  listen(listener: (snapshot: Snapshot) => void): () => void
  close(): Promise<void>
}

/** How often listeners get a snapshot without a change, and the files are tested for changes. */
const tickMs = 5000
/** After this time, the local credentials are renewed and all connections are reopened. */
const maxSessionMs = 3_600_000

const emit = (): void => {}

/** Changes with the machines or the endpoint, in which case the cached facts must be dropped. */
const fingerprintTopology = ({ machines, endpoint, balancer, etcd }: Cluster): string =>
  JSON.stringify([
    machines.map(({ name, address, roles, ssh }) => [name, address, roles, ssh]),
    endpoint,
    balancer,
    etcd.external,
  ])

class ClusterWatcher implements Watcher {
  readonly state: StateDir
  readonly #listeners = new Set<(snapshot: Snapshot) => void>()
  #desired: Cluster
  #cache: WatchCache
  #last: ReturnType<typeof buildWatchSnapshot> & { fingerprint: string }
  #connection: { schedule: Schedule; sinceMs: number; close(): Promise<void> } | undefined
  /** Following the virtual IP uses separate connections, so a reconnect misses no report. */
  #stopFollowing: (() => Promise<void>) | undefined
  /** Modification times of the cluster file and the local state. A change causes a reconnect. */
  #stamp: string
  #timer: NodeJS.Timeout | undefined
  #reconnecting: Promise<void> | undefined
  #closing: Promise<void> | undefined

  constructor(
    private readonly file: string | undefined,
    private readonly options: WatchOptions,
    { cluster, state }: Target,
  ) {
    this.state = state
    this.#desired = cluster
    this.#stamp = getModificationStamp(file, state)
    this.#cache = createWatchCache(
      cluster,
      file === undefined ? '' : ` ${formatShellCommand([file])}`,
    )
    this.#last = { ...buildWatchSnapshot(this.#cache, Date.now()), fingerprint: '' }
  }

  current = (): Snapshot => buildWatchSnapshot(this.#cache, Date.now()).snapshot

  listen = (listener: (snapshot: Snapshot) => void): (() => void) => {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  close = (): Promise<void> => {
    this.#closing ??= (async () => {
      clearInterval(this.#timer)
      this.options.signal.removeEventListener('abort', this.close)
      this.#listeners.clear()
      await this.#reconnecting
      await Promise.all([this.#connection?.close(), this.#stopFollowing?.()])
    })()

    return this.#closing
  }

  async start(): Promise<void> {
    await this.#connect()
    this.#timer = setInterval(() => this.#tick(), tickMs)
    this.options.signal.addEventListener('abort', this.close)
    if (this.options.signal.aborted) await this.close()
  }

  /**
   * Rebuilds the snapshot. If the cluster has changed, notifies the listeners and, with
   * `speedUpPolls`, makes the jobs run sooner.
   */
  #update({ speedUpPolls, alwaysNotify }: { speedUpPolls: boolean; alwaysNotify?: boolean }): void {
    const result = buildWatchSnapshot(this.#cache, Date.now())
    const fingerprint = fingerprintSnapshot(result.snapshot)
    const hasChanged = fingerprint !== this.#last.fingerprint
    this.#last = { ...result, fingerprint }

    if (hasChanged && speedUpPolls) this.#connection?.schedule.notifyChange()
    if (hasChanged || alwaysNotify) {
      for (const listener of this.#listeners) listener(result.snapshot)
    }
  }

  #tick(): void {
    this.#update({ speedUpPolls: true, alwaysNotify: true })
    if (this.#reconnecting) return

    const stamp = getModificationStamp(this.file, this.state)
    const filesUnchanged = stamp === this.#stamp
    const isSessionFresh =
      this.#connection && performance.now() - this.#connection.sinceMs < maxSessionMs
    if (filesUnchanged && isSessionFresh) return

    this.#stamp = stamp
    if (!filesUnchanged) this.#cache.drift = undefined
    this.#reconnecting = this.#reconnect().finally(() => {
      this.#reconnecting = undefined
    })
  }

  /**
   * Reloads the cluster file and reconnects. An invalid file does not stop the watcher. If the
   * record or the keys are missing, the next tick retries.
   */
  async #reconnect(): Promise<void> {
    const { troubles: watcherErrors } = this.#cache
    try {
      const { cluster } = await findRunningTarget(this.file, emit)
      if (cluster.name !== this.#desired.name) {
        throw new Error(`it now describes the cluster ${cluster.name}`)
      }

      this.#desired = cluster
      watcherErrors.delete('file')
    } catch (error) {
      watcherErrors.set('file', `cannot use the cluster file: ${describeErrorInFull(error)}`)
    }

    try {
      const connection = this.#connection
      this.#connection = undefined
      await connection?.close()
      await this.#connect()
      watcherErrors.delete('connect')
    } catch (error) {
      watcherErrors.set('connect', `cannot watch the cluster: ${describeErrorInFull(error)}`)
    }
  }

  async #connect(): Promise<void> {
    const target = await readRunningTarget(this.#desired, this.state)
    const { cluster } = target
    const controller = new AbortController()
    const { signal } = controller
    setMaxListeners(0, signal)

    const session = await openReadOnlySession(target, { emit, signal })

    const oldCache = this.#cache
    const isSameTopology = fingerprintTopology(oldCache.cluster) === fingerprintTopology(cluster)
    const baseCache = isSameTopology ? oldCache : createWatchCache(cluster, oldCache.file)
    const cache = { ...baseCache, cluster, troubles: oldCache.troubles }

    const context: JobContext = {
      session,
      cache,
      signal,
      isSuspect: (part) => this.#last.suspectParts.has(part),
      onPolled: (isFirst) => this.#update({ speedUpPolls: !isFirst }),
    }

    const jobs = await createPollJobs(context).catch(async (error: unknown) => {
      await session.close()
      throw error
    })
    jobs.push(createRecordsJob(context))
    if (!cluster.observed) {
      jobs.push(createDriftJob(context, this.file, this.options.drift !== false))
    }
    if (this.options.impact && session.connections) {
      jobs.push(createImpactJob(context, createPoolLister(session.connections.anyServer)))
    }
    this.#cache = cache

    const close = async (): Promise<void> => {
      controller.abort(new Error('the watcher has stopped'))
      await session.close()
    }

    this.#connection = { schedule: startSchedule(jobs, signal), sinceMs: performance.now(), close }
    if (this.#stopFollowing && isSameTopology) return

    const stopPrevious = this.#stopFollowing
    this.#stopFollowing =
      cache.holders &&
      followHolders(createTarget(cluster, this.state.providerName), cache.holders, () =>
        this.#onHolderReport(),
      )
    await stopPrevious?.()
  }

  /** Most reports repeat the last one, and need no new snapshot. */
  #onHolderReport(): void {
    const current = this.#cache.holders?.at(Date.now())
    const previous = this.#last.snapshot.virtualIp

    if (`${current?.holders}/${current?.silent}` !== `${previous?.holders}/${previous?.silent}`) {
      this.#update({ speedUpPolls: previous !== undefined })
    }
  }
}

/**
 * Watches a cluster until it is closed. Takes no lock and changes nothing. Throws if the file is
 * invalid or this computer does not know the cluster, but not if the cluster is down.
 */
export const watchCluster = async (
  file: string | undefined,
  options: WatchOptions,
): Promise<Watcher> => {
  const watcher = new ClusterWatcher(file, options, await findRunningTarget(file, emit))
  await watcher.start()
  return watcher
}

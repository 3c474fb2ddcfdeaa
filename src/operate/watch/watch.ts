import { setMaxListeners } from 'node:events'
import { pasteable } from '../../machine/process.js'
import type { Cluster } from '../../model/cluster.js'
import { errorText } from '../../model/error-text.js'
import type { Snapshot } from '../../model/snapshot.js'
import { type Target, targetOf } from '../access/place.js'
import { findRunning, openReader } from '../access/target.js'
import type { StateDir } from '../state/state.js'
import { followHolders } from './follow-holders.js'
import { driftJob, type JobContext, partJobs, recordsJob } from './jobs.js'
import { type Knowledge, knowNothing, reduce, stateOf } from './knowledge.js'
import { runningTarget, stampOf } from './running.js'
import { type Schedule, startSchedule } from './schedule.js'

export interface WatchOptions {
  /** Closes the watcher. */
  signal: AbortSignal
  /** Whether to compare the cluster with its file from time to time. Default: true. */
  drift?: boolean
}

export interface Watcher {
  /** The state directory of the cluster, with its journal and its reports. */
  state: StateDir
  /** Starts nothing and never throws. */
  current(): Snapshot
  /**
   * Calls the function when something was seen: at once after a change, otherwise every few
   * seconds. Returns the function that ends it.
   */
  listen(listener: (snapshot: Snapshot) => void): () => void
  close(): Promise<void>
}

/** How often listeners get a snapshot without a change, and the files are tested for changes. */
const tickMs = 5000
/** The credentials of this computer are renewed, and all connections are new, after this time. */
const sessionMs = 3_600_000

const emit = (): void => {}

/** Facts about other machines, or about another endpoint, must be forgotten. */
const shapeOf = ({ machines, endpoint, balancer, etcd }: Cluster): string =>
  JSON.stringify([
    machines.map(({ name, address, roles, ssh }) => [name, address, roles, ssh]),
    endpoint,
    balancer,
    etcd.external,
  ])

class ClusterWatcher implements Watcher {
  readonly state: StateDir
  readonly #listeners = new Set<(snapshot: Snapshot) => void>()
  #wanted: Cluster
  #knowledge: Knowledge
  #last: ReturnType<typeof reduce> & { state: string }
  #open: { schedule: Schedule; sinceMs: number; close(): Promise<void> } | undefined
  /** Has connections of its own, so that no report is missed while the others are renewed. */
  #unfollow: (() => Promise<void>) | undefined
  #stamp: string
  #timer: NodeJS.Timeout | undefined
  #opening: Promise<void> | undefined
  #closing: Promise<void> | undefined

  constructor(
    private readonly file: string | undefined,
    private readonly options: WatchOptions,
    { cluster, state }: Target,
  ) {
    this.state = state
    this.#wanted = cluster
    this.#stamp = stampOf(file, state)
    this.#knowledge = knowNothing(cluster, file === undefined ? '' : ` ${pasteable([file])}`)
    this.#last = { ...reduce(this.#knowledge, Date.now()), state: '' }
  }

  current = (): Snapshot => reduce(this.#knowledge, Date.now()).snapshot

  listen = (listener: (snapshot: Snapshot) => void): (() => void) => {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  close = (): Promise<void> => {
    this.#closing ??= (async () => {
      clearInterval(this.#timer)
      this.options.signal.removeEventListener('abort', this.close)
      this.#listeners.clear()
      await this.#opening
      await Promise.all([this.#open?.close(), this.#unfollow?.()])
    })()

    return this.#closing
  }

  async start(): Promise<void> {
    await this.#connect()
    this.#timer = setInterval(() => this.#tick(), tickMs)
    this.options.signal.addEventListener('abort', this.close)
    if (this.options.signal.aborted) await this.close()
  }

  /** Tells the listeners, if something has changed or `always`. */
  #update({ stirs, always }: { stirs: boolean; always?: boolean }): void {
    const reduced = reduce(this.#knowledge, Date.now())
    const state = stateOf(reduced.snapshot)
    const hasChanged = state !== this.#last.state
    this.#last = { ...reduced, state }
    if (hasChanged && stirs) this.#open?.schedule.stir()
    if (hasChanged || always) for (const listener of this.#listeners) listener(reduced.snapshot)
  }

  #tick(): void {
    this.#update({ stirs: true, always: true })
    if (this.#opening) return

    const stamp = stampOf(this.file, this.state)
    const isSame = stamp === this.#stamp
    if (isSame && this.#open && performance.now() - this.#open.sinceMs < sessionMs) return

    this.#stamp = stamp
    if (!isSame) this.#knowledge.drift = undefined
    this.#opening = this.#reconnect().finally(() => {
      this.#opening = undefined
    })
  }

  /**
   * A file with an error does not stop the watcher. Without a record or keys, it tries again with
   * the next tick.
   */
  async #reconnect(): Promise<void> {
    const { troubles } = this.#knowledge
    try {
      const { cluster } = await findRunning(this.file, emit)
      if (cluster.name !== this.#wanted.name) {
        throw new Error(`it now describes the cluster ${cluster.name}`)
      }

      this.#wanted = cluster
      troubles.delete('file')
    } catch (error) {
      troubles.set('file', `cannot use the cluster file: ${errorText(error)}`)
    }

    try {
      const open = this.#open
      this.#open = undefined
      await open?.close()
      await this.#connect()
      troubles.delete('connect')
    } catch (error) {
      troubles.set('connect', `cannot watch the cluster: ${errorText(error)}`)
    }
  }

  async #connect(): Promise<void> {
    const target = await runningTarget(this.#wanted, this.state)
    const { cluster } = target
    const stop = new AbortController()
    const { signal } = stop
    setMaxListeners(0, signal)

    const session = await openReader(target, { emit, signal })
    const before = this.#knowledge
    const kept =
      shapeOf(before.cluster) === shapeOf(cluster) ? before : knowNothing(cluster, before.file)
    const knowledge = { ...kept, cluster, troubles: before.troubles }

    const context: JobContext = {
      session,
      knowledge,
      signal,
      isDoubted: (part) => this.#last.doubted.has(part),
      learned: (isFirst) => this.#update({ stirs: !isFirst }),
    }

    const jobs = await partJobs(context).catch(async (error: unknown) => {
      await session.close()
      throw error
    })
    jobs.push(recordsJob(context))
    if (!cluster.observed) jobs.push(driftJob(context, this.file, this.options.drift !== false))
    this.#knowledge = knowledge

    const close = async (): Promise<void> => {
      stop.abort(new Error('the watcher has stopped'))
      await session.close()
    }

    this.#open = { schedule: startSchedule(jobs, signal), sinceMs: performance.now(), close }
    if (this.#unfollow && kept === before) return

    const unfollow = this.#unfollow
    this.#unfollow =
      knowledge.holders &&
      followHolders(targetOf(cluster, this.state.place), knowledge.holders, () => this.#heard())
    await unfollow?.()
  }

  /** Most reports repeat the last one, and need no new snapshot. */
  #heard(): void {
    const [now, before] = [this.#knowledge.holders?.at(Date.now()), this.#last.snapshot.virtualIp]
    if (`${now?.holders}/${now?.silent}` !== `${before?.holders}/${before?.silent}`) {
      this.#update({ stirs: before !== undefined })
    }
  }
}

/**
 * Watches a cluster until it is closed. Takes no lock and changes nothing. Throws if the file is
 * wrong or this computer does not know the cluster, but not if it is down.
 */
export const watchCluster = async (
  file: string | undefined,
  options: WatchOptions,
): Promise<Watcher> => {
  const watcher = new ClusterWatcher(file, options, await findRunning(file, emit))
  await watcher.start()
  return watcher
}

import type { SecureContext } from 'node:tls'
import { monotonicMs } from '../../../base/clock.js'
import type { ProbeClass } from '../samples.js'
import { AtWork } from './at-work.js'
import { type Client, keptConnections, newConnection, type RetryOptions } from './clients.js'
import type { Server } from './connect.js'
import { Http2Client } from './http2.js'
import { Path } from './path.js'
import type { ClassHead, Line, LoadClientConfig, Rates, Target } from './protocol.js'
import { reader, readOnce } from './reader.js'
import { SampleBuffer } from './sample-buffer.js'
import { type Rhythm, Schedule } from './schedule.js'
import { Stalls } from './stalls.js'
import { WatchClass } from './watch-class.js'
import { Watcher } from './watcher.js'
import { Work } from './work.js'

/** Delays up to this length are normal for timers and do not count as a stall. */
const leastStallMs = 10
const reportMs = 100
/**
 * A watch that is open but delivers nothing for this long has lost events. After some seconds of
 * packet loss, TCP may wait half a minute before its next attempt.
 */
const watchersMs = 60_000
/** Open connections to one server: at 10 Hz, enough for responses that take 400 ms. */
const keptPool = 4
const ownMs = 1000
/**
 * Reads one object by its key. The API server reads it from etcd with a quorum, so this tests the
 * whole path.
 */
const readPath = '/api/v1/namespaces/default'

/**
 * Runs all classes of one load client on their schedule and reports the results. Starts at once and
 * continues while sets of objects change.
 */
export class Probing {
  /** To the endpoint. */
  readonly path = new Path()
  readonly #stalls = new Stalls(leastStallMs)
  readonly #schedule = new Schedule(this.#stalls)
  readonly #buffer: SampleBuffer
  readonly #clients: { close(): void }[] = []
  readonly #heads: ClassHead[] = []
  readonly #rhythms: { rate: keyof Rates; rhythm: Rhythm }[] = []
  readonly #timers: NodeJS.Timeout[] = []
  readonly #watchers: Watcher[]
  readonly #watchClass: WatchClass | undefined
  readonly #work: Work
  #cpu = process.cpuUsage()
  #set: string | undefined

  constructor(
    private readonly config: LoadClientConfig,
    context: SecureContext,
    private readonly say: (line: Line) => void,
  ) {
    const { rates, deadlines } = config
    this.#buffer = new SampleBuffer(this.#stalls, config.isRemote)

    const patience: RetryOptions = deadlines
    const { totalMs } = deadlines

    const serverOf = ({ addresses }: Target): Server => ({
      addresses,
      context,
      serverName: config.serverName,
    })

    const endpoint = { ...serverOf(config.endpoint), path: this.path }
    const direct = config.apiServers.map((server) => ({
      name: server.name,
      server: serverOf(server),
    }))

    const head = (
      key: string,
      probe: ProbeClass,
      rate: keyof Rates,
      server?: string,
    ): ClassHead => {
      const one = this.#follow(rate, {
        key,
        probe,
        intervalMs: 0,
        ...(server === undefined ? {} : { server }),
      })

      if (rates[rate] > 0) this.#heads.push(one)
      return one
    }

    const read = { method: 'GET', path: readPath, host: config.serverName }
    const kept = keptConnections(keptPool, endpoint, patience)
    const http2 = new Http2Client(endpoint, patience)
    this.#clients.push(kept, http2)

    const schedule = this.#schedule

    const addReads = (of: ClassHead, client: Client, retry = false): void =>
      schedule.add(
        of,
        reader(of, (untilMs) => readOnce(client, read, untilMs), this.#buffer, { totalMs, retry }),
      )

    addReads(head('new', 'new connection', 'newHz'), newConnection(endpoint, patience), true)
    addReads(head('kept', 'kept connection', 'keptHz'), kept)
    addReads(head('http2', 'HTTP/2 with ping', 'http2Hz'), http2)

    for (const { name, server } of direct) {
      // With a single connection, each response would wait for the previous ones, and a slow server
      // would appear to be dead.
      const client = keptConnections(keptPool, server, patience)
      this.#clients.push(client)
      addReads(head(`direct-${name}`, 'API server directly', 'directHz', name), client)
    }

    const watched = rates.watchHz > 0 ? [{ name: 'endpoint', server: endpoint }, ...direct] : []
    this.#watchers = watched.map(
      ({ name, server }) =>
        new Watcher({
          name,
          server,
          patience,
          totalMs,
          namespace: config.namespace,
          onEvent: (event) => say({ w: event }),
          ...(name === 'endpoint'
            ? { onValue: (value: string) => this.#watchClass?.delivered(value) }
            : {}),
        }),
    )

    const [watcher] = this.#watchers
    const [watch, writes] = [head('watch', 'watch', 'watchHz'), head('writes', 'writes', 'writeHz')]
    this.#watchClass = watcher && new WatchClass(watch, watcher, this.#buffer, deadlines.staleMs)
    schedule.add(watch, (dueMs) => this.#watchClass?.fire(dueMs))

    this.#work = new Work({
      server: endpoint,
      direct,
      patience,
      totalMs,
      namespace: config.namespace,
      head: writes,
      buffer: this.#buffer,
      onOperation: (op) => say({ op }),
      onBegun: (value) => this.#watchClass?.begun(value),
      onAcknowledged: (revision) => this.#watchClass?.acknowledged(revision),
    })

    schedule.add(writes, (dueMs) => this.#work.write(dueMs))
    schedule.add(this.#follow('readHz', { intervalMs: 0 }), () => this.#work.read())

    const canary = new Http2Client(endpoint, patience)
    this.#clients.push(canary)

    const { namespace, run } = config
    const atWork = new AtWork({
      client: canary,
      server: endpoint,
      namespace,
      run,
      totalMs,
      buffer: this.#buffer,
    })

    const manager = head('controller-manager', 'controller-manager at work', 'workHz')
    const scheduler = head('scheduler', 'scheduler at work', 'workHz')
    schedule.add(manager, (dueMs) => atWork.controllerManager(manager, dueMs))
    schedule.add(scheduler, (dueMs) => atWork.scheduler(scheduler, dueMs))
    say({ classes: this.#heads })
    schedule.start()
    this.#timers.push(
      setInterval(() => this.#report(), reportMs),
      setInterval(() => this.#reportOwn(), ownMs),
    )
  }

  setRates(rates: Rates): void {
    for (const { rate, rhythm } of this.#rhythms) {
      if (rates[rate] > 0) rhythm.intervalMs = 1000 / rates[rate]
    }
    this.#schedule.retime()
    this.say({ classes: this.#heads })
  }

  /**
   * Ends the current set, if there is one, and starts another. Operations start when the watches
   * are open, or after 3 s without them.
   */
  async beginSet(set: string): Promise<{ prefix: string }> {
    if (this.#set !== undefined) await this.endSet(0)
    const name = `${this.config.run}-${set}`
    await Promise.all(this.#watchers.map((watcher) => watcher.begin(name, 3000)))
    this.#set = name
    this.#watchClass?.begin()
    this.#work.begin(name)

    return { prefix: `${name}-` }
  }

  async endSet(openWithinMs: number): Promise<{ ended: string; unended: string[] }> {
    const set = this.#set
    if (set === undefined) return { ended: '', unended: [] }

    this.#set = undefined
    const fence = await this.#work.end()
    this.#watchClass?.end()

    const ends = await Promise.all(
      this.#watchers.map((watcher) =>
        watcher.end(fence, { openWithinMs, deliverWithinMs: watchersMs }),
      ),
    )

    this.#report()
    return {
      ended: set,
      unended: this.#watchers.filter((_, i) => !ends[i]).map((watcher) => watcher.name),
    }
  }

  stop(): void {
    this.#schedule.stop()
    for (const timer of this.#timers) clearInterval(timer)
    this.#report()
    this.#reportOwn()
    for (const one of [...this.#clients, ...this.#watchers, this.#work]) one.close()
    this.path.mend()
    this.#stalls.close()
  }

  /** Gives `rhythm` the interval of a rate, now and after each change. */
  #follow<T extends Rhythm>(rate: keyof Rates, rhythm: T): T {
    rhythm.intervalMs = 1000 / this.config.rates[rate]
    this.#rhythms.push({ rate, rhythm })
    return rhythm
  }

  #report(): void {
    const rows = this.#buffer.take()
    if (rows.length > 0) this.say({ s: rows })
  }

  #reportOwn(): void {
    const { user, system } = process.cpuUsage(this.#cpu)
    this.#cpu = process.cpuUsage()
    this.say({
      own: {
        atMs: monotonicMs(),
        cpuMs: (user + system) / 1000,
        rssBytes: process.memoryUsage.rss(),
        ...this.#stalls.take(),
        dropped: this.#buffer.dropped,
      },
    })

    this.#work.tidy()
  }
}

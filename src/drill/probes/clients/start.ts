// Spawns and controls the load client (main.ts), the child process that sends API requests during a
// drill. protocol.ts defines the messages. A class is one kind of request, and a set is the group
// of ConfigMaps (keys) that is written and watched during one fault.

import { type ChildProcess, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { discardError, fallBackTo } from '../../../base/trace.js'
import type { ApiCredentials } from '../../../client/transport.js'
import { keepTail } from '../../../machine/output.js'
import { problemError } from '../../../model/problem.js'
import { packageProgram } from '../../../package.js'
import type { Operation, WatchEvent } from '../../history/types.js'
import type { Series } from '../samples.js'
import type { LoadClientCommand, LoadClientConfig, LoadClientMessage, Rates } from './protocol.js'
import { type LoadClientStats, ReceivedSamples } from './received-samples.js'

export interface LoadClientOptions {
  /** Name of a network namespace in /run/netns. Absent = this computer's own network. */
  namespace?: string
  /**
   * Returns a shell script that execs this command. Absent = the process is spawned directly.
   */
  launch?: (argv: readonly string[]) => string
  onOperation?: (operation: Operation) => void
  onWatchEvent?: (event: WatchEvent) => void
  /** An error of the load client after which it continues. */
  onProblem?: (text: string) => void
}

export interface LoadClient {
  readonly pid: number
  setCredentials(credentials: ApiCredentials): void
  /** Changes the intervals of all classes. */
  setRates(rates: Rates): Promise<void>
  /** Cuts or restores the route of all classes to the endpoint. */
  cutPath(isCut: boolean): Promise<void>
  /**
   * Starts a new set of keys for the history. Resolves with their prefix when operations have
   * started.
   */
  beginSet(set: string): Promise<{ prefix: string }>
  /**
   * Ends the set: waits for the last operations, and for the watchers to receive them. A watch that
   * is not open, for example because its server is starting, gets up to `openWithinMs`. Resolves
   * with the watchers that have not received everything.
   */
  endSet(openWithinMs?: number): Promise<string[]>
  /** Results of each class for requests that were due within [fromMs, toMs), monotonic clock. */
  series(fromMs: number, toMs: number): Series[]
  /** Deletes samples that were due before this time. */
  forget(beforeMs: number): void
  figures(): LoadClientStats
  /**
   * Resolves when the process has exited, with the reason. `stopped` = it was stopped on purpose.
   */
  readonly ended: Promise<string>
  stop(): Promise<void>
}

const startTimeoutMs = 10_000
const stopTimeoutMs = 2000
/**
 * Starting a set waits 3 s for watches. Ending one waits for operations, a final write and the
 * watchers.
 */
const commandTimeoutMs = 100_000

/**
 * Starts the load client as a separate process. It gets its TLS key only on standard input. Reads
 * start at once, writes with the first set. Throws load-client-start-failed if it does not start.
 * Its commands throw load-client-ended if it has exited by itself.
 */
export const startLoadClient = async (
  config: LoadClientConfig,
  options: LoadClientOptions = {},
): Promise<LoadClient> => {
  const nodeCommand = [
    process.execPath,
    '--max-old-space-size=192',
    packageProgram('drill/probes/clients/main'),
  ]

  const nsenterPrefix =
    options.namespace === undefined
      ? []
      : ['nsenter', `--net=/run/netns/${options.namespace}`, '--']
  const argv = [...nsenterPrefix, ...nodeCommand]
  const [file = process.execPath, ...args] = options.launch
    ? ['sh', '-c', options.launch(argv)]
    : argv
  const child = spawn(file, args, { stdio: ['pipe', 'pipe', 'pipe'] })

  return await new LoadClientProcess(child, options).begin(config)
}

/** The drill's side of the protocol: sends commands to the child and dispatches its messages. */
class LoadClientProcess {
  readonly #samples = new ReceivedSamples()
  readonly #waiters: {
    matches: (line: LoadClientMessage) => boolean
    resolve: (line: LoadClientMessage) => void
    reject: (error: unknown) => void
  }[] = []
  readonly ended: Promise<string>
  #stopping = false
  #exitReason: string | undefined
  readonly #getStderr: () => string

  constructor(
    private readonly child: ChildProcess,
    private readonly options: LoadClientOptions,
  ) {
    child.stdin?.on('error', fallBackTo(undefined))
    this.#getStderr = keepTail(child.stderr ? [child.stderr] : [])
    if (child.stdout) {
      createInterface({ input: child.stdout }).on('line', (text) => this.#handleLine(text))
    }

    this.ended = new Promise((resolve) => {
      const onExit = (reason: string): void => {
        if (this.#exitReason !== undefined) return
        this.#exitReason = this.#stopping ? 'stopped' : reason
        for (const waiter of this.#waiters.splice(0)) waiter.reject(this.#createEndedError())
        resolve(this.#exitReason)
      }

      child.once('error', (error) => onExit(error.message))
      child.once('close', (code, signal) => {
        const status = signal ?? `exit status ${code}`
        const stderrTail = this.#getStderr().trim().slice(-300)
        onExit(`${status} ${stderrTail}`.trim())
      })
    })
  }

  async begin(config: LoadClientConfig): Promise<LoadClient> {
    const firstMessage = this.#waitForMessage((line) => 'classes' in line, startTimeoutMs)
    this.#writeLine(config)
    try {
      await firstMessage
    } catch (error) {
      this.child.kill('SIGKILL')
      throw problemError(
        'load-client-start-failed',
        { reason: this.#exitReason ?? 'it printed nothing' },
        { cause: error },
      )
    }

    return {
      pid: this.child.pid ?? 0,
      setCredentials: (credentials) => this.#writeLine({ do: 'log-in', credentials }),
      setRates: async (rates) => {
        await this.#sendCommand({ do: 'rates', rates }, (message) => 'classes' in message)
      },
      cutPath: async (cut) => {
        await this.#sendCommand({ do: 'path', cut }, (message) => 'cut' in message)
      },
      ended: this.ended,
      beginSet: async (set) => {
        const line = await this.#sendCommand(
          { do: 'set', set },
          (message) => 'set' in message && message.set === set,
        )
        return { prefix: 'prefix' in line ? line.prefix : '' }
      },
      endSet: async (openWithinMs = 0) => {
        const line = await this.#sendCommand(
          { do: 'end-set', openWithinMs },
          (message) => 'ended' in message,
          commandTimeoutMs + openWithinMs,
        )

        return 'unended' in line ? line.unended : []
      },
      series: (fromMs, toMs) => this.#samples.series(fromMs, toMs),
      forget: (beforeMs) => this.#samples.forget(beforeMs),
      figures: () => this.#samples.figures(),
      stop: () => this.#stop(),
    }
  }

  #writeLine(message: LoadClientConfig | LoadClientCommand): void {
    this.child.stdin?.write(`${JSON.stringify(message)}\n`)
  }

  #createEndedError(): unknown {
    return problemError('load-client-ended', { reason: this.#exitReason ?? 'no answer' })
  }

  #handleLine(text: string): void {
    let line: LoadClientMessage
    try {
      line = JSON.parse(text) as LoadClientMessage
    } catch (error) {
      discardError(error)
      this.options.onProblem?.(`not a line of the load client: ${text.slice(0, 200)}`)
      return
    }

    if ('s' in line) this.#samples.add(line.s)
    else if ('classes' in line) this.#samples.setClasses(line.classes)
    else if ('op' in line) this.options.onOperation?.(line.op)
    else if ('w' in line) this.options.onWatchEvent?.(line.w)
    else if ('own' in line) this.#samples.addUsage(line.own)
    else if ('problem' in line) this.options.onProblem?.(line.problem)

    const waiterIndex = this.#waiters.findIndex((waiter) => waiter.matches(line))
    if (waiterIndex >= 0) this.#waiters.splice(waiterIndex, 1)[0]?.resolve(line)
  }

  #waitForMessage(
    matches: (line: LoadClientMessage) => boolean,
    withinMs: number,
  ): Promise<LoadClientMessage> {
    return new Promise((resolve, reject) => {
      if (this.#exitReason !== undefined) {
        reject(this.#createEndedError())
        return
      }

      const timer = setTimeout(() => reject(this.#createEndedError()), withinMs)

      const settle =
        <T>(callback: (value: T) => void) =>
        (value: T): void => {
          clearTimeout(timer)
          callback(value)
        }

      this.#waiters.push({ matches, resolve: settle(resolve), reject: settle(reject) })
    })
  }

  #sendCommand(
    command: LoadClientCommand,
    matches: (line: LoadClientMessage) => boolean,
    withinMs = commandTimeoutMs,
  ): Promise<LoadClientMessage> {
    const response = this.#waitForMessage(matches, withinMs)
    this.#writeLine(command)
    return response
  }

  async #stop(): Promise<void> {
    this.#stopping = true
    if (this.#exitReason !== undefined) return

    this.#writeLine({ do: 'stop' })
    const timer = setTimeout(() => this.child.kill('SIGKILL'), stopTimeoutMs)
    await this.ended
    clearTimeout(timer)
  }
}

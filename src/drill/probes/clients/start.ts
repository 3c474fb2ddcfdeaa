import { type ChildProcess, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { discardError, fallBackTo } from '../../../base/trace.js'
import { problemError } from '../../../model/problem.js'
import { packageProgram } from '../../../package.js'
import type { Operation, WatchEvent } from '../../history/types.js'
import type { Series } from '../samples.js'
import type { Line, LoadClientConfig, Order, Rates } from './protocol.js'
import { type LoadClientFigures, Samples } from './received-samples.js'

export interface LoadClientOptions {
  /** Name of a network namespace in /run/netns. Absent = this computer's own network. */
  namespace?: string
  /**
   * Returns shell text that replaces the shell with this program. Absent = the program starts
   * directly.
   */
  launch?: (argv: readonly string[]) => string
  onOperation?: (operation: Operation) => void
  onWatchEvent?: (event: WatchEvent) => void
  /** An error of the load client after which it continues. */
  onProblem?: (text: string) => void
}

export interface LoadClient {
  readonly pid: number
  /** Changes the intervals of all classes. */
  setRates(rates: Rates): Promise<void>
  /** Cuts or mends the way of all classes to the endpoint. */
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
  figures(): LoadClientFigures
  /**
   * Resolves when the process has ended, with the reason. `stopped` = it was stopped on purpose.
   */
  readonly ended: Promise<string>
  stop(): Promise<void>
}

const startMs = 10_000
const stopMs = 2000
/**
 * Starting a set waits 3 s for watches. Ending one waits for operations, a final write and the
 * watchers.
 */
const orderMs = 100_000

/**
 * Starts the load client as a separate process. It gets keys only on standard input. Reads start at
 * once, writes with the first set. Throws load-client-start-failed if it does not start. Its
 * commands throw load-client-ended if it has ended by itself.
 */
export const startLoadClient = async (
  config: LoadClientConfig,
  options: LoadClientOptions = {},
): Promise<LoadClient> => {
  const node = [
    process.execPath,
    '--max-old-space-size=192',
    packageProgram('drill/probes/clients/main'),
  ]

  const enter =
    options.namespace === undefined
      ? []
      : ['nsenter', `--net=/run/netns/${options.namespace}`, '--']
  const argv = [...enter, ...node]
  const [file = process.execPath, ...args] = options.launch
    ? ['sh', '-c', options.launch(argv)]
    : argv
  const child = spawn(file, args, { stdio: ['pipe', 'pipe', 'pipe'] })

  return await new Handle(child, options).begin(config)
}

class Handle {
  readonly #samples = new Samples()
  readonly #waiting: {
    matches: (line: Line) => boolean
    resolve: (line: Line) => void
    reject: (error: unknown) => void
  }[] = []
  readonly ended: Promise<string>
  #stopping = false
  #why: string | undefined
  #stderr = ''

  constructor(
    private readonly child: ChildProcess,
    private readonly options: LoadClientOptions,
  ) {
    child.stdin?.on('error', fallBackTo(undefined))
    child.stderr?.on('data', (chunk: Buffer) => {
      this.#stderr = (this.#stderr + chunk.toString('utf8')).slice(-2000)
    })
    if (child.stdout) {
      createInterface({ input: child.stdout }).on('line', (text) => this.#hear(text))
    }

    this.ended = new Promise((resolve) => {
      const end = (why: string): void => {
        if (this.#why !== undefined) return
        this.#why = this.#stopping ? 'stopped' : why
        for (const one of this.#waiting.splice(0)) one.reject(this.#fault())
        resolve(this.#why)
      }

      child.once('error', (error) => end(error.message))
      child.once('close', (code, signal) =>
        end(`${signal ?? `exit status ${code}`} ${this.#stderr.trim().slice(-300)}`.trim()),
      )
    })
  }

  async begin(config: LoadClientConfig): Promise<LoadClient> {
    const classes = this.#next((line) => 'classes' in line, startMs)
    this.child.stdin?.write(`${JSON.stringify(config)}\n`)
    try {
      await classes
    } catch (error) {
      this.child.kill('SIGKILL')
      throw problemError(
        'load-client-start-failed',
        { reason: this.#why ?? 'it printed nothing' },
        { cause: error },
      )
    }

    return {
      pid: this.child.pid ?? 0,
      setRates: async (rates) => {
        await this.#order({ do: 'rates', rates }, (one) => 'classes' in one)
      },
      cutPath: async (cut) => {
        await this.#order({ do: 'path', cut }, (one) => 'cut' in one)
      },
      ended: this.ended,
      beginSet: async (set) => {
        const line = await this.#order({ do: 'set', set }, (one) => 'set' in one && one.set === set)
        return { prefix: 'prefix' in line ? line.prefix : '' }
      },
      endSet: async (openWithinMs = 0) => {
        const line = await this.#order(
          { do: 'end-set', openWithinMs },
          (one) => 'ended' in one,
          orderMs + openWithinMs,
        )

        return 'unended' in line ? line.unended : []
      },
      series: (fromMs, toMs) => this.#samples.series(fromMs, toMs),
      forget: (beforeMs) => this.#samples.forget(beforeMs),
      figures: () => this.#samples.figures(),
      stop: () => this.#stop(),
    }
  }

  #fault(): unknown {
    return problemError('load-client-ended', { reason: this.#why ?? 'no answer' })
  }

  #hear(text: string): void {
    let line: Line
    try {
      line = JSON.parse(text) as Line
    } catch (error) {
      discardError(error)
      this.options.onProblem?.(`not a line of the load client: ${text.slice(0, 200)}`)
      return
    }

    if ('s' in line) this.#samples.add(line.s)
    else if ('classes' in line) this.#samples.setClasses(line.classes)
    else if ('op' in line) this.options.onOperation?.(line.op)
    else if ('w' in line) this.options.onWatchEvent?.(line.w)
    else if ('own' in line) this.#samples.own(line.own)
    else if ('problem' in line) this.options.onProblem?.(line.problem)

    const at = this.#waiting.findIndex((one) => one.matches(line))
    if (at >= 0) this.#waiting.splice(at, 1)[0]?.resolve(line)
  }

  #next(matches: (line: Line) => boolean, withinMs: number): Promise<Line> {
    return new Promise((resolve, reject) => {
      if (this.#why !== undefined) {
        reject(this.#fault())
        return
      }

      const timer = setTimeout(() => reject(this.#fault()), withinMs)

      const settle =
        <T>(then: (value: T) => void) =>
        (value: T): void => {
          clearTimeout(timer)
          then(value)
        }

      this.#waiting.push({ matches, resolve: settle(resolve), reject: settle(reject) })
    })
  }

  #order(order: Order, matches: (line: Line) => boolean, withinMs = orderMs): Promise<Line> {
    const response = this.#next(matches, withinMs)
    this.child.stdin?.write(`${JSON.stringify(order)}\n`)
    return response
  }

  async #stop(): Promise<void> {
    this.#stopping = true
    if (this.#why !== undefined) return

    this.child.stdin?.write(`${JSON.stringify({ do: 'stop' })}\n`)
    const timer = setTimeout(() => this.child.kill('SIGKILL'), stopMs)
    await this.ended
    clearTimeout(timer)
  }
}

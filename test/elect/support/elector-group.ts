import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ElectorProcess } from './elector-process.js'
import { FencedResource } from './fenced-resource.js'
import { isAlive, signal } from './processes.js'

/** One run of COMMAND, observed from outside. */
export interface Run {
  token: bigint
  pid: number
  firstNs: bigint
  lastNs: bigint
}

export type Fault =
  | 'clean'
  | 'kill'
  | 'kill both'
  | 'freeze'
  | 'freeze both'
  | 'partition'
  | 'freeze all'

export interface Takeover {
  fault: Fault
  from: bigint
  to: bigint
  /** Time from the fault until another elector has the lock. */
  electedMs: number
  /** Time from the fault until the first write of the next COMMAND. */
  ms: number
  /**
   * Time from the last write of the old COMMAND to the first write of the new one. Negative = both
   * were running.
   */
  gapMs: number
}

const toMs = (ns: bigint): number => Number(ns) / 1e6

/** Electors of one lock, each with its own connection to the store, and their COMMANDs. */
export class ElectorGroup {
  readonly directory = mkdtempSync(join(tmpdir(), 'quorate-elect-'))
  readonly resource = new FencedResource(join(this.directory, 'resource'))
  readonly beats = join(this.directory, 'beats')
  readonly electors: ElectorProcess[] = []
  readonly takeovers: Takeover[] = []
  /** All processes that were started, to remove them at the end. */
  readonly #family = new Set<number>()

  constructor(
    private readonly getFlags: (index: number) => readonly string[],
    private readonly cut: (index: number) => void,
    private readonly heal: (index: number) => void,
  ) {}

  start(index: number): void {
    const worker = join(import.meta.dirname, 'worker.mjs')
    const command = [
      process.execPath,
      '--max-old-space-size=32',
      worker,
      this.beats,
      this.resource.path,
    ]

    this.electors[index] = new ElectorProcess(
      [...this.getFlags(index), '--identity', `elector-${index}`, '--', ...command],
      { STUBBORN: '1' },
    )
  }

  /** All runs so far, in the order of their tokens. */
  runs(): Run[] {
    const byToken = new Map<bigint, Run>()
    let text = ''
    try {
      text = readFileSync(this.beats, 'utf8')
    } catch {
      return []
    }

    for (const line of text.split('\n')) {
      const [token, pid, at] = line.split(' ')
      if (!token || !at) continue

      const run = byToken.get(BigInt(token))
      if (!run) {
        byToken.set(BigInt(token), {
          token: BigInt(token),
          pid: Number(pid),
          firstNs: BigInt(at),
          lastNs: BigInt(at),
        })
      } else if (run.pid !== Number(pid)) {
        throw new Error(`two processes with token ${token}`)
      } else {
        run.lastNs = BigInt(at)
      }
    }

    return [...byToken.values()].sort((a, b) => (a.token < b.token ? -1 : 1))
  }

  async #waitFor<T>(
    description: string,
    poll: () => T | undefined,
    timeoutMs = 60_000,
  ): Promise<T> {
    const deadline = Date.now() + timeoutMs
    for (;;) {
      const result = poll()
      if (result !== undefined) return result
      if (Date.now() > deadline) {
        const output = this.electors.map(
          (elector) => JSON.stringify(elector.events.slice(-5)) + elector.stderr,
        )
        throw new Error(`timed out waiting for ${description}\n${output.join('\n')}`)
      }

      await new Promise((resolve) => setTimeout(resolve, 5))
    }
  }

  /** Index of the elector whose COMMAND was elected last and writes to the resource. */
  async active(afterToken = 0n): Promise<{ index: number; token: bigint }> {
    return this.#waitFor('an active elector', () => {
      // A process that was just continued may still write; these writes are rejected.
      const last = this.resource.writes.findLast((write) => write.accepted)
      if (!last || last.token <= afterToken) return undefined

      const index = this.electors.findIndex(
        (elector) =>
          elector.active && elector.events.some((event) => event.token === String(last.token)),
      )

      return index < 0 ? undefined : { index, token: last.token }
    })
  }

  /** Injects a fault into the active elector, waits for the next one, and reverts the fault. */
  async takeover(fault: Fault): Promise<Takeover> {
    const { index, token } = await this.active()
    const elector = this.electors[index] as ElectorProcess
    const { guards, workers } = elector.family()
    for (const pid of [elector.pid, ...guards, ...workers]) this.#family.add(pid)

    const startNs = process.hrtime.bigint()
    const startMs = Date.now()
    if (fault === 'clean') elector.process.kill('SIGTERM')
    if (fault === 'kill') elector.process.kill('SIGKILL')
    if (fault === 'kill both') signal([elector.pid, ...guards], 'SIGKILL')
    if (fault === 'freeze') elector.process.kill('SIGSTOP')
    if (fault === 'freeze all') signal([elector.pid, ...guards, ...workers], 'SIGSTOP')
    if (fault === 'partition' || fault === 'freeze both') this.cut(index)

    // Its guard hangs and it is cut off, so the elector itself has to stop COMMAND.
    if (fault === 'freeze both') signal(guards, 'SIGSTOP')

    const next = await this.active(token)
    if (fault.startsWith('freeze')) signal([elector.pid, ...guards, ...workers], 'SIGCONT')
    this.heal(index)
    await this.#waitFor('the previous COMMAND to exit', () =>
      workers.some(isAlive) ? undefined : true,
    )
    if (!elector.running || fault === 'clean' || fault.startsWith('kill')) {
      await elector.exit
      this.start(index)
    }

    const runs = this.runs()
    const previousRun = runs.find((run) => run.token === token) as Run
    const nextRun = runs.find((run) => run.token === next.token) as Run
    const elected = this.electors
      .flatMap((candidate) => candidate.events)
      .find((event) => event.type === 'elected' && event.token === String(next.token))
    const electedMs = Date.parse(String(elected?.time)) - startMs

    const takeover = {
      fault,
      from: token,
      to: next.token,
      electedMs,
      ms: toMs(nextRun.firstNs - startNs),
      gapMs: toMs(nextRun.firstNs - previousRun.lastNs),
    }

    this.takeovers.push(takeover)
    return takeover
  }

  async stop(): Promise<void> {
    for (const elector of this.electors) {
      const { guards, workers } = elector.family()
      for (const pid of [...guards, ...workers]) this.#family.add(pid)
      await elector.end()
    }

    signal([...this.#family], 'SIGCONT')
    this.resource.stop()
    rmSync(this.directory, { recursive: true, force: true })
  }

  get family(): number[] {
    return [...this.#family]
  }
}

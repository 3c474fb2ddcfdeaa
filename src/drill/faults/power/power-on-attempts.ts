import { monotonicMs } from '../../../base/clock.js'
import { describeError } from '../../../base/describe-error.js'
import type { PowerSwitch } from './power-switch.js'

/** A cloud refuses to start an instance that is still stopping, so one attempt is not enough. */
const maxFailures = 3

/** The first pause after a command that succeeded, in heartbeat timeouts: a minute with a Lease. */
const firstPause = 4

/**
 * Decides when to turn a machine on again. A command can also succeed without an effect, as when a
 * BMC is still cutting the power, so it is repeated after longer and longer pauses.
 */
export class PowerOnAttempts {
  #dueMs = 0
  #failures: string[] = []
  #pauseMs: number | undefined

  constructor(
    private readonly powerSwitch: PowerSwitch,
    private readonly machine: string,
    private readonly heartbeatTimeoutMs: number,
  ) {}

  /** The last failure, once the command has never succeeded and is not tried again. */
  get finalFailure(): string | undefined {
    return monotonicMs() >= this.#dueMs ? this.#failures[maxFailures - 1] : undefined
  }

  /**
   * Runs the command if it is due. Returns its failure, unless it has succeeded before: many
   * commands fail if the machine is already running.
   */
  async runIfDue(): Promise<string | undefined> {
    if (monotonicMs() < this.#dueMs || this.#failures.length === maxFailures) return undefined

    const failure = await this.powerSwitch.turnOn(this.machine).then(
      () => undefined,
      (error: unknown) => `the command of --power-on ${describeError(error)}`,
    )

    if (failure && this.#pauseMs === undefined) {
      this.#failures.push(failure)
      this.#dueMs = monotonicMs() + this.heartbeatTimeoutMs
      return failure
    }

    this.#pauseMs = this.#pauseMs ? 2 * this.#pauseMs : firstPause * this.heartbeatTimeoutMs
    this.#dueMs = monotonicMs() + this.#pauseMs
    return undefined
  }
}

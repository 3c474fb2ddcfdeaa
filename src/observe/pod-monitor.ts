import { realClock } from '../base/clock.js'
import { fallBackTo } from '../base/trace.js'
import type { ApiAccess, NodeClient } from '../drain/access.js'
import { describePodFailure, type PodFailure, trackStuckPods } from '../drain/stuck-pods.js'

/** Follows the pods of one wait. */
export interface PodMonitor<Client extends NodeClient = NodeClient> {
  /**
   * Call it at each poll. Returns the failures that are final. `read` runs only every few seconds,
   * and if it fails, the evidence counts from the start again.
   */
  findStuck(read: (client: Client) => Promise<PodFailure[]>): Promise<PodFailure[]>
  /** Describes the final failures, or else the gravest others. Empty if none is known. */
  describe(): string
  /** Appends that description to a text, in parentheses. */
  explain(text: string): string
  getElapsedSeconds(): number
}

/** Most waits of a healthy cluster end before the first reading. */
const readIntervalMs = 2000
const maxDescribedFailures = 3

export const monitorPods = <Client extends NodeClient>(
  access: Pick<ApiAccess<Client>, 'api' | 'clock'>,
): PodMonitor<Client> => {
  const { clock = realClock } = access
  const track = trackStuckPods(clock)
  const startedMs = clock.nowMs()
  let readAtMs = startedMs
  let failures: PodFailure[] = []
  let stuck: PodFailure[] = []

  const describe = (): string => {
    const errors = failures.filter(({ kind }) => kind !== 'starting' && kind !== 'terminating')
    const gravest = [stuck, errors].find((list) => list.length > 0) ?? failures
    return gravest.slice(0, maxDescribedFailures).map(describePodFailure).join('; ')
  }

  return {
    findStuck: async (read) => {
      if (clock.nowMs() - readAtMs < readIntervalMs) return []

      const client = await access.api(2000)
      failures = client ? await read(client).catch(fallBackTo([])) : []
      stuck = track(failures)
      readAtMs = clock.nowMs()
      return stuck
    },
    describe,
    explain: (text) => (failures.length > 0 ? `${text} (${describe()})` : text),
    getElapsedSeconds: () => Math.round((clock.nowMs() - startedMs) / 1000),
  }
}

import { monotonicMs } from '../../../base/clock.js'
import { discardError } from '../../../base/trace.js'
import type { EtcdClient } from '../../../client/etcd.js'
import type { Interval } from '../samples.js'

const intervalMs = 200
const deadlineMs = 1000
/** The leader counts as unknown if no member has confirmed it for this long. */
const leaderExpiryMs = 2500

export interface MemberObservation {
  machine: string
  atMs: number
  responded: boolean
  memberId?: string
  /** '0' = the member has no leader. */
  leaderId?: string
  term?: number
  isLearner?: boolean
}

/**
 * Tracks the etcd leader over time from the members' status reports. Only reports with the highest
 * term count.
 */
export class LeaderHistory {
  readonly #observations = new Map<string, MemberObservation>()
  readonly #machinesByMemberId = new Map<string, string>()
  /** The leaders' tenures, oldest first. `label` is the leader's machine. */
  readonly held: (Interval & { term: number })[] = []
  /** Number of new terms since the first observed one. */
  elections = 0
  #term = 0

  see(observation: MemberObservation): void {
    this.#observations.set(observation.machine, observation)
    if (observation.memberId !== undefined) {
      this.#machinesByMemberId.set(observation.memberId, observation.machine)
    }
    if (!observation.responded || observation.term === undefined) return

    if (observation.term > this.#term) {
      if (this.#term > 0) this.elections += observation.term - this.#term
      this.#term = observation.term
    }

    // An older term has ended, even if a member still reports it.
    if (observation.term < this.#term) return
    if (observation.leaderId === undefined || observation.leaderId === '0') return

    const leader = this.#machinesByMemberId.get(observation.leaderId) ?? observation.leaderId
    const lastTenure = this.held.at(-1)
    const isSameLeader = lastTenure?.label === leader || lastTenure?.label === observation.leaderId

    if (lastTenure?.term === observation.term && isSameLeader) {
      // Until the name of a member is known, its id is used.
      lastTenure.label = leader
      lastTenure.toMs = observation.atMs
    } else {
      this.held.push({
        fromMs: observation.atMs,
        toMs: observation.atMs,
        label: leader,
        term: observation.term,
      })
    }
  }

  leader(nowMs: number): string | undefined {
    const lastTenure = this.held.at(-1)
    return lastTenure && nowMs - lastTenure.toMs < leaderExpiryMs ? lastTenure.label : undefined
  }

  observations(): MemberObservation[] {
    return [...this.#observations.values()]
  }

  get term(): number {
    return this.#term
  }
}

export interface EtcdSampler {
  intervals(): Interval[]
  leader(): string | undefined
  /** Latest report of each member. */
  members(): MemberObservation[]
  term(): number
}

/** Queries every etcd member five times a second, independently, until the signal aborts. */
export const sampleEtcd = (
  clients: readonly { machine: string; client: EtcdClient }[],
  signal: AbortSignal,
): EtcdSampler => {
  const history = new LeaderHistory()

  const query = async (machine: string, client: EtcdClient): Promise<void> => {
    const atMs = monotonicMs()
    try {
      const status = await client.status({ deadlineMs, signal })
      const { memberId, leaderId, raftTerm, isLearner } = status
      history.see({ machine, atMs, responded: true, memberId, leaderId, term: raftTerm, isLearner })
    } catch (error) {
      discardError(error)
      if (!signal.aborted) history.see({ machine, atMs, responded: false })
    }
  }

  for (const { machine, client } of clients) {
    let isInFlight = false
    const timer = setInterval(() => {
      // If a member hangs, it is queried again only after its response or timeout.
      if (isInFlight) return

      isInFlight = true
      void query(machine, client).finally(() => {
        isInFlight = false
      })
    }, intervalMs)

    signal.addEventListener('abort', () => clearInterval(timer), { once: true })
  }

  return {
    intervals: () =>
      history.held.map(({ fromMs, toMs, label }) => ({ fromMs, toMs: toMs + intervalMs, label })),
    leader: () => history.leader(monotonicMs()),
    members: () => history.observations(),
    term: () => history.term,
  }
}

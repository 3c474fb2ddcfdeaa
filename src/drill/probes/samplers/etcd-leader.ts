import { monotonicMs } from '../../../base/clock.js'
import { discardError } from '../../../base/trace.js'
import type { EtcdClient } from '../../../client/etcd.js'
import type { Interval } from '../samples.js'

const intervalMs = 200
const deadlineMs = 1000

export interface MemberSight {
  machine: string
  atMs: number
  answered: boolean
  memberId?: string
  /** '0' = the member has no leader. */
  leaderId?: string
  term?: number
  isLearner?: boolean
}

/**
 * The leader over time, from the reports of the members: the one with the highest recent term
 * counts.
 */
export class LeaderRecord {
  readonly #sights = new Map<string, MemberSight>()
  readonly #names = new Map<string, string>()
  readonly held: (Interval & { term: number })[] = []
  /** Number of new terms since the first observed one. */
  elections = 0
  #term = 0

  see(sight: MemberSight): void {
    this.#sights.set(sight.machine, sight)
    if (sight.memberId !== undefined) this.#names.set(sight.memberId, sight.machine)
    if (!sight.answered || sight.term === undefined) return

    if (sight.term > this.#term) {
      if (this.#term > 0) this.elections += sight.term - this.#term
      this.#term = sight.term
    }

    // An older term has ended, even if a member still reports it.
    if (sight.term < this.#term) return

    const leader =
      sight.leaderId === undefined || sight.leaderId === '0'
        ? undefined
        : (this.#names.get(sight.leaderId) ?? sight.leaderId)
    const last = this.held.at(-1)

    if (leader === undefined) return

    if (
      last &&
      last.term === sight.term &&
      (last.label === leader || last.label === sight.leaderId)
    ) {
      // Until the name of a member is known, its id is used.
      last.label = leader
      last.toMs = sight.atMs
    } else {
      this.held.push({ fromMs: sight.atMs, toMs: sight.atMs, label: leader, term: sight.term })
    }
  }

  leader(nowMs: number): string | undefined {
    const last = this.held.at(-1)
    return last && nowMs - last.toMs < 2500 ? last.label : undefined
  }

  sights(): MemberSight[] {
    return [...this.#sights.values()]
  }

  get term(): number {
    return this.#term
  }
}

export interface EtcdSampler {
  intervals(): Interval[]
  leader(): string | undefined
  /** Latest report of each member. */
  members(): MemberSight[]
  term(): number
}

/**
 * Queries every member five times a second, independently, until the signal aborts. `clients` by
 * machine.
 */
export const sampleEtcd = (
  clients: readonly { machine: string; client: EtcdClient }[],
  signal: AbortSignal,
): EtcdSampler => {
  const record = new LeaderRecord()

  const query = async (machine: string, client: EtcdClient): Promise<void> => {
    const atMs = monotonicMs()
    try {
      const status = await client.status({ deadlineMs, signal })
      const { memberId, leaderId, raftTerm, isLearner } = status
      record.see({ machine, atMs, answered: true, memberId, leaderId, term: raftTerm, isLearner })
    } catch (error) {
      discardError(error)
      if (!signal.aborted) record.see({ machine, atMs, answered: false })
    }
  }

  for (const { machine, client } of clients) {
    let underWay = false
    const timer = setInterval(() => {
      // If a member hangs, it is queried again only after its response or timeout.
      if (underWay) return

      underWay = true
      void query(machine, client).finally(() => {
        underWay = false
      })
    }, intervalMs)

    signal.addEventListener('abort', () => clearInterval(timer), { once: true })
  }

  return {
    intervals: () =>
      record.held.map(({ fromMs, toMs, label }) => ({ fromMs, toMs: toMs + intervalMs, label })),
    leader: () => record.leader(monotonicMs()),
    members: () => record.sights(),
    term: () => record.term,
  }
}

import { realClock } from '../base/clock.js'
import { until } from '../base/until.js'
import { isReady } from '../client/kubernetes-object.js'
import type { ApiAccess } from './access.js'
import { type Assessment, assess, comesBack, type Departure } from './assess.js'
import { lossesIn } from './losses.js'
import { Placement } from './placement.js'
import { applicationOf, isLeaving, type Pod } from './pods.js'
import { readWorkloads, type Workloads } from './workloads.js'

/** Longer than a reboot may take. */
const otherNodeMs = 1_200_000
/**
 * For a replica that starts. An operator who accepts its loss may know that it never becomes ready.
 */
const replicaMs = { refused: 600_000, accepted: 120_000 }

/** The nodes that are away for a reboot or an upgrade, by all drains with the same access. */
const absences = new WeakMap<ApiAccess, Set<string>>()

/** Lets the nodes go on that wait for this one. */
export const endTurn = (access: ApiAccess, node: string): void =>
  void absences.get(access)?.delete(node)

/** An application with a loss on this node, of which another replica is about to become ready. */
const startingApplication = (
  workloads: Workloads,
  node: string,
  { losses }: Assessment,
): string | undefined => {
  const isStarting = (pod: Pod): boolean => {
    const place = pod.spec?.nodeName
    if (isReady(pod) || isLeaving(pod) || place === node) return false

    return place
      ? workloads.nodes.some((candidate) => candidate.metadata.name === place && isReady(candidate))
      : new Placement(workloads, [node]).place(pod)
  }

  return losses.find(({ application }) =>
    workloads.pods.some((pod) => applicationOf(pod) === application && isStarting(pod)),
  )?.application
}

/**
 * Assesses the drain of a node just before it. Workers reboot and upgrade in batches, so a loss can
 * exist only because another node is away or has just returned. Then this waits for that node and
 * its replicas, without a change. Call `endTurn` when the node is back.
 */
export const waitForTurn = (
  access: ApiAccess,
  node: string,
  departure: Departure,
  onWait: (what: string) => void,
): Promise<Assessment> => {
  const { how, acceptLoss } = departure
  const clock = access.clock ?? realClock
  const away = absences.get(access) ?? new Set<string>()
  absences.set(access, away)

  let waiting = { what: '', sinceMs: 0 }

  const waits = (what: string, limitMs: number): boolean => {
    if (waiting.what !== what) {
      waiting = { what, sinceMs: clock.nowMs() }
      onWait(what)
    }

    return clock.nowMs() - waiting.sinceMs < limitMs
  }

  const attempt = async (): Promise<Assessment | undefined> => {
    const workloads = await readWorkloads(access)
    // Nothing is awaited from here on, so two nodes cannot take their turn at once.
    const assessment = assess(workloads, node, departure)
    if (!comesBack(how)) return assessment

    const others = [...away].filter((name) => name !== node)
    const starting = startingApplication(workloads, node, assessment)
    if (
      others.length > 0 &&
      lossesIn(workloads, [node, ...others], how).some(({ loses }) => loses === 'replica')
    ) {
      if (waits(`${others.join(', ')} to return`, otherNodeMs)) return undefined
    } else if (
      starting &&
      waits(`another replica of ${starting}`, replicaMs[acceptLoss ? 'accepted' : 'refused'])
    ) {
      return undefined
    }

    away.add(node)
    return assessment
  }

  return until(
    { everyMs: 2000, withinMs: Number.POSITIVE_INFINITY, signal: access.signal, clock },
    attempt,
    (last) => {
      throw last
    },
  )
}

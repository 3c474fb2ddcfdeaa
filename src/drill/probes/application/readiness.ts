import type { ApplicationFacts, Replica } from '../../report/application-report.js'
import { listed } from '../../report/format.js'
import { cleanRun } from '../measure.js'
import type { Series } from '../samples.js'

const unreadyInWords = (replicas: readonly Replica[]): string =>
  listed(replicas.slice(0, 3).map(({ pod, state }) => `pod ${pod} is not ready (${state})`))

/** What the objects, or the place from which the requests come, say about failed requests. */
const hintFor = (
  { service, replicas }: ApplicationFacts,
  why: string,
  isLab: boolean,
): string | undefined => {
  if (service === undefined) {
    return isLab
      ? 'requests start in the network of the lab, which has no route and no DNS to the outside'
      : undefined
  }

  if (replicas?.length === 0) return `no pod has the labels that the Service ${service} selects`
  if (replicas?.every(({ ready }) => !ready)) return unreadyInWords(replicas)

  return why === 'connect timeout'
    ? 'a NetworkPolicy may exclude the namespace quorate-system, from which the requests come'
    : undefined
}

/**
 * Why an application cannot take a fault now; undefined if it can. It must answer, and replicas
 * that were ready `before` must be ready again, unless they were removed. `recent`: its latest
 * samples.
 */
export const whyNotReady = (
  facts: ApplicationFacts,
  before: ApplicationFacts | undefined,
  recent: readonly Series[],
  isLab: boolean,
): string | undefined => {
  const samples = recent.flatMap((series) => series.samples).filter((sample) => !sample.void)
  const failed = samples.filter(({ ok }) => !ok)
  const why = failed.at(-1)?.why
  if (why !== undefined) {
    const hint = hintFor(facts, why, isLab)
    return `${failed.length} of ${samples.length} requests failed (${why})${hint ? `; ${hint}` : ''}`
  }

  if (samples.length < cleanRun) {
    return 'no request could be sent; quorate check shows whether the probe pods run'
  }

  const unready = facts.replicas?.filter(({ ready }) => !ready) ?? []
  const readyIn = (some: ApplicationFacts | undefined): number =>
    some?.replicas?.filter(({ ready }) => ready).length ?? 0

  return unready.length > 0 && readyIn(facts) < readyIn(before)
    ? unreadyInWords(unready)
    : undefined
}

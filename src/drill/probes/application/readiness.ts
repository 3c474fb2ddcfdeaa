import { joinNames } from '../../../base/join-names.js'
import { probeNamespace } from '../../../render/probe.js'
import type { ApplicationFacts, Replica } from '../../report/application-report.js'
import { successesToRecover } from '../measure.js'
import type { Series } from '../samples.js'

const describeUnreadyReplicas = (replicas: readonly Replica[]): string =>
  joinNames(replicas.slice(0, 3).map(({ pod, state }) => `pod ${pod} is not ready (${state})`))

/** Suggests a cause of failed requests, from the application's objects or the source network. */
const findFailureHint = (
  { service, replicas }: ApplicationFacts,
  reason: string,
  isLab: boolean,
  senderNamespace: string,
): string | undefined => {
  if (service === undefined) {
    return isLab
      ? 'requests start in the network of the lab, which has no route and no DNS to the outside'
      : undefined
  }

  if (replicas?.length === 0) return `no pod has the labels that the Service ${service} selects`
  if (replicas?.every(({ ready }) => !ready)) return describeUnreadyReplicas(replicas)

  return reason === 'connect timeout'
    ? `a NetworkPolicy may exclude the namespace ${senderNamespace}, from which the requests come`
    : undefined
}

const countReadyReplicas = (facts: ApplicationFacts | undefined): number =>
  facts?.replicas?.filter(({ ready }) => ready).length ?? 0

/**
 * Explains why an application is not ready for a fault, or returns undefined if it is. It must
 * respond, and replicas that were ready in `previousFacts` must be ready again, unless they were
 * removed.
 */
export const explainApplicationNotReady = (
  facts: ApplicationFacts,
  previousFacts: ApplicationFacts | undefined,
  recentSeries: readonly Series[],
  isLab: boolean,
  senderNamespace: string = probeNamespace,
): string | undefined => {
  const samples = recentSeries.flatMap((series) => series.samples).filter((sample) => !sample.void)
  const failures = samples.filter(({ ok }) => !ok)
  const reason = failures.at(-1)?.why
  if (reason !== undefined) {
    const hint = findFailureHint(facts, reason, isLab, senderNamespace)
    return `${failures.length} of ${samples.length} requests failed (${reason})${hint ? `; ${hint}` : ''}`
  }

  if (samples.length < successesToRecover) {
    return 'no request could be sent; quorate check shows whether the probe pods run'
  }

  const unreadyReplicas = facts.replicas?.filter(({ ready }) => !ready) ?? []
  const hasLostReplicas = countReadyReplicas(facts) < countReadyReplicas(previousFacts)

  return unreadyReplicas.length > 0 && hasLostReplicas
    ? describeUnreadyReplicas(unreadyReplicas)
    : undefined
}

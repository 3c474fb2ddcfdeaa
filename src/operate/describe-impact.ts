// Puts the prediction for a failure domain into words, for `quorate doctor` and the dashboard.

import { formatInteger, plural } from '../drill/report/format.js'
import type {
  ClusterFunctionImpact,
  Impact,
  Limitation,
  Outcome,
  Recovery,
  ServiceImpact,
  WorkloadImpact,
} from '../impact/report.js'
import { formatWorkload } from '../impact/workloads.js'
import type { PredictedLoss } from '../model/snapshot.js'

/** Names the first few, and counts the others: "a, b, c and 4 more". */
export const formatNames = (names: readonly string[], maxNames: number): string => {
  if (names.length <= maxNames) return names.join(', ')
  return `${names.slice(0, maxNames).join(', ')} and ${formatInteger(names.length - maxNames)} more`
}

const outcomeTexts: Readonly<Record<Outcome, string>> = {
  automatic: 'returns by itself',
  unknown: 'may not return',
  'needs-fencing': 'needs fencing',
  unschedulable: 'has no place to go',
  blocked: 'is blocked',
  never: 'is not replaced',
}

const describeOutcome = ({ outcome, afterMs }: Recovery): string => {
  if (!afterMs) return outcomeTexts[outcome]

  const [min, max] = [afterMs.min, afterMs.max].map((ms) => formatInteger(ms / 1000))
  return `${outcomeTexts[outcome]} after ${min === max ? max : `${min} to ${max}`} s`
}

const describeRecovery = (recovery: Recovery): Pick<PredictedLoss, 'outcome' | 'cause'> => ({
  outcome: describeOutcome(recovery),
  cause: recovery.message,
})

const functionNames: Readonly<Record<ClusterFunctionImpact['kind'], string>> = {
  'control-plane': 'Control plane',
  dns: 'DNS',
  'admission-webhook': 'Webhook',
  'aggregated-api': 'APIService',
}

const describeFunction = (impact: ClusterFunctionImpact): PredictedLoss => ({
  subject: `${functionNames[impact.kind]} ${impact.name}`,
  effect: impact.message,
  ...describeRecovery(impact.recovery),
  hint: impact.hint,
})

/** The components of the control plane fail for the same reason, so they are one loss. */
const describeFunctions = ({ clusterFunctions }: Impact): PredictedLoss[] => {
  const components = clusterFunctions.filter(({ kind }) => kind === 'control-plane')
  const others = clusterFunctions.filter(({ kind }) => kind !== 'control-plane')

  const name = `(${components.map((component) => component.name).join(', ')})`
  const controlPlane = components.slice(0, 1).map((worst) => ({ ...worst, name }))
  return [...controlPlane, ...others].map(describeFunction)
}

/** Omits the pods of the control plane, which are already named as a function of the cluster. */
const listDownWorkloads = ({ workloads, clusterFunctions }: Impact): WorkloadImpact[] => {
  const isComponent = ({ namespace, name }: WorkloadImpact): boolean =>
    namespace === 'kube-system' &&
    clusterFunctions.some((lost) => lost.kind === 'control-plane' && lost.name === name)

  return workloads.filter((workload) => !isComponent(workload))
}

const describeLostReplicas = ({ readyReplicas, lostReplicas }: WorkloadImpact): string => {
  if (lostReplicas < readyReplicas) {
    return `keeps running, but loses ${lostReplicas} of ${readyReplicas} ready replicas`
  }

  return readyReplicas === 1
    ? 'loses its only ready replica'
    : `loses all ${readyReplicas} ready replicas`
}

const describeWorkload = (
  workload: WorkloadImpact,
  services: readonly ServiceImpact[] = [],
): PredictedLoss => {
  const names = services.map(({ name }) => name)
  const noun = names.length === 1 ? 'Service' : 'Services'
  const withServices = names.length > 0 ? `, and with it the ${noun} ${formatNames(names, 3)}` : ''

  return {
    subject: formatWorkload(workload),
    effect: `${describeLostReplicas(workload)}${withServices}`,
    ...describeRecovery(workload.recovery),
    hint: workload.hint,
  }
}

const describeService = (service: ServiceImpact): PredictedLoss => {
  const backends = formatNames(service.workloads.map(formatWorkload), 3)
  return {
    subject: `Service ${service.namespace}/${service.name}`,
    effect: `loses all ready endpoints, which belong to ${backends}`,
    ...describeRecovery(service.recovery),
  }
}

const mayStayDown = ({ outcome }: Recovery): boolean => outcome !== 'automatic'

/** Lasting outages come first, and of those the ones that clients notice through a Service. */
const rankOutage = (recovery: Recovery, hasService: boolean): number =>
  (mayStayDown(recovery) ? 0 : 2) + (hasService ? 0 : 1)

/** A Service that fails and returns with a single workload is named with that workload. */
const describeOutages = (impact: Impact): PredictedLoss[] => {
  const entries = listDownWorkloads(impact).map((workload) => ({
    workload,
    services: [] as ServiceImpact[],
  }))
  const entriesByName = new Map(entries.map((entry) => [formatWorkload(entry.workload), entry]))
  const otherServices: ServiceImpact[] = []

  for (const service of impact.services) {
    const [backend, ...otherBackends] = service.workloads
    const entry = backend && entriesByName.get(formatWorkload(backend))
    const hasSameOutcome = entry?.workload.recovery.outcome === service.recovery.outcome

    if (entry && hasSameOutcome && otherBackends.length === 0) entry.services.push(service)
    else otherServices.push(service)
  }

  const outages = [
    ...entries.map(({ workload, services }) => ({
      loss: describeWorkload(workload, services),
      rank: rankOutage(workload.recovery, services.length > 0),
    })),
    ...otherServices.map((service) => ({
      loss: describeService(service),
      rank: rankOutage(service.recovery, true),
    })),
  ]

  return outages.sort((a, b) => a.rank - b.rank).map(({ loss }) => loss)
}

/** Everything that a failure affects, the worst first. */
export const listLosses = (impact: Impact): PredictedLoss[] => [
  ...describeFunctions(impact),
  ...describeOutages(impact),
  ...impact.degradedWorkloads.map((workload) => describeWorkload(workload)),
]

const functionFailures: Readonly<Record<ClusterFunctionImpact['kind'], string>> = {
  'control-plane': 'the control plane fails',
  dns: 'DNS fails',
  'admission-webhook': 'a webhook rejects requests',
  'aggregated-api': 'an aggregated API fails',
}

const summarizeOutages = (impact: Impact): string[] => {
  const groups = [
    { noun: 'workload', outages: listDownWorkloads(impact) },
    { noun: 'Service', outages: impact.services },
  ].filter(({ outages }) => outages.length > 0)
  if (groups.length === 0) return []

  const subjects = groups.map(({ noun, outages }) => plural(outages.length, noun)).join(' and ')
  const outages = groups.flatMap<{ recovery: Recovery }>((group) => group.outages)
  const phrase = `${subjects} ${outages.length === 1 ? 'goes' : 'go'} down`
  if (outages.every(({ recovery }) => mayStayDown(recovery)))
    return [`${phrase}, and may stay down`]

  const lasting = groups
    .map(({ noun, outages }) => ({
      noun,
      count: outages.filter(({ recovery }) => mayStayDown(recovery)).length,
    }))
    .find(({ count }) => count > 0)

  if (!lasting) return [`${phrase} until replaced`]
  return [phrase, `${plural(lasting.count, lasting.noun)} may stay down`]
}

const summarizeDegraded = ({ workloads, degradedWorkloads: { length } }: Impact): string[] => {
  if (length === 0) return []

  const subject = plural(length, workloads.length > 0 ? 'other' : 'workload')
  return [`${subject} may lack replicas`]
}

/** One line, such as "DNS fails; 2 workloads go down until replaced". */
export const summarizeImpact = (impact: Impact): string => {
  const phrases = [
    ...new Set(impact.clusterFunctions.map(({ kind }) => functionFailures[kind])),
    ...summarizeOutages(impact),
    ...summarizeDegraded(impact),
  ]

  return phrases.join('; ') || 'every workload keeps a ready replica'
}

export const describeLimitation = ({ message, subjects }: Limitation, maxNames: number): string =>
  subjects.length > 0 ? `${message} (${formatNames(subjects, maxNames)})` : message

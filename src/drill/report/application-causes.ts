// Explains why an application given with `--probe` failed, or could fail, from the placement,
// volumes and readiness probes of its pods. Each cause has its message in `says`.

import { joinNames } from '../../base/join-names.js'
import type { ApplicationFacts, Cause, Replica } from './application-report.js'

const listDistinct = (values: readonly (string | undefined)[]): string[] => [
  ...new Set(values.filter((value) => value !== undefined)),
]

const listReadyReplicas = ({ replicas = [] }: ApplicationFacts): Replica[] =>
  replicas.filter(({ ready }) => ready)

/** Finds the smallest failure domain (pod, machine or zone) that contains all replicas. */
const findPlacementCauses = (replicas: readonly Replica[]): Cause[] => {
  const [machine, otherMachine] = listDistinct(replicas.map((replica) => replica.machine))
  const [zone, otherZone] = listDistinct(replicas.map((replica) => replica.zone))
  const hint = 'spread them with topologySpreadConstraints'
  if (replicas.length === 0) return []
  if (replicas.length === 1) {
    return [{ kind: 'one-replica', says: `it has one replica, on ${machine}: run two or more` }]
  }
  if (otherMachine === undefined) {
    return [
      { kind: 'one-machine', says: `all ${replicas.length} replicas run on ${machine}: ${hint}` },
    ]
  }

  if (zone === undefined || otherZone !== undefined) return []

  return [
    { kind: 'one-zone', says: `all ${replicas.length} replicas run in zone ${zone}: ${hint}` },
  ]
}

const findVolumeCauses = (replicas: readonly Replica[]): Cause[] =>
  replicas
    .filter(({ localVolume }) => localVolume !== undefined)
    .map(({ pod, machine, localVolume }) => ({
      kind: 'local-volume',
      says: `pod ${pod} has the local volume ${localVolume}, so it can run only on ${machine}`,
    }))

const findReadinessCauses = (replicas: readonly Replica[]): Cause[] => {
  if (replicas.every(({ hasReadinessProbe }) => hasReadinessProbe)) return []

  const message =
    'it has no readiness probe, so the Service also sends requests to pods that cannot respond'
  return [{ kind: 'no-readiness-probe', says: message }]
}

const findAddressCauses = (machine: string | undefined): Cause[] => {
  if (machine === undefined) return []

  const message = `the address belongs to ${machine}: use one that can move`
  return [{ kind: 'address-of-machine', says: message }]
}

const findExemptionCauses = (replicas: readonly Replica[]): Cause[] =>
  listDistinct(replicas.map(({ failoverExemption }) => failoverExemption)).map((reason) => {
    const [first, ...others] = replicas.filter((replica) => replica.failoverExemption === reason)
    const note = others.length > 0 ? ` (like ${others.length} more)` : ''

    return {
      kind: 'exempt-from-fast-failover',
      says: `pod ${first?.pod}${note} is exempt from fast failover, because ${reason}`,
    }
  })

/**
 * Finds everything in an application's Kubernetes objects that can cause an outage when a machine
 * or zone is lost.
 */
export const findWeaknesses = (facts: ApplicationFacts): Cause[] => {
  const replicas = listReadyReplicas(facts)

  // Without a replica on another machine, no failover helps.
  const isSpread = listDistinct(replicas.map(({ machine }) => machine)).length > 1

  return [
    ...findAddressCauses(facts.machine),
    ...findPlacementCauses(replicas),
    ...findVolumeCauses(replicas),
    ...findReadinessCauses(replicas),
    ...(isSpread ? findExemptionCauses(replicas) : []),
  ]
}

/** Whether the application's address, or all of its ready replicas, are on these machines. */
export const dependsOnMachines = (
  facts: ApplicationFacts,
  machines: readonly string[],
): boolean => {
  const replicas = listReadyReplicas(facts)
  return (
    machines.includes(facts.machine ?? '') ||
    (replicas.length > 0 && replicas.every(({ machine = '' }) => machines.includes(machine)))
  )
}

/**
 * Fast failover helps if these machines lose power, and the application keeps a replica. Says why
 * it has not: the cluster lacks it, or the lost replicas are exempt.
 */
export const findFailoverCauses = (
  facts: ApplicationFacts,
  victims: readonly string[],
): Cause[] => {
  const lostReplicas = listReadyReplicas(facts).filter(({ machine = '' }) =>
    victims.includes(machine),
  )
  if (lostReplicas.length === 0 || dependsOnMachines(facts, victims)) return []
  if (!facts.lacksFastFailover) return findExemptionCauses(lostReplicas)

  const message =
    'fast failover would take the lost replicas out of the Service within seconds: add "fastFailover: true" to spec'
  return [{ kind: 'no-fast-failover', says: message }]
}

/**
 * Why requests failed during a fault on these machines, as far as the objects show it. Never empty.
 */
export const findOutageCauses = (facts: ApplicationFacts, victims: readonly string[]): Cause[] => {
  if (victims.includes(facts.machine ?? '')) return findAddressCauses(facts.machine)
  if (facts.replicas === undefined) {
    return [
      {
        kind: 'unknown',
        says: 'no Service tells which pods serve this address; probe its Service, too',
      },
    ]
  }

  const replicas = listReadyReplicas(facts)
  const lostReplicas = replicas.filter(({ machine = '' }) => victims.includes(machine))
  if (lostReplicas.length === 0) {
    const message =
      'the fault hit none of its replicas, so it depends on something else, such as the API, DNS or another application'
    return [{ kind: 'unknown', says: message }, ...findReadinessCauses(replicas)]
  }

  const lostMachines = joinNames(listDistinct(lostReplicas.map(({ machine }) => machine)))
  const replicaLoss: Cause = {
    kind: 'replica-lost',
    says: `${lostReplicas.length} of ${replicas.length} replicas ran on ${lostMachines}, and a Service uses the pods of an unreachable node until the node is not ready`,
  }
  // If all replicas were lost, their placement is the better explanation.
  const placementCauses =
    lostReplicas.length === replicas.length ? findPlacementCauses(replicas) : []
  const mainCause = placementCauses[0] ?? replicaLoss

  return [mainCause, ...findVolumeCauses(lostReplicas), ...findReadinessCauses(replicas)]
}

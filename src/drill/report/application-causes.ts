import type { ApplicationFacts, Cause, Replica } from './application-report.js'
import { listed } from './format.js'

const distinct = (values: readonly (string | undefined)[]): string[] => [
  ...new Set(values.filter((value) => value !== undefined)),
]

const servingReplicas = ({ replicas = [] }: ApplicationFacts): Replica[] =>
  replicas.filter(({ ready }) => ready)

/** The smallest thing whose loss takes all replicas. */
const placementOf = (replicas: readonly Replica[]): Cause[] => {
  const [machine, otherMachine] = distinct(replicas.map((replica) => replica.machine))
  const [zone, otherZone] = distinct(replicas.map((replica) => replica.zone))
  const spread = 'spread them with topologySpreadConstraints'
  if (replicas.length === 0) return []
  if (replicas.length === 1) {
    return [{ kind: 'one-replica', says: `it has one replica, on ${machine}: run two or more` }]
  }
  if (otherMachine === undefined) {
    return [
      { kind: 'one-machine', says: `all ${replicas.length} replicas run on ${machine}: ${spread}` },
    ]
  }

  if (zone === undefined || otherZone !== undefined) return []

  return [
    { kind: 'one-zone', says: `all ${replicas.length} replicas run in zone ${zone}: ${spread}` },
  ]
}

const volumesOf = (replicas: readonly Replica[]): Cause[] =>
  replicas.flatMap(({ pod, machine, localVolume }) =>
    localVolume === undefined
      ? []
      : [
          {
            kind: 'local-volume',
            says: `pod ${pod} has the local volume ${localVolume}, so it can run only on ${machine}`,
          } as const,
        ],
  )

const readinessOf = (replicas: readonly Replica[]): Cause[] =>
  replicas.some(({ hasReadinessProbe }) => !hasReadinessProbe)
    ? [
        {
          kind: 'no-readiness-probe',
          says: 'it has no readiness probe, so the Service also sends requests to pods that cannot answer',
        },
      ]
    : []

const addressOf = (machine: string | undefined): Cause[] =>
  machine === undefined
    ? []
    : [
        {
          kind: 'address-of-machine',
          says: `the address belongs to ${machine}: use one that can move`,
        },
      ]

/**
 * Everything in the objects of an application that can cause an outage when a machine or a zone is
 * lost.
 */
export const weaknessesOf = (facts: ApplicationFacts): Cause[] => {
  const replicas = servingReplicas(facts)
  return [
    ...addressOf(facts.machine),
    ...placementOf(replicas),
    ...volumesOf(replicas),
    ...readinessOf(replicas),
  ]
}

/** Whether the application had nothing outside these machines. */
export const dependsOn = (facts: ApplicationFacts, machines: readonly string[]): boolean => {
  const replicas = servingReplicas(facts)
  return (
    machines.includes(facts.machine ?? '') ||
    (replicas.length > 0 && replicas.every(({ machine = '' }) => machines.includes(machine)))
  )
}

/**
 * Why requests failed during a fault on these machines, as far as the objects show it. Never empty.
 */
export const causesOf = (facts: ApplicationFacts, victims: readonly string[]): Cause[] => {
  if (victims.includes(facts.machine ?? '')) return addressOf(facts.machine)
  if (facts.replicas === undefined) {
    return [
      {
        kind: 'unknown',
        says: 'no Service tells which pods serve this address; probe its Service, too',
      },
    ]
  }

  const replicas = servingReplicas(facts)
  const lost = replicas.filter(({ machine = '' }) => victims.includes(machine))
  if (lost.length === 0) {
    const says =
      'the fault met none of its replicas, so it depends on something else, such as the API, DNS or another application'
    return [{ kind: 'unknown', says }, ...readinessOf(replicas)]
  }

  const where = listed(distinct(lost.map(({ machine }) => machine)))
  const some: Cause = {
    kind: 'replica-lost',
    says: `${lost.length} of ${replicas.length} replicas ran on ${where}, and a Service uses the pods of a silent node until the node is not ready`,
  }
  const [placement = some] = lost.length === replicas.length ? placementOf(replicas) : []

  return [placement, ...volumesOf(lost), ...readinessOf(replicas)]
}

import { createHash } from 'node:crypto'
import type { Scenario, Workload } from './scenario.js'

type Draft = Omit<Workload, 'name'>

/** The same seed gives the same choices on every computer. */
class Random {
  private draws = 0

  constructor(private readonly seed: number) {}

  /** Both limits are included. */
  integer(min: number, max: number): number {
    const digest = createHash('sha256')
      .update(`${this.seed} ${this.draws++}`)
      .digest()
    return min + (digest.readUInt32BE() % (max - min + 1))
  }

  chance(percent: number): boolean {
    return this.integer(1, 100) <= percent
  }

  pick<const T>(choices: readonly T[]): T {
    return choices[this.integer(0, choices.length - 1)]
  }

  /** One of the choices, or else undefined. */
  maybe<const T>(percent: number, choices: readonly T[]): T | undefined {
    return this.chance(percent) ? this.pick(choices) : undefined
  }
}

const times = <T>(count: number, create: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => create(index))

/** One replica is on the first node, which every scenario drains. */
const placeReplicas = (random: Random, replicas: number, nodeCount: number): number[] => {
  const here = random.integer(0, replicas - 1)
  return times(replicas, (index) => (index === here ? 0 : random.integer(0, nodeCount - 1)))
}

const generateBudget = (random: Random, replicas: number): Workload['budget'] =>
  random.maybe(25, [
    { maxUnavailable: 1 },
    { maxUnavailable: 2 },
    { minAvailable: 1 },
    { minAvailable: Math.max(1, replicas - 1) },
  ])

const generateDeployment = (random: Random, nodeCount: number): Draft => {
  const replicas = random.pick([1, 1, 1, 2, 2, 3, 4, 5])
  const isSingle = replicas === 1

  return {
    kind: 'Deployment',
    nodes: placeReplicas(random, replicas, nodeCount),
    hasService: random.chance(80),
    budget: generateBudget(random, replicas),
    strategy: random.maybe(30, [
      'Recreate',
      { maxSurge: 1, maxUnavailable: 0 },
      { maxSurge: 0, maxUnavailable: 1 },
      { maxSurge: 1, maxUnavailable: 2 },
    ]),
    minReadySeconds: random.maybe(15, [2]),
    isPaused: random.maybe(8, [true]),
    optsOut: random.maybe(10, [true]),
    hasOperator: random.maybe(10, [true]),
    restart: isSingle ? random.maybe(15, ['rejected', 'reverted']) : undefined,
    volume: isSingle
      ? random.maybe(20, ['network', 'node-directory', 'local', 'host-path', 'terminating'])
      : undefined,
    brokenReplicas: random.maybe(15, [[random.integer(0, replicas - 1)]]),
    condition: random.maybe(15, ['bad-image', 'bad-image', 'missing-key', 'leader-only']),
  }
}

const generateStatefulSet = (random: Random, nodeCount: number): Draft => {
  const replicas = random.pick([1, 2, 3, 3, 3, 5])
  const condition = random.maybe(25, ['bad-image', 'bad-image', 'bad-image', 'missing-key'])

  return {
    kind: 'StatefulSet',
    nodes: placeReplicas(random, replicas, nodeCount),
    hasService: true,
    budget: generateBudget(random, replicas),
    podManagementPolicy: random.pick(['OrderedReady', 'Parallel']),
    updateStrategy: random.maybe(40, ['OnDelete', { partition: random.integer(1, replicas) }]),
    volume: random.maybe(50, ['network', 'network', 'local', 'local', 'host-path', 'terminating']),
    brokenReplicas: condition ? undefined : random.maybe(20, [[random.integer(0, replicas - 1)]]),
    condition,
  }
}

const generateReplicaSet = (random: Random, nodeCount: number): Draft => {
  const replicas = random.integer(1, 3)

  return {
    kind: 'ReplicaSet',
    nodes: placeReplicas(random, replicas, nodeCount),
    hasService: random.chance(50),
    budget: generateBudget(random, replicas),
    condition: random.maybe(10, ['bad-image', 'missing-key']),
  }
}

const generateDaemonSet = (random: Random, nodeCount: number): Draft => {
  const nodes = random.chance(15) ? [0] : times(nodeCount, (node) => node)
  const condition = random.maybe(35, ['bad-image'])

  return {
    kind: 'DaemonSet',
    nodes,
    volume: random.maybe(50, ['node-directory']),
    // Otherwise the controller would choose the node on which the rollout gets stuck.
    brokenReplicas: condition && [random.pick(nodes)],
    condition,
  }
}

const generateJob = (random: Random): Draft => ({
  kind: 'Job',
  nodes: [0],
  backoffLimit: random.pick([0, 0, 6]),
  remainingMs: random.maybe(80, [2000, 5000]),
})

/** Replicas that keep apart, on some nodes or on all of them. */
const generateSpreadWorkload = (random: Random, nodeCount: number): Draft => ({
  kind: random.pick(['Deployment', 'StatefulSet']),
  nodes: times(random.integer(1, nodeCount), (node) => node),
  hasService: true,
  hasAntiAffinity: true,
})

const generateRollout = (random: Random, nodeCount: number): Draft => ({
  kind: random.pick(['Deployment', 'StatefulSet']),
  nodes: placeReplicas(random, 3, nodeCount),
  hasService: true,
  condition: 'rolling-out',
})

const generateAnyWorkload = (random: Random, nodeCount: number): Draft => {
  const generate = random.pick([
    ...times(6, () => generateDeployment),
    ...times(4, () => generateStatefulSet),
    generateSpreadWorkload,
    generateRollout,
    generateReplicaSet,
    generateDaemonSet,
    generateJob,
  ])

  return { ...generate(random, nodeCount), hasHighPriority: random.maybe(15, [true]) }
}

/** In a full cluster, an application is ordinary only if it has a ready replica on another node. */
const generateOrdinaryWorkload = (random: Random, nodeCount: number, isFull: boolean): Draft => {
  const lastNode = nodeCount - 1
  const everyNode = times(nodeCount, (node) => node)

  const spread: Draft[] = [
    { kind: 'Deployment', nodes: [lastNode], brokenReplicas: [0], condition: 'new-pods-crash' },
    {
      kind: 'Deployment',
      nodes: [0, 1, lastNode, lastNode],
      brokenReplicas: [random.integer(0, 3)],
    },
    { kind: 'Deployment', nodes: [0, lastNode] },
    { kind: 'Deployment', nodes: [0, 0, lastNode] },
    { kind: 'DaemonSet', nodes: everyNode, volume: 'node-directory' },
  ]
  const needRoom: Draft[] = [
    { kind: 'Deployment', nodes: [0] },
    { kind: 'Deployment', nodes: [0, 0] },
    { kind: 'Deployment', nodes: [0], hasOperator: true, restart: 'reverted' },
    { kind: 'Deployment', nodes: [0], volume: 'node-directory' },
    { kind: 'StatefulSet', nodes: [0], volume: 'network' },
    { kind: 'StatefulSet', nodes: placeReplicas(random, 2, nodeCount), volume: 'network' },
    { kind: 'CronJob', nodes: [0], remainingMs: random.maybe(50, [3000]) },
  ]

  const draft = random.pick(isFull ? spread : [...spread, ...needRoom])
  return { ...draft, hasService: draft.kind === 'Deployment' || draft.kind === 'StatefulSet' }
}

/** Every third seed gives an ordinary cluster. */
export const generateScenario = (seed: number): Scenario => {
  const random = new Random(seed)
  const isOrdinary = seed % 3 === 0
  const kind = random.pick(['drain', 'reboot'])
  const targets = kind === 'reboot' && random.chance(40) ? [0, 1] : [0]
  const nodeCount = targets.length + 2
  const freeSlots = random.maybe(20, isOrdinary ? [0] : [0, 1, 2])

  const generateWorkload = (index: number): Workload => ({
    name: `app${index}`,
    ...(isOrdinary
      ? generateOrdinaryWorkload(random, nodeCount, freeSlots !== undefined)
      : generateAnyWorkload(random, nodeCount)),
    startMs: random.pick([0, 300, 1000, 2500]),
    stopMs: random.pick([0, 300, 1500]),
  })

  return {
    kind,
    nodeCount,
    targets,
    isRebootSlow: kind === 'reboot' ? random.maybe(40, [true]) : undefined,
    freeSlots,
    admissionMs: random.maybe(25, [1000, 2000]),
    hasFullQuota: random.maybe(15, [true]),
    killedAfter: targets.length === 1 ? random.maybe(20, [2, 3, 4, 5, 6, 8]) : undefined,
    isOrdinary,
    workloads: times(random.integer(2, isOrdinary ? 4 : 3), generateWorkload),
  }
}

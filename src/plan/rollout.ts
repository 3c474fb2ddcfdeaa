import { keptMachines } from '../features/takeover/model.js'
import { type Cluster, etcdMachines, type MachineSpec, workers } from '../model/cluster.js'
import { inOrder, type Slot } from './expand.js'
import { gateOf, type Rollout } from './phases.js'

/** State of a cluster in service before a change. */
export interface Serving {
  /** Steps that interrupt a function which their machine provides now. */
  interrupts: ReadonlySet<string>
  /**
   * Machines that do not serve now. They change first and without a gate, because the change may
   * repair them.
   */
  impaired: readonly string[]
  /**
   * Machines with the etcd leader or the virtual IP. They change last among the API machines, so
   * that each of the two moves only once.
   */
  leads: readonly string[]
  /**
   * Machines that could not be observed. They may serve users, so they change after a gate. They
   * change last of their kind, because a worker that does not respond must not prevent the change
   * of the others.
   */
  unseen?: readonly string[]
  /**
   * Whether to change workers first. This is required for a downgrade, because the kubelet must not
   * be newer than an API server.
   */
  nodesFirst?: boolean
  /**
   * Absent if the version of Kubernetes stays the same. Otherwise the order of the machines ensures
   * that no kubelet is newer than an API server.
   */
  versionChange?: 'upgrade' | 'downgrade'
  /** Checks about pods that hold now. They must hold before each batch. */
  holds?: readonly string[]
  /**
   * The change replaces the endpoint, so checks about the endpoint cannot hold during the change.
   */
  newEntry: boolean
  /**
   * Machines that get or lose their etcd member. Meanwhile, the list of members differs from the
   * file.
   */
  movedMembers: readonly string[]
}

/** Machines that change together, and the checks that must hold before. Empty = no gate. */
export interface RolloutBatch {
  machines: string[]
  gate: string[]
}

/**
 * The largest number of workers that change at once: a third. During an upgrade or a reboot, their
 * pods need space on the others. Without this limit, the workers of a cluster without zones would
 * all be cordoned together. The kubelet of an adopted node restarts without a drain, and its pods
 * can be not ready for a moment.
 */
const largestBatch = (cluster: Cluster): number =>
  keptMachines(cluster).length > 0 ? 1 : Math.max(1, Math.floor(workers(cluster).length / 3))

const hasApiServer = ({ roles }: MachineSpec): boolean => roles.includes('control-plane')

/** Phases that start the kubelet of a new worker, and follow it. */
const startsKubelet = ['worker/start', 'nodes/uncordon']

const inParts = <T>(all: readonly T[], size: number): T[][] =>
  Array.from({ length: Math.ceil(all.length / size) }, (_, i) =>
    all.slice(i * size, (i + 1) * size),
  )

const batchesOf = (
  cluster: Cluster,
  rollout: Rollout,
  interrupted: ReadonlySet<string>,
  serving: Serving,
): RolloutBatch[] => {
  const ofPods = rollout.podGate.filter((check) => serving.holds?.includes(check))
  const ofMembers = serving.movedMembers?.length
    ? rollout.gate.filter((check) => check !== 'etcd/members')
    : rollout.gate

  const gate = [
    ...gateOf(cluster, ofMembers),
    ...(serving.newEntry ? [] : rollout.entryGate),
    ...ofPods,
  ]

  const machines = cluster.machines.filter((machine) => interrupted.has(machine.name))
  const isUnseen = (machine: MachineSpec): boolean =>
    serving.unseen?.includes(machine.name) === true

  const healthy = machines.filter((machine) => !serving.impaired.includes(machine.name))
  const place = (machine: MachineSpec): number =>
    isUnseen(machine) ? 2 : serving.leads.includes(machine.name) ? 1 : 0

  const turn = (machine: MachineSpec): number =>
    hasApiServer(machine) === (serving.versionChange === 'upgrade') ? 0 : 1

  const alone = healthy
    .filter((m) => rollout.by(m) === 'machine')
    .sort((a, b) => (serving.versionChange ? turn(a) - turn(b) : 0) || place(a) - place(b))
  const withApi = alone.map((m) => ({ machines: [m.name], gate }))

  const inZones = (some: readonly MachineSpec[]): RolloutBatch[] => {
    const zones = new Map<string | undefined, string[]>()
    for (const { name, zone } of some) zones.set(zone, [...(zones.get(zone) ?? []), name])
    const parts = [...zones.values()].flatMap((names) => inParts(names, largestBatch(cluster)))
    return parts.map((names) => ({ machines: names, gate }))
  }

  const others = healthy.filter((m) => rollout.by(m) === 'zone')
  // The first worker changes alone, so that a harmful change reaches only one.
  const seen = others.filter((other) => !isUnseen(other))
  const nodes = [...inZones(seen.slice(0, 1)), ...inZones(seen.slice(1))]
  const repairs = machines
    .filter((machine) => serving.impaired.includes(machine.name))
    .map((machine) => ({ machines: [machine.name], gate: [] }))

  return [
    ...repairs,
    ...(serving.nodesFirst ? [...nodes, ...withApi] : [...withApi, ...nodes]),
    ...inZones(others.filter(isUnseen)),
  ]
}

/**
 * Adds the dependencies on the nodes that run. They can get pods at any time, also if the change
 * does not interrupt them.
 */
export const withRunningNodes = (slots: readonly Slot[], running: readonly string[]): Slot[] => {
  const idsOf = (phase: string): string[] =>
    slots
      .filter((slot) => slot.phase === phase && running.includes(slot.machine ?? ''))
      .map(({ id }) => id)

  return inOrder(
    slots.map((slot) => ({
      ...slot,
      needs: [...slot.needs, ...(slot.needsIfRunning ?? []).flatMap(idsOf)],
    })),
  )
}

const unpackingPhases = ['machines/upload', 'images/load']

/**
 * Unpacking images keeps a disk busy, and a quorum must write in time. So machines with an etcd
 * member take turns.
 */
export const sparingQuorum = (cluster: Cluster, slots: readonly Slot[]): Slot[] => {
  const members = etcdMachines(cluster).map(({ name }) => name)
  return slots.map((slot) =>
    unpackingPhases.includes(slot.phase) && members.includes(slot.machine ?? '')
      ? { ...slot, lane: 'etcd-disk' }
      : slot,
  )
}

const named = (machines: readonly string[]): string =>
  machines.length > 3 ? `${machines.length} machines` : machines.join(', ')

/**
 * Adds the order of a change to the steps of a cluster in service. A batch starts when the previous
 * one is done and its gate, a separate step, has verified that users are served. After a failed
 * step or gate, nothing else is changed. Machines that the change does not interrupt do not wait.
 * If such a machine provides the API, like a new control plane, the others wait for it.
 */
export const rollOut = (
  cluster: Cluster,
  slots: readonly Slot[],
  serving: Serving,
): { slots: Slot[]; batches: RolloutBatch[] } => {
  const needs = new Map(slots.map((slot) => [slot.id, [...slot.needs]]))
  const gates: Slot[] = []
  const all: RolloutBatch[] = []

  /** Steps of the previous batch, including phases that were rolled out earlier. */
  let before: string[] = []
  for (const group of new Set(slots.flatMap((slot) => slot.rollout?.from ?? []))) {
    const members = slots.filter((slot) => slot.rollout?.from === group)
    const rollout = members[0]?.rollout
    if (!rollout) continue

    const interrupted = new Set(
      members
        .filter((slot) => serving.interrupts.has(slot.id))
        .flatMap((slot) => slot.machine ?? []),
    )

    const batches = batchesOf(cluster, rollout, interrupted, serving)
    const stepsOn = (machines: readonly string[]): string[] =>
      members.filter((slot) => machines.includes(slot.machine ?? '')).map((slot) => slot.id)

    const withApi = cluster.machines
      .filter((machine) => rollout.by(machine) === 'machine')
      .map((machine) => machine.name)

    const joinsLater = (slot: Slot): boolean =>
      serving.versionChange === 'upgrade' &&
      startsKubelet.includes(slot.phase) &&
      cluster.machines.some(
        (machine) =>
          machine.name === slot.machine && !hasApiServer(machine) && !interrupted.has(machine.name),
      )

    const late = members.filter(joinsLater).map((slot) => slot.id)
    const joining = stepsOn(withApi.filter((name) => !interrupted.has(name))).filter(
      (id) => !late.includes(id),
    )
    const ids = new Set(members.map((slot) => slot.id))

    /**
     * Dependencies of the first steps on these machines. Without the role `worker`, a machine has
     * no step of the first phase.
     */
    const neededOn = (machines: readonly string[]): string[] =>
      members
        .filter(
          (slot) =>
            machines.includes(slot.machine ?? '') && !slot.needs.some((need) => ids.has(need)),
        )
        .flatMap((slot) => slot.needs)

    // Before the first interruption, all machines that provide the API must respond.
    const reached = neededOn(withApi.filter((name) => serving.unseen?.includes(name)))
    for (const { machines, gate } of batches) {
      if (gate.length > 0) {
        const first = !gates.some((candidate) => candidate.id.startsWith(`gate/${group}/`))
        const id = `gate/${group}/${machines[0]}`
        const title = `the cluster serves before ${named(machines)} ${machines.length === 1 ? 'is' : 'are'} changed`

        const awaited = [
          ...before,
          ...neededOn(machines),
          ...(first ? [...joining, ...reached] : []),
        ]

        // The gate must run immediately before its batch, so it also depends on everything that the
        // batch depends on.
        const own = members.filter((slot) => machines.includes(slot.machine ?? ''))
        const needsIfChanging = [...new Set(own.flatMap((slot) => slot.needsIfChanging ?? []))]
        gates.push({
          id,
          phase: 'gate',
          stage: 'rollout',
          title,
          needs: [...new Set(awaited)],
          needsIfChanging,
          lane: 'any',
          risk: 'none',
          awaits: true,
          gate,
        })

        before = [id]
      }

      const own = stepsOn(machines)
      for (const step of own) needs.get(step)?.push(...before)
      before = own
    }

    const changed = stepsOn(
      cluster.machines
        .filter((machine) => hasApiServer(machine) && interrupted.has(machine.name))
        .map((machine) => machine.name),
    )

    for (const step of late) needs.get(step)?.push(...changed)
    all.push(...batches)
  }

  const rolled = new Set(
    all.flatMap((batch) => batch.machines).filter((name) => !serving.unseen?.includes(name)),
  )
  const idsOf = new Map<string, string[]>()
  for (const { id, phase, machine = '' } of slots) {
    if (rolled.has(machine)) idsOf.set(phase, [...(idsOf.get(phase) ?? []), id])
  }

  const ordered = [
    ...slots.map((slot) => ({ ...slot, needs: needs.get(slot.id) ?? [] })),
    ...gates,
  ].map((slot) => ({
    ...slot,
    needs: [
      ...slot.needs,
      ...(slot.needsIfChanging ?? []).flatMap((phase) => idsOf.get(phase) ?? []),
    ],
  }))

  return { slots: inOrder(ordered), batches: all }
}

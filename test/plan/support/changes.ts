import fc from 'fast-check'
import type { Cluster, MachineSpec, Role } from '../../../src/model/cluster.js'
import { removalStages } from '../../../src/plan/cluster-removal-phases.js'
import { expandStages, type Slot } from '../../../src/plan/expand.js'
import { buildMachineRemovalStage } from '../../../src/plan/machine-removal-phases.js'
import { maintenanceStages } from '../../../src/plan/maintenance-phases.js'
import { imagesStage, labStage, oneByOne, type Stage } from '../../../src/plan/phases.js'
import { rebootStages } from '../../../src/plan/reboot-phases.js'
import { recoveryStages } from '../../../src/plan/recovery-phases.js'
import { postRestoreStages, restoreStages } from '../../../src/plan/restore-phases.js'
import { planRollout, type ServingState } from '../../../src/plan/rollout.js'
import { demo } from '../../support/demo.js'
import { bootstrap } from './bootstrap.js'

export const commands =
  'build add remove replace move upgrade back reboot update restore recover leave'.split(' ')

/**
 * `dead` does not respond, `impaired` responds but does not serve, and a `moved` machine gets
 * another host.
 */
type MachineState = 'healthy' | 'dead' | 'impaired' | 'new' | 'moved'

/**
 * The states that a command accepts. `replace` gives a machine an empty host, and `move` also adds
 * and removes others.
 */
const listAcceptedStates = (command: string): MachineState[] => {
  if (command === 'build') return ['new']

  const joining: Record<string, MachineState[]> = {
    add: ['new'],
    upgrade: ['new', 'moved'],
    replace: ['moved'],
    move: ['new', 'moved'],
  }

  return ['healthy', 'healthy', 'healthy', 'dead', 'impaired', ...(joining[command] ?? [])]
}

const external = { endpoints: ['https://10.0.0.1:2379'], caFile: '', certFile: '', keyFile: '' }

const hosted = {
  host: demo,
  hostFile: '/host.yaml',
  replicas: 3,
  service: { type: 'NodePort', port: 30443 },
} as const

const topologies: Record<string, { required: Role[][]; rest: Partial<Cluster> }> = {
  stacked: { required: [['control-plane', 'etcd']], rest: {} },
  'separate etcd': { required: [['control-plane'], ['etcd']], rest: {} },
  "user's etcd": { required: [['control-plane']], rest: { etcd: { external } } },
  hosted: { required: [['etcd'], ['worker']], rest: { hosted, balancer: 'node-local' } },
}

const arbitraryHosts = (command: string, roles: Role[], minLength: number) =>
  fc.array(
    fc.record({
      roles: fc
        .subarray<Role>(['worker', 'balancer'])
        .map((extraRoles) => [
          ...new Set([...roles, ...(roles.includes('worker') ? [] : extraRoles)]),
        ]),
      zone: fc.constantFrom('a', 'b', 'c'),
      state: fc.constantFrom(...listAcceptedStates(command)),
      leads: fc.boolean(),
      leaves: fc.boolean(),
      /** Which of its steps interrupt something, as bits. */
      interrupts: fc.nat(2 ** 12 - 1),
    }),
    { minLength, maxLength: 3 },
  )

/** A cluster of any topology, with machines of any role in any state. */
export const situations = (command: string) =>
  fc.constantFrom(...Object.keys(topologies)).chain((topology) =>
    fc.record({
      command: fc.constant(command),
      topology: fc.constant(topology),
      balancer: fc.constantFrom<Cluster['balancer']>(
        'haproxy-keepalived',
        'node-local',
        'external',
      ),
      isLab: fc.boolean(),
      hosts: fc
        .tuple(
          ...topologies[topology].required.map((roles) => arbitraryHosts(command, roles, 1)),
          arbitraryHosts(command, ['balancer'], 0),
          arbitraryHosts(command, ['worker'], 0),
        )
        .map((groups) => groups.flat()),
    }),
  )

export interface Change {
  cluster: Cluster
  slots: Slot[]
  /** Machines that serve only after steps of this change. */
  joining: MachineSpec[]
  leaving: MachineSpec[]
  interrupts: ReadonlySet<string>
  /** Whether the first step has finished before the second one starts. */
  precedes: (first: Slot, second: Slot) => boolean
}

const buildStages = (
  command: string,
  cluster: Cluster,
  leaving: MachineSpec[],
  isLab: boolean,
  dead: string[],
): readonly Stage[] => {
  const buildingStages = [
    ...(leaving.length > 0 ? [buildMachineRemovalStage(cluster, leaving)] : []),
    ...(isLab ? [labStage] : []),
    ...bootstrap,
    imagesStage,
  ]

  const recoverySource = cluster.machines.find(({ roles }) => roles.includes('etcd'))?.name ?? ''
  const trees = {
    reboot: rebootStages(new Set(cluster.machines.map(({ name }) => name))),
    update: maintenanceStages('update', 'Update', 'is updated', ({ machines }) => machines),
    restore: [...buildingStages, ...restoreStages, ...postRestoreStages],
    recover: recoveryStages(recoverySource, dead),
    leave: removalStages,
  }

  return trees[command] ?? buildingStages
}

/**
 * Plans a change with the observations that operate/change/engine.ts and serving.ts make in this
 * situation.
 */
export const planSituation = ({ command, topology, balancer, isLab, hosts }): Change => {
  const namedHosts = hosts.map((host, i) => ({
    ...host,
    name: `m-${i}`,
    address: `10.99.0.${20 + i}`,
  }))
  const removed = ['remove', 'move'].includes(command)
    ? namedHosts.filter((host, i) => i > 0 && host.leaves && host.state !== 'new')
    : []
  const machines = namedHosts.filter((host) => !removed.includes(host))

  const inState = (...states: MachineState[]) =>
    machines.filter(({ state }) => states.includes(state))
  const names = (specs: MachineSpec[]): string[] => specs.map(({ name }) => name)
  const cluster: Cluster = { ...demo, balancer, machines, ...topologies[topology].rest }
  const leaving = [...removed, ...inState('moved')]

  const expanded = expandStages(
    cluster,
    buildStages(command, cluster, leaving, isLab, names(inState('dead'))),
    { isDowngrade: command === 'back' },
  )

  const interrupting = inState('healthy', 'impaired', 'dead').flatMap(
    ({ name, state, interrupts }) =>
      expanded
        .filter((slot) => slot.rollout && slot.machine === name)
        .filter((_, i) => state === 'dead' || (interrupts >> i) & 1),
  )

  // A restore begins again, as a first build does.
  const interrupts = new Set(command === 'restore' ? [] : interrupting.map(({ id }) => id))
  const isNode = ({ roles }: MachineSpec): boolean =>
    roles.includes('worker') || roles.includes('control-plane')

  const isMoving = command === 'upgrade' && inState('moved').length > 0
  const serving: ServingState = {
    interrupts,
    impaired: names(inState('impaired')),
    unobserved: names(inState('dead')),
    leaders: names(machines.filter(({ leads }) => leads)),
    // The previous host of a moved machine still serves when the change is planned. In an upgrade,
    // the new one joins after the gates.
    passingChecks:
      inState('new', 'dead', 'impaired').some(isNode) || isMoving ? [] : oneByOne.podGate,
    replacesEndpoint: false,
    etcdRoleChanges: [],
    ...(command === 'upgrade' ? { versionChange: 'upgrade' } : {}),
    ...(command === 'back' ? { versionChange: 'downgrade', nodesFirst: true } : {}),
  }

  const slots = interrupts.size > 0 ? planRollout(cluster, expanded, serving).slots : expanded
  const predecessors = new Map<string, Set<string>>()
  for (const { id, needs } of slots) {
    const ancestors = new Set<string>()
    for (const need of needs) {
      if (!ancestors.has(need)) {
        for (const step of [need, ...(predecessors.get(need) ?? [])]) ancestors.add(step)
      }
    }
    predecessors.set(id, ancestors)
  }

  const precedes = (first: Slot, second: Slot): boolean =>
    predecessors.get(second.id)?.has(first.id) === true

  return { cluster, slots, joining: inState('new', 'moved'), leaving, interrupts, precedes }
}

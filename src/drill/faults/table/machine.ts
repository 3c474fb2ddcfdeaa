import {
  always,
  withEtcdMajority,
  withHost,
  withoutZones,
  withSeparateWorkers,
  withVirtualIp,
  withWorkers,
  withZones,
} from '../conditions.js'
import type { FaultSpec, Mechanism } from '../fault.js'
import { wholeMachines, wholeZones } from '../what-is-lost.js'

const proofs: Record<
  'power' | 'freeze' | 'reboot' | 'power-cycle',
  [inForceWhen: string, goneWhen: string]
> = {
  power: [
    'the machine has no process left, and its SSH port does not respond',
    'it was rebooted: new boot id, SSH responds',
  ],
  freeze: ['its SSH port accepts connections but sends nothing', 'SSH responds, same boot id'],
  reboot: ['SSH no longer responds, or the boot id changed', 'SSH responds, the boot id changed'],
  'power-cycle': [
    'no machine had a process left',
    'every machine was rebooted: new boot id, SSH responds',
  ],
}

type Kind = keyof typeof proofs

/** Time limits until the effect is visible. A clean reboot waits for services to stop. */
const effectWithinMs: Record<Kind, number> = {
  power: 20_000,
  freeze: 20_000,
  reboot: 45_000,
  'power-cycle': 30_000,
}

type Entry = Omit<
  FaultSpec,
  | 'category'
  | 'mechanism'
  | 'inForceWhen'
  | 'goneWhen'
  | 'holdMs'
  | 'settleMs'
  | 'expects'
  | 'labOnly'
> & {
  kind: Kind
  holdMs?: number
  expects?: FaultSpec['expects']
}

const fault = ({ kind, expects, ...rest }: Entry): FaultSpec => ({
  category: 'machine',
  mechanism: { kind } as Mechanism,
  inForceWhen: proofs[kind][0],
  goneWhen: proofs[kind][1],
  expects: { redundancyMs: 180_000, ...expects },
  holdMs: kind === 'freeze' ? 10_000 : 12_000,
  settleMs: 2000,
  effectWithinMs: effectWithinMs[kind],
  // A host can reboot itself. Cutting its power or freezing it requires access from outside.
  ...(kind === 'reboot'
    ? {
        namedOnHosts:
          'a reboot ends the pods of the host without a drain, and a host that does not start needs a repair by hand',
      }
    : { labOnly: true as const }),
  ...rest,
})

const holder = {
  victim: 'virtual IP holder' as const,
  lost: wholeMachines,
  requires: withVirtualIp,
}

const leader = { victim: 'etcd leader' as const, lost: wholeMachines, requires: withEtcdMajority }

const carrier = {
  victim: 'API server behind the endpoint' as const,
  lost: wholeMachines,
  requires: withHost,
  predicted: 'carrier-lost' as const,
}

const worker = {
  victim: 'worker' as const,
  lost: wholeMachines,
  requires: withWorkers,
  predicted: 'nothing' as const,
}

/** Machines as a whole: without power, frozen, rebooted. */
export const machineFaults: readonly FaultSpec[] = [
  fault({
    id: 'holder-power',
    title: 'Power loss of the virtual IP holder',
    description:
      'No FIN, RST or other notice is sent, so clients and the other balancers have to detect the loss.',
    kind: 'power',
    predicted: 'holder-lost',
    ...holder,
  }),
  fault({
    id: 'control-plane-power',
    title: 'Power loss of the control plane with the etcd leader',
    description:
      'The API server, the etcd leader and possibly the active controllers fail at once, without a notice.',
    kind: 'power',
    predicted: 'control-plane-lost',
    expects: { also: { 'Service from a pod': 'pods-entry' } },
    ...leader,
  }),
  fault({
    id: 'worker-power',
    title: 'Power loss of a worker',
    description: 'Its pods are lost. Services must stop using them.',
    kind: 'power',
    ...worker,
  }),
  fault({
    id: 'holder-reboot',
    title: 'Clean reboot of the virtual IP holder',
    description: 'The machine hands the address over while it shuts down.',
    kind: 'reboot',
    predicted: 'holder-stopped',
    ...holder,
  }),
  fault({
    id: 'control-plane-reboot',
    title: 'Clean reboot of the control plane with the etcd leader',
    description: 'What an update of the kernel does.',
    kind: 'reboot',
    predicted: 'control-plane-stopped',
    ...leader,
  }),
  fault({
    id: 'worker-reboot',
    title: 'Clean reboot of a worker',
    description: 'Its pods end and start again.',
    kind: 'reboot',
    ...worker,
  }),
  fault({
    id: 'holder-freeze',
    title: 'Virtual IP holder frozen and thawed',
    description: 'As if a hypervisor paused it. When it continues, it still has the address.',
    kind: 'freeze',
    predicted: 'holder-lost',
    expects: { splitIsTheFault: true, thaws: true },
    ...holder,
  }),
  fault({
    id: 'control-plane-freeze',
    title: 'Control plane with the etcd leader frozen and thawed',
    description:
      'When it continues, it still acts as the leader and has old requests in its queues.',
    kind: 'freeze',
    predicted: 'control-plane-lost',
    ...leader,
  }),
  fault({
    id: 'worker-freeze',
    title: 'Worker frozen and thawed',
    description: 'Its kernel accepts connections, but its pods do not respond.',
    kind: 'freeze',
    ...worker,
  }),
  fault({
    id: 'carrier-power',
    title: 'Power loss of a node of the host',
    description:
      'The node whose API server has the most connections. The proxies must stop using it long before the host cluster marks it NotReady.',
    kind: 'power',
    ...carrier,
  }),
  fault({
    id: 'carrier-freeze',
    title: 'Node of the host frozen and thawed',
    description:
      'The node whose API server has the most connections. Its kernel still accepts connections.',
    kind: 'freeze',
    ...carrier,
  }),
  fault({
    id: 'zone-power',
    title: 'Power loss of a whole zone',
    description: 'All machines of one zone at the same time.',
    victim: 'zone',
    kind: 'power',
    lost: wholeZones,
    predicted: 'zone-lost',
    requires: withZones,
  }),
  fault({
    id: 'machine-power',
    title: 'Power loss of a machine',
    description: 'Once for each machine, because the loss of one proves nothing about another.',
    victim: 'each machine in turn',
    kind: 'power',
    lost: wholeMachines,
    predicted: 'zone-lost',
    requires: withoutZones,
  }),
  fault({
    id: 'control-planes-lost',
    title: 'Power loss of all control planes',
    description:
      'The API is gone for a minute. Pods on workers must keep serving, also when the controllers return.',
    victim: 'every control plane',
    kind: 'power',
    // The API does not survive this, so it proves nothing about the loss of a single machine.
    lost: () => [],
    predicted: 'pods-without-api',
    // Longer than the 50 s after which the controller-manager takes a silent node for lost
    // (--node-monitor-grace-period).
    holdMs: 60_000,
    expects: {
      apiLost: true,
      holderStays: true,
      headline: 'pod to Service to pod',
      also: { DNS: 'dns-without-api' },
      redundancyMs: 240_000,
    },
    requires: withSeparateWorkers,
  }),
  fault({
    id: 'everything-power',
    title: 'Power loss of everything, cold start in random order',
    description:
      'The cluster must start without a virtual IP, DNS or a registry, so circular dependencies would block it.',
    victim: 'every machine',
    kind: 'power-cycle',
    lost: () => [],
    predicted: 'cold-start',
    // A cluster and its hosted cluster took 61 s on two CPUs.
    holdMs: 90_000,
    expects: { redundancyMs: 240_000 },
    requires: always,
  }),
]

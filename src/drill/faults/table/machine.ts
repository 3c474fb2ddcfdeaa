// Whole-machine faults. `FaultSpec` (../fault.ts) documents the fields. The holder is the balancer
// that has the virtual IP.

import { requiresManagedCluster } from '../../../model/condition.js'
import {
  always,
  withAnyVirtualIp,
  withEtcdMajority,
  withHostedControlPlane,
  withoutZones,
  withSeparateWorkers,
  withWorkers,
  withZones,
} from '../conditions.js'
import { losesMachines, losesZones } from '../failure-domains.js'
import type { FaultSpec, Mechanism } from '../fault.js'

type MachineFaultKind = 'power' | 'freeze' | 'reboot' | 'power-cycle'

const proofs: Record<MachineFaultKind, Pick<FaultSpec, 'activeWhen' | 'revertedWhen'>> = {
  power: {
    activeWhen: 'the machine has no process left, and its SSH port does not respond',
    revertedWhen: 'it was rebooted: new boot id, SSH responds',
  },
  freeze: {
    activeWhen: 'its SSH port accepts connections but sends nothing',
    revertedWhen: 'SSH responds, same boot id',
  },
  reboot: {
    activeWhen: 'SSH no longer responds, or the boot id changed',
    revertedWhen: 'SSH responds, the boot id changed',
  },
  'power-cycle': {
    activeWhen: 'no machine had a process left',
    revertedWhen: 'every machine was rebooted: new boot id, SSH responds',
  },
}

/** Time limits until the effect is visible. A clean reboot waits for services to stop. */
const effectWithinMs: Record<MachineFaultKind, number> = {
  power: 20_000,
  freeze: 20_000,
  reboot: 45_000,
  'power-cycle': 30_000,
}

/** A host can reboot itself, and the operator can supply a power switch. */
const limitsOnHosts: Record<MachineFaultKind, Pick<FaultSpec, 'riskOnHosts' | 'labOnly'>> = {
  power: {},
  freeze: { labOnly: true },
  reboot: {
    riskOnHosts:
      "a reboot terminates the host's pods without a drain, and a host that does not start needs manual repair",
  },
  'power-cycle': { labOnly: true },
}

type MachineFaultDefinition = Omit<
  FaultSpec,
  | 'category'
  | 'mechanism'
  | 'activeWhen'
  | 'revertedWhen'
  | 'holdMs'
  | 'settleMs'
  | 'expects'
  | 'labOnly'
> & {
  kind: MachineFaultKind
  holdMs?: number
  expects?: FaultSpec['expects']
}

const defineMachineFault = ({ kind, expects, ...rest }: MachineFaultDefinition): FaultSpec => ({
  category: 'machine',
  mechanism: { kind } as Mechanism,
  ...proofs[kind],
  expects: { redundancyMs: 180_000, ...expects },
  holdMs: kind === 'freeze' ? 10_000 : 12_000,
  settleMs: 2000,
  effectWithinMs: effectWithinMs[kind],
  ...limitsOnHosts[kind],
  ...rest,
})

const holderDefaults = {
  victim: 'virtual IP holder' as const,
  lost: losesMachines,
  requires: withAnyVirtualIp,
}

const leaderDefaults = {
  victim: 'etcd leader' as const,
  lost: losesMachines,
  requires: withEtcdMajority,
}

/** A "carrier" is a node of the host cluster that runs an API server of a hosted control plane. */
const hostNodeDefaults = {
  victim: 'API server behind the endpoint' as const,
  lost: losesMachines,
  requires: withHostedControlPlane,
  predicted: 'carrier-lost' as const,
}

const workerDefaults = {
  victim: 'worker' as const,
  lost: losesMachines,
  requires: withWorkers,
  predicted: 'nothing' as const,
}

/** Faults that power off, freeze or reboot whole machines. */
export const machineFaults: readonly FaultSpec[] = [
  defineMachineFault({
    id: 'holder-power',
    title: 'Power loss of the virtual IP holder',
    description:
      'No FIN, RST or other notice is sent, so clients and the other balancers have to detect the loss.',
    kind: 'power',
    predicted: 'holder-lost',
    ...holderDefaults,
  }),
  defineMachineFault({
    id: 'control-plane-power',
    title: 'Power loss of the control plane with the etcd leader',
    description:
      'The API server, the etcd leader and possibly the active controllers fail at once, without a notice.',
    kind: 'power',
    predicted: 'control-plane-lost',
    expects: { also: { 'Service from a pod': 'pods-entry' } },
    ...leaderDefaults,
  }),
  defineMachineFault({
    id: 'worker-power',
    title: 'Power loss of a worker',
    description: 'Its pods are lost. Services must stop using them.',
    kind: 'power',
    expects: { also: { 'pod to Service to pod': 'worker-lost', DNS: 'worker-lost' } },
    ...workerDefaults,
  }),
  defineMachineFault({
    id: 'holder-reboot',
    title: 'Clean reboot of the virtual IP holder',
    description: 'The machine hands the address over while it shuts down.',
    kind: 'reboot',
    predicted: 'holder-stopped',
    ...holderDefaults,
  }),
  defineMachineFault({
    id: 'control-plane-reboot',
    title: 'Clean reboot of the control plane with the etcd leader',
    description: 'As after a kernel update.',
    kind: 'reboot',
    predicted: 'control-plane-stopped',
    ...leaderDefaults,
  }),
  defineMachineFault({
    id: 'worker-reboot',
    title: 'Clean reboot of a worker',
    description: 'Its pods terminate and restart.',
    kind: 'reboot',
    ...workerDefaults,
  }),
  defineMachineFault({
    id: 'holder-freeze',
    title: 'Virtual IP holder frozen and thawed',
    description: 'As if a hypervisor paused it. When it continues, it still has the address.',
    kind: 'freeze',
    predicted: 'holder-lost',
    expects: { causesTwoHolders: true, thaws: true },
    ...holderDefaults,
  }),
  defineMachineFault({
    id: 'control-plane-freeze',
    title: 'Control plane with the etcd leader frozen and thawed',
    description:
      'When it continues, it still acts as the leader and has old requests in its queues.',
    kind: 'freeze',
    predicted: 'control-plane-lost',
    ...leaderDefaults,
  }),
  defineMachineFault({
    id: 'worker-freeze',
    title: 'Worker frozen and thawed',
    description: 'Its kernel accepts connections, but its pods do not respond.',
    kind: 'freeze',
    ...workerDefaults,
  }),
  defineMachineFault({
    id: 'carrier-power',
    title: 'Power loss of a node of the host',
    description:
      'The node whose API server has the most connections. The proxies must stop using it long before the host cluster marks it NotReady.',
    kind: 'power',
    ...hostNodeDefaults,
  }),
  defineMachineFault({
    id: 'carrier-freeze',
    title: 'Node of the host frozen and thawed',
    description:
      'The node whose API server has the most connections. Its kernel still accepts connections.',
    kind: 'freeze',
    ...hostNodeDefaults,
  }),
  defineMachineFault({
    id: 'zone-power',
    title: 'Power loss of a whole zone',
    description: 'All machines of one zone at the same time.',
    victim: 'zone',
    kind: 'power',
    lost: losesZones,
    predicted: 'zone-lost',
    requires: withZones,
  }),
  defineMachineFault({
    id: 'machine-power',
    title: 'Power loss of a machine',
    description: 'Once for each machine, because the loss of one proves nothing about another.',
    victim: 'each machine in turn',
    kind: 'power',
    lost: losesMachines,
    predicted: 'zone-lost',
    requires: withoutZones,
  }),
  defineMachineFault({
    id: 'control-planes-lost',
    title: 'Power loss of all control planes',
    description:
      'The API is gone for a minute. Pods on workers must keep serving, also when the controllers return.',
    victim: 'every control plane',
    kind: 'power',
    // The API does not survive this, so it proves nothing about the loss of a single machine.
    lost: () => [],
    predicted: 'pods-without-api',
    // Longer than the 50 s after which the controller-manager considers an unreachable node lost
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
    alsoRequires: [requiresManagedCluster("it needs quorate's test pods")],
  }),
  defineMachineFault({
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

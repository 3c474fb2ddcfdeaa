// The phases that build a cluster, as data. A phase is one task with its dependencies (`needs`),
// and a stage is a titled group of phases. In a running cluster, a rollout changes machines in
// batches, each after a "gate": a wait for health checks. Titles state the result of a phase.

import { needsGuestRoutes } from '../features/hosted/render/guest-routes.js'
import {
  balancers,
  type Cluster,
  controlPlanes,
  etcdMachines,
  getTopology,
  hasEtcdPod,
  hasVirtualIp,
  isHosted,
  type MachineSpec,
  nodes,
  workers,
} from '../model/cluster.js'
import { hasCoredns } from '../model/node.js'
import type { Lane, Risk } from '../model/plan.js'
import type { PhaseId } from './phase-ids.js'

/** Where a phase runs: once for the cluster, or on each selected machine. */
export type PhaseScope = 'cluster' | ((cluster: Cluster) => MachineSpec[])

/**
 * A dependency on another phase: on the same machine (`same`), on all machines (`all`), on the
 * previous machine of this phase (`previous`), on the machines that a rollout changes in batches
 * (`changing`), or on those whose kubelet runs (`running`). The last two have no effect while a
 * cluster is created.
 */
export interface Need {
  phase: PhaseId
  of: 'same' | 'all' | 'previous' | 'changing' | 'running'
}

/** How a phase changes a cluster in service. */
export interface Rollout {
  /** Whether a machine changes alone, or together with others of its zone. */
  by: (machine: MachineSpec) => 'machine' | 'zone'
  /** Checks that must pass before the next batch. */
  gate: readonly string[]
  /** Additional checks, unless the change replaces the API endpoint itself. */
  endpointGate: readonly string[]
  /**
   * Additional checks that are required only if they passed before the change. If they failed, the
   * change may be the repair.
   */
  podGate: readonly string[]
}

/**
 * Machines that provide the API change one at a time. Machines that only run pods follow, zone by
 * zone.
 */
export const apiMachinesAlone: Rollout['by'] = (machine) =>
  machine.roles.some((role) => role !== 'worker') ? 'machine' : 'zone'

/**
 * Selects the gate checks that apply to this cluster. A change interrupts no member of an external
 * etcd, and API servers are ready while it has a quorum. So an external member that is down must
 * not prevent a repair.
 */
export const selectGateChecks = (cluster: Cluster, checks: readonly string[]): string[] =>
  checks.filter((check) => !cluster.etcd.external || !check.startsWith('etcd/'))

/**
 * The standard rollout: API machines one at a time, then workers, with a gate before each batch.
 */
export const oneByOne: Rollout = {
  by: apiMachinesAlone,
  gate: ['etcd/members', 'etcd/one-leader', 'etcd/voting', 'control-plane/ready'],
  endpointGate: [
    'balancer/running',
    'virtual-ip/one-holder',
    'virtual-ip/standby',
    'endpoint/answers',
  ],
  podGate: ['nodes/ready', 'workload/ready', 'workload/service', 'dns/replicas'],
}

/**
 * One phase of building a cluster, as data. The plan, the progress display, the documentation and
 * the runner are all derived from the phases. steps/ implements each phase id: the work, and the
 * check whether it is already done.
 */
export interface Phase {
  id: PhaseId
  title: string
  on: PhaseScope
  needs: Need[]
  /**
   * Replaces `needs` in a downgrade to an older minor version. No kube-proxy and no kubelet may be
   * newer than an API server, so they change first instead of last (see also `nodesFirst` in
   * rollout.ts).
   */
  needsInDowngrade?: Need[]
  /**
   * Earlier phases that usually make this one necessary. If one is pending, the plan shows this
   * phase as pending too.
   */
  follows?: Need[]
  /** Steps in the same lane run one at a time, except in the lane `any`. */
  lane: Lane
  /** The disruption that the plan shows for this phase. */
  risk: Risk
  /** The phase changes nothing and only waits for the result of others. */
  awaits: boolean
  /** False if this cluster does not need the phase. */
  applies?: (cluster: Cluster) => boolean
  /** Without a rollout, the phase runs on all machines at once, even in a cluster in service. */
  rollout?: Rollout
}

/** A titled group of phases. */
export interface Stage {
  id: string
  title: string
  phases: Phase[]
  /** Dependencies that this stage adds to phases of other stages, if it is part of the run. */
  delays?: Partial<Record<PhaseId, Need[]>>
  /** Pods do not work until this stage has ended, so no gate of the run waits for them. */
  interruptsAllPods?: boolean
}

const allMachines = (cluster: Cluster): MachineSpec[] => cluster.machines

export const same = (phase: PhaseId): Need => ({ phase, of: 'same' })
export const all = (phase: PhaseId): Need => ({ phase, of: 'all' })
export const previous = (phase: PhaseId): Need => ({ phase, of: 'previous' })
const changing = (phase: PhaseId): Need => ({ phase, of: 'changing' })
export const running = (phase: PhaseId): Need => ({ phase, of: 'running' })

export const phase = (
  id: PhaseId,
  title: string,
  on: PhaseScope,
  needs: Need[] = [],
  overrides: Partial<Phase> = {},
): Phase => ({
  id,
  title,
  on,
  needs,
  lane: 'any',
  risk: 'none',
  awaits: false,
  ...overrides,
})

const hasManagedEtcd = (cluster: Cluster): boolean => getTopology(cluster) !== 'user-etcd'

/** Control planes without an etcd member. They may have had one before. */
const controlPlanesWithoutEtcd = (cluster: Cluster): MachineSpec[] =>
  controlPlanes(cluster).filter((machine) => !hasEtcdPod(machine))

const standaloneEtcdMachines = (cluster: Cluster): MachineSpec[] =>
  etcdMachines(cluster).filter((machine) => !hasEtcdPod(machine))

const dedicatedWorkers = (cluster: Cluster): MachineSpec[] =>
  workers(cluster).filter((worker) => !worker.roles.includes('control-plane'))

/** Machines that run a proxy: the balancers, or every node. */
const proxyMachines = (cluster: Cluster): MachineSpec[] => {
  if (hasVirtualIp(cluster)) return balancers(cluster)
  return cluster.balancer === 'node-local' ? nodes(cluster) : []
}

const installNeeds = [
  same('machines/upload'),
  same('images/load'),
  same('nodes/drain'),
  changing('machines/upload'),
]

/** These phases stop the control plane of a machine, and set its data aside. */
const afterDataSetAside = [same('restore/stop'), same('recovery/begin'), same('recovery/leave')]
/**
 * The objects in a backup cannot be observed before it is restored, so their phases are planned as
 * pending.
 */
const afterRestore = [all('restore/stop')]

const nodesTitle = 'nodes have their pod subnet, zone and taints'

/** While a worker is drained, its CoreDNS replica may run on a control plane. */
const afterDrains = [all('nodes/drain'), all('reboot/machine')]

/** Runs after the health checks, because a replica may move only to a healthy worker. */
export const dnsPlacementPhase = phase(
  'dns/placement',
  'CoreDNS is up to date, on its preferred nodes',
  'cluster',
  [all('claims/hold')],
  { applies: hasCoredns, follows: afterDrains },
)

/** The first stage for lab machines. */
export const labStage: Stage = {
  id: 'lab',
  title: 'Machines on this computer',
  phases: [phase('lab/boot', 'is created and boots', allMachines, [all('leave/stop')])],
}

/** Only for clusters with images from `quorate image load`. */
export const imagesStage: Stage = {
  id: 'images',
  title: 'Loaded images',
  phases: [phase('images/load', 'has the loaded images', nodes, [same('machines/upload')])],
}

/**
 * The stages of every cluster. Only `needs` determines the order of execution: all control planes
 * start at once, so the total time does not grow with their number. A dependency on a phase that is
 * not part of the run counts as met.
 */
export const coreStages = {
  externalEtcd: {
    id: 'your-etcd',
    title: 'External etcd',
    phases: [
      phase(
        'etcd/usable',
        'the external etcd is reachable, new enough, has a quorum and no alarm',
        'cluster',
        [all('lab/boot')],
        { awaits: true, applies: (cluster) => !hasManagedEtcd(cluster) },
      ),
    ],
  },
  hostCluster: {
    id: 'host',
    title: 'Host cluster',
    phases: [
      phase('hosted/host', 'the host cluster is reachable', 'cluster', [], {
        awaits: true,
        applies: isHosted,
      }),
      phase(
        'hosted/images',
        'nodes of the host cluster have the images',
        'cluster',
        [all('hosted/host')],
        { applies: isHosted },
      ),
      phase(
        'hosted/version',
        'control plane pods run the new version',
        'cluster',
        [all('hosted/images'), changing('machines/upload')],
        {
          applies: isHosted,
          risk: 'restart',
          needsInDowngrade: [
            all('hosted/images'),
            changing('machines/upload'),
            changing('worker/start'),
          ],
        },
      ),
    ],
  },
  machines: {
    id: 'machines',
    title: 'Machines',
    phases: [
      phase(
        'machines/reach',
        'is reachable over SSH',
        allMachines,
        [same('lab/boot'), all('leave/stop')],
        { awaits: true },
      ),
      phase('machines/renew', 'certificates have not expired', allMachines, [
        same('machines/reach'),
      ]),
      phase('machines/upload', 'binaries and images are on the machine', allMachines, [
        same('machines/renew'),
        all('etcd/usable'),
        all('hosted/host'),
      ]),
      // All uploads must succeed first. Otherwise, a failed upload could stop a change in the
      // middle.
      phase(
        'nodes/drain',
        'pods have moved before kubelet changes',
        workers,
        // A kubelet must not be newer than an API server.
        [same('machines/upload'), changing('machines/upload'), all('hosted/version')],
        {
          rollout: oneByOne,
          needsInDowngrade: [same('machines/upload'), changing('machines/upload')],
        },
      ),
      phase('machines/install', 'binaries are installed', allMachines, installNeeds, {
        needsInDowngrade: [...installNeeds, all('cluster/objects')],
        rollout: oneByOne,
      }),
      phase(
        'machines/configure',
        'configuration and certificates are in place',
        allMachines,
        [same('machines/install'), all('balancer/release')],
        { follows: [same('machines/install')], rollout: oneByOne },
      ),
    ],
  },
  balancers: {
    id: 'balancer',
    title: 'Load balancers',
    phases: [
      phase('balancer/peers', 'running load balancers know the new ones', 'cluster', [], {
        applies: hasVirtualIp,
      }),
      phase(
        'balancer/release',
        'machines that lose this role release the virtual IP',
        'cluster',
        [all('balancer/peers'), all('leave/stop')],
        { applies: hasVirtualIp, risk: 'failover' },
      ),
      phase(
        'balancer/start',
        'load balancer is running',
        proxyMachines,
        [same('machines/configure')],
        { risk: 'failover', rollout: oneByOne },
      ),
      phase(
        'balancer/settle',
        'load balancers agree on the virtual IP',
        'cluster',
        [all('balancer/start')],
        { applies: hasVirtualIp, risk: 'failover' },
      ),
      phase(
        'balancer/external',
        'your load balancer reaches an API server',
        'cluster',
        [all('control-plane/answer')],
        { awaits: true, applies: (cluster) => cluster.balancer === 'external' },
      ),
      phase(
        'balancer/retire',
        'previous load balancer is removed',
        allMachines,
        [
          all('worker/start'),
          // Pods must use the new endpoint before the old one is removed.
          all('cluster/objects'),
        ],
        { rollout: oneByOne },
      ),
    ],
  },
  etcd: {
    id: 'etcd',
    title: 'etcd',
    phases: [
      phase(
        'etcd/initialise',
        'data directory holds the member list',
        etcdMachines,
        [same('machines/configure'), all('restore/stop')],
        { follows: afterDataSetAside, applies: hasManagedEtcd, rollout: oneByOne },
      ),
      phase(
        'etcd/start',
        'member runs as a system service',
        standaloneEtcdMachines,
        [same('etcd/initialise')],
        { follows: afterDataSetAside, applies: hasManagedEtcd, rollout: oneByOne },
      ),
    ],
  },
  hostedControlPlane: {
    id: 'hosted',
    title: 'Hosted control plane',
    phases: [
      phase(
        'hosted/routes',
        'nodes of the host cluster have routes to pods',
        'cluster',
        [all('hosted/host')],
        {
          applies: (cluster) =>
            cluster.hosted !== undefined && needsGuestRoutes(cluster, cluster.hosted),
        },
      ),
      phase(
        'hosted/declare',
        'the control plane is declared in the host cluster',
        'cluster',
        [all('hosted/version'), all('etcd/start')],
        { applies: isHosted },
      ),
    ],
  },
  controlPlanes: {
    id: 'control-plane',
    title: 'Control plane',
    phases: [
      phase(
        'control-plane/start',
        'kubelet runs the static pods',
        controlPlanes,
        [same('machines/configure'), same('etcd/initialise'), all('restore/stop')],
        { rollout: oneByOne, follows: afterDataSetAside },
      ),
      phase(
        'control-plane/answer',
        'an API server responds',
        'cluster',
        [all('control-plane/start'), all('hosted/declare'), all('etcd/start')],
        { awaits: true },
      ),
    ],
  },
  workers: {
    id: 'workers',
    title: 'Workers',
    phases: [
      phase('worker/start', 'kubelet runs', dedicatedWorkers, [same('machines/configure')], {
        rollout: oneByOne,
      }),
      phase(
        'nodes/uncordon',
        'node accepts new pods',
        workers,
        [same('worker/start'), same('control-plane/start')],
        { rollout: oneByOne, follows: [same('nodes/drain')] },
      ),
    ],
  },
  etcdMembers: {
    id: 'membership',
    title: 'etcd membership',
    phases: [
      phase(
        'etcd/promote',
        'member votes',
        etcdMachines,
        [same('etcd/start'), same('control-plane/start')],
        { applies: hasManagedEtcd, rollout: oneByOne },
      ),
      // API servers may still use these members until they have restarted.
      phase(
        'etcd/retire',
        'stale members are removed',
        'cluster',
        [all('etcd/promote'), all('control-plane/start')],
        { applies: hasManagedEtcd, lane: 'etcd-membership', risk: 'destructive' },
      ),
      phase(
        'etcd/remove',
        'has no data of a previous member',
        controlPlanesWithoutEtcd,
        [all('etcd/retire')],
        { applies: hasManagedEtcd, risk: 'destructive' },
      ),
    ],
  },
  services: {
    id: 'cluster',
    title: 'Cluster services',
    phases: [
      phase('cluster/nodes', nodesTitle, 'cluster', [all('control-plane/answer')], {
        applies: (cluster) => !isHosted(cluster),
        follows: afterRestore,
      }),
      // A hosted scheduler is already running and would place pods at once. Without this phase, all
      // replicas would start on the first node.
      phase('cluster/nodes-first', nodesTitle, 'cluster', [all('control-plane/answer')], {
        applies: isHosted,
      }),
      phase(
        'cluster/plugin',
        'the network plugin is installed as in your manifest',
        'cluster',
        // flannel reads the annotations of its Node only when it starts.
        [all('control-plane/answer'), all('cluster/nodes'), all('cluster/nodes-first')],
        { applies: (cluster) => cluster.network.plugin.kind === 'manifest' },
      ),
      phase(
        'cluster/objects',
        'kube-proxy, CoreDNS and the test pods are declared',
        'cluster',
        [
          all('control-plane/answer'),
          // The endpoint must exist before pods use it.
          all('balancer/start'),
          all('balancer/settle'),
          all('balancer/external'),
          all('cluster/nodes-first'),
          // kube-proxy must not be newer than the kubelet of its node.
          changing('worker/start'),
          // Pods must not use an image before the nodes have it. A dead worker must not prevent the
          // repair of these objects.
          changing('machines/upload'),
          running('machines/upload'),
        ],
        { needsInDowngrade: [changing('machines/upload')], follows: afterRestore },
      ),
      // Nothing else in the cluster depends on this, so it runs while pods start.
      phase(
        'cluster/kubeadm',
        'the configuration for kubeadm is stored',
        'cluster',
        [all('cluster/objects')],
        { follows: afterRestore, applies: (cluster) => !isHosted(cluster) },
      ),
    ],
  },
  healthChecks: {
    id: 'claims',
    title: 'Health checks',
    phases: [
      phase(
        'claims/hold',
        'all checks pass',
        'cluster',
        [
          all('cluster/nodes'),
          all('cluster/plugin'),
          all('cluster/objects'),
          all('etcd/retire'),
          all('etcd/remove'),
          all('worker/start'),
          all('nodes/uncordon'),
          all('balancer/start'),
          all('balancer/retire'),
          all('hosted/routes'),
          all('restore/follow'),
        ],
        { awaits: true },
      ),
      dnsPlacementPhase,
    ],
  },
} satisfies Record<string, Stage>

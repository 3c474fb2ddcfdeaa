import { hasEtcdPod } from '../../../model/cluster.js'
import { apiServerPort } from '../../../render/endpoint.js'
import { etcdDataDir } from '../../../render/etcd.js'
import { withControlPlaneMachines, withEtcdTools, withStackedEtcd } from '../conditions.js'
import type { FaultContext, FaultSpec, ScriptParameters } from '../fault.js'
import { nothing } from '../what-is-lost.js'

const common = {
  category: 'overload',
  victim: 'every control plane',
  lost: nothing,
  predicted: 'overload',
  // Longer than the leases of the controllers in every profile.
  holdMs: 20_000,
  settleMs: 3000,
  expects: { slow: true, holderStays: true, redundancyMs: 180_000 },
  namedOnHosts: 'it slows down every client of the API',
} as const

const stormParameters = ({ id, cluster, machine, victims }: FaultContext): ScriptParameters => ({
  unit: `quorate-lists-${id}`,
  server: `https://${machine.address}:${cluster.observed?.machines[machine.name]?.apiServer?.port ?? apiServerPort}`,
  parallel: 50,
  most_requests: 100_000,
  most_seconds: 60,
  // The machines of a lab share their CPUs. Half of them stays for the other machines and for the
  // measurement.
  percent_of_computer: machine.ssh ? 0 : Math.ceil(50 / victims.length),
})

/**
 * All control planes are slow at once, so no failover can help. The cluster must stay reachable,
 * lose nothing, and recover.
 */
export const overloadFaults: readonly FaultSpec[] = [
  {
    ...common,
    id: 'overload-processor',
    title: 'All control planes short of CPU time',
    description:
      'Each API server, and the etcd member beside it, gets half of the CPU time that it used before.',
    mechanism: {
      kind: 'script',
      script: 'limit-processor',
      parameters: ({ machine }) => ({
        programs: hasEtcdPod(machine) ? 'kube-apiserver etcd' : 'kube-apiserver',
        percent: 50,
      }),
    },
    inForceWhen: 'the kernel has throttled each of these programs',
    goneWhen: 'their control groups have the previous limits',
    requires: withControlPlaneMachines,
  },
  {
    ...common,
    id: 'overload-disk',
    title: 'Disks of all control planes slow',
    description:
      'Each etcd member can write to its disk ten times a second, as on a cloud volume that has used up its credit.',
    mechanism: {
      kind: 'script',
      script: 'slow-etcd-disk',
      parameters: () => ({ data_dir: etcdDataDir, writes_per_second: 10 }),
    },
    inForceWhen: 'each member reports that a write to its log takes 50 ms or more',
    goneWhen: 'their control groups have no limit for the disk',
    requires: withStackedEtcd,
    alsoRequires: [withEtcdTools],
  },
  {
    ...common,
    id: 'overload-lists',
    title: 'Storm of lists on all API servers',
    description: 'A client without a cache keeps 50 expensive lists open on each API server.',
    mechanism: { kind: 'script', script: 'storm-of-lists', parameters: stormParameters },
    tools: ['curl'],
    inForceWhen: 'each API server has answered lists of the storm, and further ones are sent',
    goneWhen: 'the client has ended',
    requires: withControlPlaneMachines,
  },
]

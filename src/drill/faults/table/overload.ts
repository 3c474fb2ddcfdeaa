import { hasEtcdPod } from '../../../model/cluster.js'
import { apiServerPort } from '../../../render/endpoint.js'
import { etcdDataDir } from '../../../render/etcd.js'
import { withControlPlaneMachines, withEtcdTools, withStackedEtcd } from '../conditions.js'
import { losesNothing } from '../failure-domains.js'
import type { FaultContext, FaultSpec, ScriptParameters } from '../fault.js'

const overloadDefaults = {
  category: 'overload',
  victim: 'every control plane',
  lost: losesNothing,
  predicted: 'overload',
  // Longer than the leader election leases in every timing profile.
  holdMs: 20_000,
  settleMs: 3000,
  expects: { slow: true, holderStays: true, redundancyMs: 180_000 },
  riskOnHosts: 'it slows down every client of the API',
} as const

const buildListStormParameters = ({
  id,
  cluster,
  machine,
  victims,
}: FaultContext): ScriptParameters => {
  const port = cluster.observed?.machines[machine.name]?.apiServer?.port ?? apiServerPort

  return {
    unit: `quorate-lists-${id}`,
    server: `https://${machine.address}:${port}`,
    parallel: 50,
    most_requests: 100_000,
    most_seconds: 60,
    // Lab machines share this computer's CPUs. Leave half for the other machines and the probes.
    percent_of_computer: machine.ssh ? 0 : Math.ceil(50 / victims.length),
  }
}

/**
 * Faults that slow down all control planes at once, so no failover can help. The cluster must stay
 * reachable, lose nothing, and recover.
 */
export const overloadFaults: readonly FaultSpec[] = [
  {
    ...overloadDefaults,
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
    activeWhen: 'the kernel has throttled each of these processes',
    revertedWhen: 'their cgroups have the previous limits',
    requires: withControlPlaneMachines,
  },
  {
    ...overloadDefaults,
    id: 'overload-disk',
    title: 'Disks of all control planes slow',
    description:
      'Each etcd member can write to its disk ten times a second, as on a cloud volume that has used up its credit.',
    mechanism: {
      kind: 'script',
      script: 'slow-etcd-disk',
      parameters: () => ({ data_dir: etcdDataDir, writes_per_second: 10 }),
    },
    activeWhen: 'each member reports that a write to its log takes 50 ms or more',
    revertedWhen: 'their cgroups have no limit for the disk',
    requires: withStackedEtcd,
    alsoRequires: [withEtcdTools],
  },
  {
    ...overloadDefaults,
    id: 'overload-lists',
    title: 'Storm of lists on all API servers',
    description: 'A client without a cache keeps 50 expensive lists open on each API server.',
    mechanism: { kind: 'script', script: 'storm-of-lists', parameters: buildListStormParameters },
    tools: ['curl'],
    activeWhen:
      "each API server has served some of the client's list requests, and more are being sent",
    revertedWhen: 'the client has exited',
    requires: withControlPlaneMachines,
  },
]

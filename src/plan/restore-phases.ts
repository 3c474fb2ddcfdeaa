import { type Cluster, controlPlanes, etcdMachines } from '../model/cluster.js'
import { all, phase, type Stage, same } from './phases.js'

/** Machines with an etcd member or an API server. */
export const listApiAndEtcdMachines = (cluster: Cluster) => {
  const machines = new Set([...controlPlanes(cluster), ...etcdMachines(cluster)])
  return cluster.machines.filter((machine) => machines.has(machine))
}

/**
 * Additional phases of a restore. Phases in plan/phases.ts depend on them. The control plane stops
 * only after all machines are configured and have the snapshot. Then each etcd member starts with
 * the snapshot, as in a new cluster.
 */
export const restoreStages: readonly Stage[] = [
  {
    id: 'restore',
    title: 'Restore',
    phases: [
      phase('restore/upload', 'data is uploaded', etcdMachines, [same('machines/reach')]),
      phase(
        'restore/stop',
        'control plane stops, previous data is kept',
        listApiAndEtcdMachines,
        [all('restore/upload'), all('machines/configure')],
        { risk: 'destructive' },
      ),
    ],
  },
]

/**
 * Phases that run once the restored cluster has started. `apply` runs them too, if the restore was
 * interrupted.
 */
export const postRestoreStages: readonly Stage[] = [
  {
    id: 'restored',
    title: 'Restored cluster',
    phases: [
      phase('restore/alarms', 'etcd has no alarm of the previous cluster', 'cluster', [
        all('control-plane/start'),
        all('etcd/start'),
      ]),
      phase('restore/serve', 'the restored data is in service', 'cluster', [
        all('control-plane/answer'),
        all('restore/alarms'),
      ]),
      phase('restore/follow', 'nodes use the restored data', 'cluster', [
        all('restore/serve'),
        all('worker/start'),
      ]),
    ],
  },
]

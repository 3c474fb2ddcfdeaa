import { type Cluster, etcdMachines } from '../model/cluster.js'
import { all, phase, type Stage } from './phases.js'

/**
 * Stages of a recovery after a lost quorum. One member starts a new cluster with its data. The
 * others remove their data, so the phases in plan/phases.ts add them like new machines.
 */
export const recoveryStages = (best: string, absent: readonly string[]): Stage[] => {
  const others = (cluster: Cluster) =>
    etcdMachines(cluster).filter(
      (machine) => machine.name !== best && !absent.includes(machine.name),
    )

  const source = (cluster: Cluster) =>
    etcdMachines(cluster).filter((machine) => machine.name === best)

  const risk = 'destructive'
  return [
    {
      id: 'recovery',
      title: 'Recovery of etcd',
      phases: [
        phase('recovery/begin', 'new etcd cluster with the data of this member', source, [], {
          risk,
        }),
        phase(
          'recovery/leave',
          'previous etcd data is moved to another directory',
          others,
          [all('recovery/begin')],
          { risk },
        ),
      ],
    },
  ]
}

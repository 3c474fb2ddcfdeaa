import { type Cluster, etcdMachines } from '../model/cluster.js'
import { all, phase, type Stage } from './phases.js'

/**
 * Stages of a recovery after a lost quorum. One member starts a new cluster with its data. The
 * others remove their data, so the phases in plan/phases.ts add them like new machines.
 */
export const recoveryStages = (sourceName: string, absentNames: readonly string[]): Stage[] => {
  const otherMachines = (cluster: Cluster) =>
    etcdMachines(cluster).filter(
      (machine) => machine.name !== sourceName && !absentNames.includes(machine.name),
    )

  const sourceMachine = (cluster: Cluster) =>
    etcdMachines(cluster).filter((machine) => machine.name === sourceName)

  const risk = 'destructive'
  return [
    {
      id: 'recovery',
      title: 'Recovery of etcd',
      phases: [
        phase(
          'recovery/begin',
          'new etcd cluster with the data of this member',
          sourceMachine,
          [],
          { risk },
        ),
        phase(
          'recovery/leave',
          'previous etcd data is moved to another directory',
          otherMachines,
          [all('recovery/begin')],
          { risk },
        ),
      ],
    },
  ]
}

import { type Cluster, type MachineSpec, sameMachine } from './cluster.js'

/** The machines that still run the containerd and the kubelet of the cluster's former owner. */
export const keptMachines = ({ machines }: Cluster): MachineSpec[] => machines.filter(({ keep }) => keep !== undefined)

/** Whether every kubelet has a serving certificate of the cluster's authority. Otherwise, `logs` and `exec` would fail the verification. */
export const verifiesKubelets = (cluster: Cluster): boolean => !cluster.keep?.unverifiedKubelets && keptMachines(cluster).length === 0

/** Whether the cluster keeps something that `quorate upgrade` ends. */
export const keepsPrograms = (cluster: Cluster): boolean => !verifiesKubelets(cluster) || cluster.keep?.kubeProxy !== undefined

/** The machines that get quorate's containerd and kubelet in a change. */
export const releasedMachines = (running: Cluster, wanted: Cluster): MachineSpec[] =>
  wanted.machines.filter((machine) => !machine.keep && keptMachines(running).some((one) => sameMachine(one, machine)))

import { hostedNamespace } from '../../features/hosted/render/names.js'
import { type Cluster, getTopology, type MachineSpec } from '../../model/cluster.js'
import type { StartedBy } from '../../model/observation.js'
import { proxyOf } from './what-is-lost.js'

/** The program that a fault affects, as parameters of guest/faults/program.sh. */
export type Program = {
  /** File name of the program. */
  program: string
  /** The systemd unit that restarts it: its own, or kubelet for pods. */
  unit: string
  /** Namespace of its pods, because pods of several clusters may run on one machine. */
  namespace: string
}

const service = (program: string): Program => ({
  program,
  unit: `${program}.service`,
  namespace: '',
})

const pod = (program: string): Program => ({
  program,
  unit: 'kubelet.service',
  namespace: 'kube-system',
})

export const programs = {
  haproxy: service('haproxy'),
  nginx: service('nginx'),
  kubelet: service('kubelet'),
  containerd: service('containerd'),
  apiServer: pod('kube-apiserver'),
  controllerManager: pod('kube-controller-manager'),
  scheduler: pod('kube-scheduler'),
  kubeProxy: pod('kube-proxy'),
  coreDns: pod('coredns'),
} as const satisfies Record<string, Program>

/** The program as it runs on a machine of an observed cluster, otherwise `usual`. */
export const asFound = (usual: Program, { unit, manifest }: StartedBy = {}): Program => {
  if (unit) return { program: usual.program, unit, namespace: '' }
  return manifest ? pod(usual.program) : usual
}

/** Stacked etcd runs as a pod, external etcd as a systemd unit. */
export const etcdProgram = (cluster: Cluster, { name }: MachineSpec): Program =>
  asFound(
    getTopology(cluster) === 'stacked' ? pod('etcd') : service('etcd'),
    cluster.observed?.machines[name]?.etcd,
  )

export const proxyProgram = (cluster: Cluster, { name }: MachineSpec): Program =>
  asFound(programs[proxyOf(cluster) ?? 'haproxy'], cluster.observed?.machines[name]?.proxy)

/**
 * A program of the control plane. If the control plane is hosted, it runs in a namespace of the
 * host cluster.
 */
export const controlPlaneProgram =
  (program: Program) =>
  (cluster: Cluster): Program =>
    cluster.hosted ? { ...program, namespace: hostedNamespace(cluster.name) } : program

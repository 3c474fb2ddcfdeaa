import { hostedNamespace } from '../../features/hosted/render/names.js'
import { type Cluster, getTopology, type MachineSpec } from '../../model/cluster.js'
import type { StartedBy } from '../../model/observation.js'
import { getManagedProxy } from './failure-domains.js'

/** The process that a fault targets, as parameters of guest/faults/program.sh. */
export type TargetProcess = {
  /** The file name of its binary. */
  program: string
  /** The systemd unit that restarts it: its own, or kubelet for pods. */
  unit: string
  /** Namespace of its pods, because pods of several clusters may run on one machine. */
  namespace: string
}

const toServiceProcess = (binary: string): TargetProcess => ({
  program: binary,
  unit: `${binary}.service`,
  namespace: '',
})

const toPodProcess = (binary: string): TargetProcess => ({
  program: binary,
  unit: 'kubelet.service',
  namespace: 'kube-system',
})

export const targetProcesses = {
  haproxy: toServiceProcess('haproxy'),
  nginx: toServiceProcess('nginx'),
  kubelet: toServiceProcess('kubelet'),
  containerd: toServiceProcess('containerd'),
  apiServer: toPodProcess('kube-apiserver'),
  controllerManager: toPodProcess('kube-controller-manager'),
  scheduler: toPodProcess('kube-scheduler'),
  kubeProxy: toPodProcess('kube-proxy'),
  coreDns: toPodProcess('coredns'),
} as const satisfies Record<string, TargetProcess>

/** Applies how an observed cluster runs the process: as a systemd unit or as a static pod. */
export const withObservedSupervisor = (
  defaults: TargetProcess,
  { unit, manifest }: StartedBy = {},
): TargetProcess => {
  if (unit) return { program: defaults.program, unit, namespace: '' }
  return manifest ? toPodProcess(defaults.program) : defaults
}

/** Stacked etcd runs as a pod, external etcd as a systemd unit. */
export const getEtcdProcess = (cluster: Cluster, { name }: MachineSpec): TargetProcess =>
  withObservedSupervisor(
    getTopology(cluster) === 'stacked' ? toPodProcess('etcd') : toServiceProcess('etcd'),
    cluster.observed?.machines[name]?.etcd,
  )

export const getProxyProcess = (cluster: Cluster, { name }: MachineSpec): TargetProcess =>
  withObservedSupervisor(
    targetProcesses[getManagedProxy(cluster) ?? 'haproxy'],
    cluster.observed?.machines[name]?.proxy,
  )

/**
 * Locates a control plane component. In a hosted control plane, it runs in a namespace of the host
 * cluster.
 */
export const locateControlPlaneProcess =
  (target: TargetProcess) =>
  (cluster: Cluster): TargetProcess =>
    cluster.hosted ? { ...target, namespace: hostedNamespace(cluster.name) } : target

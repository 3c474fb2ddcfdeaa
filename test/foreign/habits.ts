import type { Plugin } from '../plugins/plugins.js'

/** What the owner of a cluster has chosen, apart from its machines and its Kubernetes. */
export interface Habits {
  /** Absent = files/network.yaml. Cilium replaces kube-proxy. */
  plugin?: Plugin
  /** How haproxy and keepalived run on the control planes, with port 8443. */
  entry?: 'services' | 'static pods'
  /** Absent = that of kubeadm. */
  layout?: 'kubespray'
  /**
   * A version of containerd 1, with its format of the configuration. Absent = that of the bundle.
   */
  containerd?: string
  cgroupDriver?: 'systemd'
  /** A user with sudo, in place of the login as root. */
  user?: string
  /** An older version of the worker's kubelet. */
  workerKubelet?: string
}

export const endpointPortOf = ({ entry }: Habits): number => (entry ? 8443 : 6443)
export const hasKubeProxy = ({ plugin }: Habits): boolean => plugin?.name !== 'cilium'

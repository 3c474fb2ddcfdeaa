import type { Plugin } from '../plugins/plugins.js'

/** How the user has set up a cluster, apart from its machines and its Kubernetes version. */
export interface Habits {
  /** Absent = files/network.yaml. Cilium replaces kube-proxy. */
  plugin?: Plugin
  /** How haproxy and keepalived run on the control planes, with port 8443. */
  entry?: 'services' | 'static pods'
  /** Absent = kubeadm's layout. */
  layout?: 'kubespray'
  /** A containerd 1.x version, with its configuration format. Absent = the bundled version. */
  containerd?: string
  cgroupDriver?: 'systemd'
  /** A user with sudo, in place of the login as root. */
  user?: string
  /** An older version of the worker's kubelet. */
  workerKubelet?: string
}

export const getEndpointPort = ({ entry }: Habits): number => (entry ? 8443 : 6443)
export const hasKubeProxy = ({ plugin }: Habits): boolean => plugin?.name !== 'cilium'

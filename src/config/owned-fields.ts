// The kubelet and kube-proxy settings that quorate manages ("owns"), and that a cluster file
// therefore may not override. rules/components.ts reports violations.

import { isMapping } from '../base/merge.js'

/** A setting of a component that quorate depends on. */
export interface OwnedField {
  /** Dotted path in the component's configuration file. */
  field?: string
  flag?: string
  /**
   * The value that quorate sets on existing hosts. A cluster file may repeat exactly this value, so
   * that a configuration copied from kubeadm is accepted.
   */
  allowedValue?: unknown
  /** Why it cannot change, or what to write instead. */
  instead: string
}

const certificatesReason = 'quorate issues and renews the certificates of kubelets'
const pathReason = 'quorate and kubeadm expect this path'
const portReason = 'checks and firewall rules use this port'
const timingReason = 'it follows from spec.timing'
const registrationReason = 'quorate declares the node'
const kindReason = 'quorate writes this version and kind'

export const ownedKubeletFields: readonly OwnedField[] = [
  { field: 'apiVersion', allowedValue: 'kubelet.config.k8s.io/v1beta1', instead: kindReason },
  { field: 'kind', allowedValue: 'KubeletConfiguration', instead: kindReason },
  { field: 'clusterDomain', flag: 'cluster-domain', instead: 'set spec.network.dnsDomain' },
  {
    field: 'cgroupDriver',
    flag: 'cgroup-driver',
    allowedValue: 'systemd',
    instead: 'it must be that of containerd',
  },
  {
    field: 'containerRuntimeEndpoint',
    flag: 'container-runtime-endpoint',
    allowedValue: 'unix:///var/run/containerd/containerd.sock',
    instead: pathReason,
  },
  {
    field: 'staticPodPath',
    flag: 'pod-manifest-path',
    allowedValue: '/etc/kubernetes/manifests',
    instead: pathReason,
  },
  {
    field: 'authentication.x509.clientCAFile',
    flag: 'client-ca-file',
    allowedValue: '/etc/kubernetes/pki/ca.crt',
    instead: certificatesReason,
  },
  {
    field: 'tlsCertFile',
    flag: 'tls-cert-file',
    allowedValue: '/var/lib/kubelet/pki/kubelet.crt',
    instead: certificatesReason,
  },
  {
    field: 'tlsPrivateKeyFile',
    flag: 'tls-private-key-file',
    allowedValue: '/var/lib/kubelet/pki/kubelet.key',
    instead: certificatesReason,
  },
  {
    field: 'serverTLSBootstrap',
    flag: 'rotate-server-certificates',
    allowedValue: false,
    instead: certificatesReason,
  },
  {
    field: 'rotateCertificates',
    flag: 'rotate-certificates',
    allowedValue: true,
    instead: certificatesReason,
  },
  { field: 'enableServer', flag: 'enable-server', allowedValue: true, instead: portReason },
  { field: 'port', flag: 'port', allowedValue: 10_250, instead: portReason },
  { field: 'healthzPort', flag: 'healthz-port', allowedValue: 10_248, instead: portReason },
  {
    field: 'healthzBindAddress',
    flag: 'healthz-bind-address',
    allowedValue: '127.0.0.1',
    instead: portReason,
  },
  {
    field: 'nodeStatusUpdateFrequency',
    flag: 'node-status-update-frequency',
    instead: timingReason,
  },
  { field: 'nodeLeaseDurationSeconds', instead: timingReason },
  { field: 'registerNode', flag: 'register-node', allowedValue: true, instead: registrationReason },
  {
    field: 'registerWithTaints',
    flag: 'register-with-taints',
    instead: 'set taints of the machine',
  },
  { flag: 'node-labels', instead: 'set labels of the machine' },
  { flag: 'node-ip', instead: 'it is the address of the machine' },
  { flag: 'hostname-override', instead: 'it is the name of the machine' },
  { flag: 'cloud-provider', instead: 'set spec.cloudProvider' },
  { flag: 'root-dir', instead: 'mount the disk at /var/lib/kubelet' },
  ...['config', 'config-dir'].map((flag) => ({
    flag,
    instead: 'put the settings in kubelet.config',
  })),
  ...['kubeconfig', 'bootstrap-kubeconfig', 'cert-dir'].map((flag) => ({
    flag,
    instead: certificatesReason,
  })),
  ...['help', 'version'].map((flag) => ({ flag, instead: 'the kubelet would exit immediately' })),
]

export const ownedKubeProxyFields: readonly OwnedField[] = [
  { field: 'apiVersion', allowedValue: 'kubeproxy.config.k8s.io/v1alpha1', instead: kindReason },
  { field: 'kind', allowedValue: 'KubeProxyConfiguration', instead: kindReason },
  { field: 'clusterCIDR', instead: 'set spec.network.podSubnet' },
  {
    field: 'clientConnection.kubeconfig',
    allowedValue: '/var/lib/kube-proxy/kubeconfig.conf',
    instead: pathReason,
  },
  { field: 'healthzBindAddress', allowedValue: '0.0.0.0:10256', instead: portReason },
  { field: 'hostnameOverride', allowedValue: '', instead: 'it is the name of the machine' },
]

/**
 * Finds the value that a configuration sets for a field, and its path. An ancestor that is not a
 * mapping also overrides the field, and is returned instead.
 */
export const findSettingAt = (
  value: unknown,
  [key, ...rest]: readonly string[],
  path: string[] = [],
): { path: string[]; value: unknown } | undefined => {
  if (value === undefined) return undefined
  return key !== undefined && isMapping(value)
    ? findSettingAt(value[key], rest, [...path, key])
    : { path, value }
}

/** The user's settings without those that quorate owns, some of which differ in a lab. */
export const withoutOwned = <Value>(
  settings: Record<string, Value> | undefined,
  ownedFields: readonly OwnedField[],
  kind: 'field' | 'flag',
): Record<string, Value> =>
  Object.fromEntries(
    Object.entries(settings ?? {}).filter(
      ([name]) => !ownedFields.some((setting) => setting[kind] === name),
    ),
  )

import { isMapping } from '../base/merge.js'

/** A setting of a component that quorate depends on. */
export interface OwnedField {
  /** Dotted path in the component's configuration file. */
  field?: string
  flag?: string
  /**
   * What quorate uses on existing hosts. A file may repeat it, as a copy of kubeadm's configuration
   * does.
   */
  allowedValue?: unknown
  /** Why it cannot change, or what to write instead. */
  instead: string
}

const certificates = 'quorate issues and renews the certificates of kubelets'
const files = 'quorate and kubeadm expect this path'
const ports = 'checks and firewall rules use this port'
const timing = 'it follows from spec.timing'
const registration = 'quorate declares the node'
const document = 'quorate writes this version and kind'

export const ownedKubeletFields: readonly OwnedField[] = [
  { field: 'apiVersion', allowedValue: 'kubelet.config.k8s.io/v1beta1', instead: document },
  { field: 'kind', allowedValue: 'KubeletConfiguration', instead: document },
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
    instead: files,
  },
  {
    field: 'staticPodPath',
    flag: 'pod-manifest-path',
    allowedValue: '/etc/kubernetes/manifests',
    instead: files,
  },
  {
    field: 'authentication.x509.clientCAFile',
    flag: 'client-ca-file',
    allowedValue: '/etc/kubernetes/pki/ca.crt',
    instead: certificates,
  },
  {
    field: 'tlsCertFile',
    flag: 'tls-cert-file',
    allowedValue: '/var/lib/kubelet/pki/kubelet.crt',
    instead: certificates,
  },
  {
    field: 'tlsPrivateKeyFile',
    flag: 'tls-private-key-file',
    allowedValue: '/var/lib/kubelet/pki/kubelet.key',
    instead: certificates,
  },
  {
    field: 'serverTLSBootstrap',
    flag: 'rotate-server-certificates',
    allowedValue: false,
    instead: certificates,
  },
  {
    field: 'rotateCertificates',
    flag: 'rotate-certificates',
    allowedValue: true,
    instead: certificates,
  },
  { field: 'enableServer', flag: 'enable-server', allowedValue: true, instead: ports },
  { field: 'port', flag: 'port', allowedValue: 10_250, instead: ports },
  { field: 'healthzPort', flag: 'healthz-port', allowedValue: 10_248, instead: ports },
  {
    field: 'healthzBindAddress',
    flag: 'healthz-bind-address',
    allowedValue: '127.0.0.1',
    instead: ports,
  },
  { field: 'nodeStatusUpdateFrequency', flag: 'node-status-update-frequency', instead: timing },
  { field: 'nodeLeaseDurationSeconds', instead: timing },
  { field: 'registerNode', flag: 'register-node', allowedValue: true, instead: registration },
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
    instead: certificates,
  })),
  ...['help', 'version'].map((flag) => ({ flag, instead: 'the kubelet would exit immediately' })),
]

export const ownedKubeProxyFields: readonly OwnedField[] = [
  { field: 'apiVersion', allowedValue: 'kubeproxy.config.k8s.io/v1alpha1', instead: document },
  { field: 'kind', allowedValue: 'KubeProxyConfiguration', instead: document },
  { field: 'clusterCIDR', instead: 'set spec.network.podSubnet' },
  {
    field: 'clientConnection.kubeconfig',
    allowedValue: '/var/lib/kube-proxy/kubeconfig.conf',
    instead: files,
  },
  { field: 'healthzBindAddress', allowedValue: '0.0.0.0:10256', instead: ports },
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

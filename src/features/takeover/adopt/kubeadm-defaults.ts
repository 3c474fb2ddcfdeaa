// What kubeadm 1.34 to 1.37 writes into static pods by default (kubeadm: phases/controlplane,
// phases/etcd). `quorate adopt` treats every difference from this as the user's customisation.

import { pkiDir } from '../../../model/managed-file.js'

export const staticPods = {
  apiServer: 'kube-apiserver',
  controllerManager: 'kube-controller-manager',
  scheduler: 'kube-scheduler',
  etcd: 'etcd',
} as const

export type StaticPod = keyof typeof staticPods

export interface KubeadmFlags {
  /** quorate depends on these values. */
  fixed: Record<string, string>
  /** The cluster file may override these values. */
  free: Record<string, string>
  /** Flags that follow from other fields of the cluster file. */
  derived: string[]
}

const pkiFlags = (names: Record<string, string>): Record<string, string> =>
  Object.fromEntries(Object.entries(names).map(([flag, name]) => [flag, `${pkiDir}/${name}`]))

const kubeconfigFlags = (name: string): Record<string, string> =>
  Object.fromEntries(
    ['kubeconfig', 'authentication-kubeconfig', 'authorization-kubeconfig'].map((flag) => [
      flag,
      `/etc/kubernetes/${name}.conf`,
    ]),
  )

export const etcdClientFiles = pkiFlags({
  'etcd-cafile': 'etcd/ca.crt',
  'etcd-certfile': 'apiserver-etcd-client.crt',
  'etcd-keyfile': 'apiserver-etcd-client.key',
})

export const kubeadmFlags = (
  pod: StaticPod,
  { name, address }: { name: string; address: string },
  dnsDomain: string,
): KubeadmFlags =>
  ({
    apiServer: {
      fixed: {
        'advertise-address': address,
        'secure-port': '6443',
        ...pkiFlags({
          'client-ca-file': 'ca.crt',
          'kubelet-client-certificate': 'apiserver-kubelet-client.crt',
          'kubelet-client-key': 'apiserver-kubelet-client.key',
          'proxy-client-cert-file': 'front-proxy-client.crt',
          'proxy-client-key-file': 'front-proxy-client.key',
          'requestheader-client-ca-file': 'front-proxy-ca.crt',
          'service-account-key-file': 'sa.pub',
          'service-account-signing-key-file': 'sa.key',
          'tls-cert-file': 'apiserver.crt',
          'tls-private-key-file': 'apiserver.key',
        }),
      },
      free: {
        'allow-privileged': 'true',
        'authorization-mode': 'Node,RBAC',
        'enable-admission-plugins': 'NodeRestriction',
        'enable-bootstrap-token-auth': 'true',
        'kubelet-preferred-address-types': 'InternalIP,ExternalIP,Hostname',
        'requestheader-allowed-names': 'front-proxy-client',
        'requestheader-extra-headers-prefix': 'X-Remote-Extra-',
        'requestheader-group-headers': 'X-Remote-Group',
        'requestheader-username-headers': 'X-Remote-User',
        'service-account-issuer': `https://kubernetes.default.svc.${dnsDomain}`,
      },
      derived: [
        ...Object.keys(etcdClientFiles),
        'etcd-servers',
        'etcd-prefix',
        'endpoint-reconciler-type',
        'bind-address',
        'service-cluster-ip-range',
        'service-node-port-range',
      ],
    },
    controllerManager: {
      fixed: {
        ...kubeconfigFlags('controller-manager'),
        'leader-elect': 'true',
        ...pkiFlags({
          'client-ca-file': 'ca.crt',
          'cluster-signing-cert-file': 'ca.crt',
          'cluster-signing-key-file': 'ca.key',
          'requestheader-client-ca-file': 'front-proxy-ca.crt',
          'root-ca-file': 'ca.crt',
          'service-account-private-key-file': 'sa.key',
        }),
      },
      free: {
        'bind-address': '127.0.0.1',
        controllers: '*,bootstrapsigner,tokencleaner',
        'use-service-account-credentials': 'true',
      },
      derived: ['allocate-node-cidrs', 'cluster-cidr', 'cluster-name', 'service-cluster-ip-range'],
    },
    scheduler: {
      fixed: { ...kubeconfigFlags('scheduler'), 'leader-elect': 'true' },
      free: { 'bind-address': '127.0.0.1' },
      derived: [],
    },
    etcd: {
      fixed: {
        name,
        'data-dir': '/var/lib/etcd',
        'advertise-client-urls': `https://${address}:2379`,
        'initial-advertise-peer-urls': `https://${address}:2380`,
        'listen-client-urls': `https://127.0.0.1:2379,https://${address}:2379`,
        'listen-peer-urls': `https://${address}:2380`,
        'client-cert-auth': 'true',
        'peer-client-cert-auth': 'true',
        ...pkiFlags({
          'cert-file': 'etcd/server.crt',
          'key-file': 'etcd/server.key',
          'peer-cert-file': 'etcd/peer.crt',
          'peer-key-file': 'etcd/peer.key',
          'peer-trusted-ca-file': 'etcd/ca.crt',
          'trusted-ca-file': 'etcd/ca.crt',
        }),
      },
      free: {
        'listen-metrics-urls': 'http://127.0.0.1:2381',
        'snapshot-count': '10000',
        'feature-gates': 'InitialCorruptCheck=true',
        'watch-progress-notify-interval': '5s',
        // The etcd 3.5 names of the previous two flags.
        'experimental-initial-corrupt-check': 'true',
        'experimental-watch-progress-notify-interval': '5s',
      },
      derived: ['initial-cluster', 'initial-cluster-state', 'initial-cluster-token'],
    },
  })[pod]

export const isKubeadmVolume = (name: string): boolean =>
  /^(ca-certs|k8s-certs|kubeconfig|flexvolume-dir|etcd-(data|certs)|etc-pki.*|(etc|usr-share|usr-local-share)-ca-certificates)$/.test(
    name,
  )

const slowProbe = { initialDelaySeconds: 10, periodSeconds: 10, timeoutSeconds: 15 }

/**
 * kubeadm's defaults other than flags, keyed by their paths in the pod. `container` stands for the
 * first container.
 */
export const kubeadmFields = (pod: StaticPod): Record<string, unknown> => {
  const probe = (
    name: string,
    path: string,
    timings: Record<string, number>,
  ): [string, unknown][] =>
    Object.entries({
      ...timings,
      'httpGet.path': path,
      'httpGet.scheme': pod === 'etcd' ? 'HTTP' : 'HTTPS',
    }).map(([field, value]) => [`container.${name}Probe.${field}`, value])

  const livenessPath = pod === 'controllerManager' ? '/healthz' : '/livez'
  return {
    'metadata.name': staticPods[pod],
    'metadata.namespace': 'kube-system',
    'metadata.labels.component': staticPods[pod],
    'metadata.labels.tier': 'control-plane',
    'spec.hostNetwork': true,
    'spec.priority': 2_000_001_000,
    'spec.priorityClassName': 'system-node-critical',
    'spec.securityContext.seccompProfile.type': 'RuntimeDefault',
    'container.resources.requests.cpu': {
      apiServer: '250m',
      controllerManager: '200m',
      scheduler: '100m',
      etcd: '100m',
    }[pod],
    ...(pod === 'etcd' ? { 'container.resources.requests.memory': '100Mi' } : {}),
    ...Object.fromEntries([
      ...probe('liveness', livenessPath, { ...slowProbe, failureThreshold: 8 }),
      ...probe('startup', pod === 'etcd' ? '/readyz' : livenessPath, {
        ...slowProbe,
        failureThreshold: 24,
      }),
      ...probe('readiness', '/readyz', {
        failureThreshold: 3,
        periodSeconds: 1,
        timeoutSeconds: 15,
      }),
    ]),
  }
}

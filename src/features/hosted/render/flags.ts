// The flags of the control plane components when they run as pods in a host cluster.

import { toDurationString } from '../../../base/duration.js'
import { apiServerCount, type Cluster, etcdMachines } from '../../../model/cluster.js'
import type { Timing } from '../../../model/timing.js'
import { watchDrain } from '../../../render/api-server-shutdown.js'
import { mergeComponentParts } from '../../../render/control-plane-parts.js'
import { etcdClientUrl } from '../../../render/etcd.js'
import { endpointReconciler } from '../../../render/kubernetes-service.js'
import { componentByBinary } from '../../../render/part.js'
import { type HostedComponent, hostedFilesDir } from './names.js'

type Flags = Record<string, string | number | boolean | undefined>

const file = (name: string): string => `${hostedFilesDir}/${name}`

/** Health ports of the two components without a Service. */
export const controllerManagerPort = 10_257
export const schedulerPort = 10_259

const apiServerFlags = (cluster: Cluster, timing: Timing): Flags => ({
  // This address is on the loopback interface of every node, so the Service `kubernetes` sends each
  // pod to the proxy on its own node.
  'advertise-address': cluster.endpoint.address,
  'endpoint-reconciler-type': endpointReconciler(cluster),
  'secure-port': cluster.endpoint.port,
  'allow-privileged': true,
  'authorization-mode':
    'authorization-config' in mergeComponentParts(cluster, 'apiServer').flags
      ? undefined
      : 'Node,RBAC',
  'client-ca-file': file('ca.crt'),
  'enable-admission-plugins': 'NodeRestriction',
  'enable-bootstrap-token-auth': true,
  // The Service addresses of the hosted cluster mean other Services in the host cluster, so
  // webhooks and extension API servers are called at their pods.
  'enable-aggregator-routing': true,
  'etcd-cafile': file('etcd-ca.crt'),
  'etcd-certfile': file('apiserver-etcd-client.crt'),
  'etcd-keyfile': file('apiserver-etcd-client.key'),
  'etcd-servers': (
    cluster.etcd.external?.endpoints ?? etcdMachines(cluster).map(etcdClientUrl)
  ).join(','),
  'etcd-readycheck-timeout': toDurationString(timing.etcd.readyCheckMs),
  'etcd-prefix': cluster.etcd.external?.prefix,
  'kubelet-certificate-authority': file('ca.crt'),
  'kubelet-client-certificate': file('apiserver-kubelet-client.crt'),
  'kubelet-client-key': file('apiserver-kubelet-client.key'),
  'kubelet-preferred-address-types': 'InternalIP,ExternalIP,Hostname',
  'proxy-client-cert-file': file('front-proxy-client.crt'),
  'proxy-client-key-file': file('front-proxy-client.key'),
  'requestheader-allowed-names': 'front-proxy-client',
  'requestheader-client-ca-file': file('front-proxy-ca.crt'),
  'requestheader-extra-headers-prefix': 'X-Remote-Extra-',
  'requestheader-group-headers': 'X-Remote-Group',
  'requestheader-username-headers': 'X-Remote-User',
  'service-account-issuer': `https://kubernetes.default.svc.${cluster.network.dnsDomain}`,
  'service-account-key-file': file('sa.pub'),
  'service-account-signing-key-file': file('sa.key'),
  'service-cluster-ip-range': cluster.network.serviceSubnet,
  'service-node-port-range': cluster.network.nodePortRange,
  'tls-cert-file': file('apiserver.crt'),
  'tls-private-key-file': file('apiserver.key'),
  'goaway-chance': apiServerCount(cluster) > 1 ? '0.001' : undefined,
  'shutdown-delay-duration': toDurationString(timing.apiShutdownDelayMs),
  'shutdown-watch-termination-grace-period': watchDrain,
  'default-not-ready-toleration-seconds': Math.round(timing.node.tolerationMs / 1000),
  'default-unreachable-toleration-seconds': Math.round(timing.node.tolerationMs / 1000),
})

const leaderElectionFlags = (timing: Timing): Flags => ({
  'leader-elect': true,
  'leader-elect-lease-duration': toDurationString(timing.lease.durationMs),
  'leader-elect-renew-deadline': toDurationString(timing.lease.renewMs),
  'leader-elect-retry-period': toDurationString(timing.lease.retryMs),
})

const controllerManagerFlags = (cluster: Cluster, timing: Timing): Flags => ({
  ...leaderElectionFlags(timing),
  // Raised as in render/kubeadm.ts: with the default rate limit, a new leader needs seconds to get
  // the tokens of its controllers.
  'kube-api-qps': 200,
  'kube-api-burst': 400,
  'allocate-node-cidrs': cluster.network.plugin.kind !== 'routed',
  'authentication-kubeconfig': file('controller-manager.conf'),
  'authorization-kubeconfig': file('controller-manager.conf'),
  'client-ca-file': file('ca.crt'),
  'cluster-cidr': cluster.network.podSubnet,
  'cluster-name': cluster.name,
  'cluster-signing-cert-file': file('signing-ca.crt'),
  'cluster-signing-key-file': file('ca.key'),
  controllers: '*,bootstrapsigner,tokencleaner',
  kubeconfig: file('controller-manager.conf'),
  'node-monitor-period': toDurationString(timing.node.monitorPeriodMs),
  'node-monitor-grace-period': toDurationString(timing.node.monitorGraceMs),
  'requestheader-client-ca-file': file('front-proxy-ca.crt'),
  'root-ca-file': file('ca.crt'),
  'secure-port': controllerManagerPort,
  'service-account-private-key-file': file('sa.key'),
  'service-cluster-ip-range': cluster.network.serviceSubnet,
  'use-service-account-credentials': true,
})

const schedulerFlags = (_: Cluster, timing: Timing): Flags => ({
  ...leaderElectionFlags(timing),
  'authentication-kubeconfig': file('scheduler.conf'),
  'authorization-kubeconfig': file('scheduler.conf'),
  kubeconfig: file('scheduler.conf'),
  'secure-port': schedulerPort,
})

const flagBuilders: Record<HostedComponent, (cluster: Cluster, timing: Timing) => Flags> = {
  'kube-apiserver': apiServerFlags,
  'kube-controller-manager': controllerManagerFlags,
  'kube-scheduler': schedulerFlags,
}

/**
 * The command line of one component as a pod: kubeadm's flags for a control plane, with
 * replacements for those that do not work in a pod.
 */
export const hostedCommand = (
  component: HostedComponent,
  cluster: Cluster,
  timing: Timing,
): string[] => [
  component,
  ...Object.entries({
    ...flagBuilders[component](cluster, timing),
    ...mergeComponentParts(cluster, componentByBinary[component]).flags,
  })
    .flatMap(([name, value]) => (value === undefined ? [] : [`--${name}=${value}`]))
    .sort(),
]

// The subject, SANs, usages and issuing CA of the leaf certificates in a cluster.

import { isIP } from 'node:net'
import { endpointAddresses, nodeAddresses } from '../features/dual-stack/model.js'
import { hostedApiNames } from '../features/hosted/render/names.js'
import {
  type Cluster,
  controlPlanes,
  endpointNames,
  getTopology,
  hasEtcdPod,
  type MachineSpec,
} from '../model/cluster.js'
import { apiEndpoints } from '../render/endpoint.js'
import { kubernetesServiceIp } from '../render/subnet.js'
import type { CaName } from './cas.js'

/**
 * Content of one leaf certificate. `names` contains DNS names and addresses, which are
 * distinguished by their format.
 */
export interface Subject {
  commonName: string
  organization?: string
  authority: CaName
  usages: ('server' | 'client')[]
  names?: string[]
  /**
   * Whether the certificate is valid as long as its CA. Used if nothing on the machine can renew
   * it.
   */
  lastsAsLongAsCa?: boolean
}

/** kubeadm's group of administrators. Its binding to cluster-admin can be removed. */
export const adminGroup = 'kubeadm:cluster-admins'

const unique = (names: string[]): string[] => [...new Set(names)]

/**
 * Every name of all API servers, so that each certificate is valid for whichever server responds
 * behind the endpoint.
 */
export const apiServerNames = (cluster: Cluster): string[] =>
  unique([
    'kubernetes',
    'kubernetes.default',
    'kubernetes.default.svc',
    `kubernetes.default.svc.${cluster.network.dnsDomain}`,
    'localhost',
    ...controlPlanes(cluster).map((machine) => machine.name),
    kubernetesServiceIp(cluster.network.serviceSubnet),
    '127.0.0.1',
    ...controlPlanes(cluster).map((machine) => machine.address),
    ...endpointAddresses(cluster),
    ...endpointNames(cluster),
    ...(cluster.hosted
      ? [
          ...hostedApiNames(cluster, cluster.hosted),
          ...apiEndpoints(cluster).map((endpoint) => endpoint.address),
        ]
      : []),
  ])

const etcdNames = (machine: MachineSpec): string[] => [
  machine.name,
  'localhost',
  machine.address,
  '127.0.0.1',
  '::1',
]

/** Certificates of a control plane, by kubeadm's file names in /etc/kubernetes/pki. */
export const controlPlaneSubjects = (cluster: Cluster): Record<string, Subject> => ({
  apiserver: {
    commonName: 'kube-apiserver',
    authority: 'ca',
    usages: ['server'],
    names: apiServerNames(cluster),
  },
  'apiserver-kubelet-client': {
    commonName: 'kube-apiserver-kubelet-client',
    organization: adminGroup,
    authority: 'ca',
    usages: ['client'],
  },
  'front-proxy-client': {
    commonName: 'front-proxy-client',
    authority: 'front-proxy-ca',
    usages: ['client'],
  },
})

/**
 * The API server's etcd client certificate. Control planes renew their certificates with kubeadm,
 * and those for etcd only if it runs as a static pod.
 */
export const etcdClientSubject = (cluster: Cluster): Subject => ({
  commonName: 'kube-apiserver-etcd-client',
  authority: 'etcd/ca',
  usages: ['client'],
  lastsAsLongAsCa: getTopology(cluster) !== 'stacked',
})

/**
 * Certificates of an etcd member. Peers connect to each other, so the server and peer certificates
 * have both usages.
 */
export const etcdSubjects = (machine: MachineSpec): Record<string, Subject> => {
  const common = { authority: 'etcd/ca' as const, lastsAsLongAsCa: !hasEtcdPod(machine) }
  const member: Subject = {
    commonName: machine.name,
    usages: ['server', 'client'],
    names: etcdNames(machine),
    ...common,
  }

  return {
    'etcd/server': member,
    'etcd/peer': member,
    'etcd/healthcheck-client': {
      commonName: 'kube-etcd-healthcheck-client',
      usages: ['client'],
      ...common,
    },
  }
}

/**
 * Server certificates of controller-manager and scheduler, for health checks and metrics. Without
 * them, each component creates an RSA key pair at every start, which cannot be verified and delays
 * its election by a quarter of a second.
 */
export const leaseHolderSubjects = (machine: MachineSpec): Record<string, Subject> => {
  const names = [machine.name, 'localhost', machine.address, '127.0.0.1']
  const lastsAsLongAsCa = true
  return {
    'controller-manager/server': {
      commonName: 'kube-controller-manager',
      authority: 'ca',
      usages: ['server'],
      names,
      lastsAsLongAsCa,
    },
    'scheduler/server': {
      commonName: 'kube-scheduler',
      authority: 'ca',
      usages: ['server'],
      names,
      lastsAsLongAsCa,
    },
  }
}

/** Client certificates in the kubeconfig files of a control plane, by file name. */
export const kubeconfigSubjects: Readonly<Record<string, Subject>> = {
  'admin.conf': {
    commonName: 'kubernetes-admin',
    organization: adminGroup,
    authority: 'ca',
    usages: ['client'],
  },
  'controller-manager.conf': {
    commonName: 'system:kube-controller-manager',
    authority: 'ca',
    usages: ['client'],
  },
  'scheduler.conf': { commonName: 'system:kube-scheduler', authority: 'ca', usages: ['client'] },
}

/**
 * Client and server certificate of a kubelet. Kubernetes prescribes name and group of the client
 * certificate for the node authorizer.
 */
export const kubeletSubjects = (machine: MachineSpec): { client: Subject; server: Subject } => {
  const identity = {
    commonName: `system:node:${machine.name}`,
    organization: 'system:nodes',
    authority: 'ca' as const,
  }

  return {
    client: { ...identity, usages: ['client'] },
    server: {
      ...identity,
      usages: ['server'],
      names: [machine.name, ...nodeAddresses(machine)],
      lastsAsLongAsCa: true,
    },
  }
}

/**
 * quorate's own certificates, independent of machines. The first one must work before any role
 * binding exists.
 */
export const operatorSubjects = {
  api: {
    commonName: 'quorate',
    organization: 'system:masters',
    authority: 'ca',
    usages: ['client'],
  },
  user: {
    commonName: 'kubernetes-admin',
    organization: adminGroup,
    authority: 'ca',
    usages: ['client'],
  },
  etcd: { commonName: 'quorate', authority: 'etcd/ca', usages: ['client'] },
} as const satisfies Record<string, Subject>

/** DNS names and addresses separately, each sorted, to compare certificates. */
export const splitNames = (names: readonly string[] = []): { dns: string[]; ip: string[] } => ({
  dns: unique(names.filter((name) => isIP(name) === 0)).sort(),
  ip: unique(names.filter((name) => isIP(name) !== 0)).sort(),
})

// Renders a control plane's kubeadm.yaml, and the patches for the static pods that kubeadm
// generates from it.

import { toDurationString } from '../base/duration.js'
import { formatYaml } from '../base/format-yaml.js'
import { mergeDeeply } from '../base/merge.js'
import { getComponentImage } from '../bundle/pins.js'
import { getComponentVersions } from '../config/component-versions.js'
import { lifetimes } from '../config/lifetimes.js'
import { parseVersion } from '../config/versions.js'
import {
  endpointAddresses,
  nodeAddresses,
  podSubnets,
  serviceSubnets,
} from '../features/dual-stack/model.js'
import { verifiesKubelets } from '../features/takeover/model.js'
import { selectEtcdImage } from '../features/takeover/render.js'
import {
  type Cluster,
  controlPlanes,
  endpointNames,
  getTopology,
  hasEtcdPod,
  listEtcdMembersInUse,
  type MachineSpec,
  workers,
} from '../model/cluster.js'
import { type ManagedFile, pkiDir, signingCaPath } from '../model/managed-file.js'
import { hasCoredns, hasKubeProxy } from '../model/node.js'
import type { Timing } from '../model/timing.js'
import { drainSeconds, watchDrain } from './api-server-shutdown.js'
import { mergeComponentParts } from './control-plane-parts.js'
import { apiServerPort } from './endpoint.js'
import { environmentList, goEnvironment } from './environment.js'
import { etcdClientUrl, etcdDataDir, etcdSettings, etcdUserFlags } from './etcd.js'
import { filesAnnotation, versionAnnotation } from './files-annotation.js'
import { kubeProxyConfiguration } from './kube-proxy.js'
import { kubeletConfiguration } from './kubelet.js'
import { adaptToOldKubelets, getUserKubeletPart, mergeKubeletParts } from './kubelet-parts.js'
import { endpointReconciler } from './kubernetes-service.js'
import type { RenderOptions } from './options.js'
import { type ComponentPart, partsDir } from './part.js'
import { http2Environment } from './systemd.js'

export const kubeadmConfigPath = '/etc/kubernetes/kubeadm.yaml'
export const kubeadmPatchesDir = '/etc/kubernetes/patches'

interface Argument {
  name: string
  value: string
}

type Flag = [name: string, value: string | number | undefined]

/** Converts flags to kubeadm's `extraArgs`. `overrides` replace flags of the same name. */
const toExtraArgs = (
  entries: [name: string, value: string | number | boolean | undefined][],
  overrides: Record<string, string> = {},
): Argument[] => {
  const defaults = entries.filter(([name]) => overrides[name] === undefined)

  return [...defaults, ...Object.entries(overrides)]
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => ({ name, value: String(value) }))
}

/** Keeps ordinary pods away from control planes. */
export const controlPlaneTaint = {
  key: 'node-role.kubernetes.io/control-plane',
  effect: 'NoSchedule',
} as const

/** Control planes run ordinary pods only if there are no workers, or if the file requests it. */
export const getRoleTaints = (
  cluster: Cluster,
  machine: MachineSpec,
): { key: string; effect: 'NoSchedule' }[] =>
  machine.roles.includes('control-plane') &&
  !machine.roles.includes('worker') &&
  workers(cluster).length > 0
    ? [controlPlaneTaint]
    : []

/**
 * The etcd endpoints for an API server that does not use a local member. Sorted, so that reordering
 * the cluster file does not restart the API servers.
 */
const etcdEndpoints = (cluster: Cluster): string[] =>
  (cluster.etcd.external?.endpoints ?? listEtcdMembersInUse(cluster).map(etcdClientUrl)).toSorted()

const etcdSection = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
  options: RenderOptions,
): object => {
  const extraEnvs = environmentList(goEnvironment(options))
  if (!cluster.etcd.external && hasEtcdPod(machine)) {
    return {
      local: {
        imageTag: selectEtcdImage(cluster).tag,
        dataDir: etcdDataDir,
        extraArgs: toExtraArgs(etcdSettings(cluster, timing, true), etcdUserFlags(cluster, true)),
        ...(extraEnvs.length > 0 ? { extraEnvs } : {}),
      },
    }
  }

  return {
    external: {
      endpoints: etcdEndpoints(cluster),
      caFile: `${pkiDir}/etcd/ca.crt`,
      certFile: `${pkiDir}/apiserver-etcd-client.crt`,
      keyFile: `${pkiDir}/apiserver-etcd-client.key`,
    },
  }
}

/**
 * pki/subjects.ts defines the certificate. The pod of controller-manager already has access to the
 * whole directory, the scheduler's has none.
 */
const servingDirectory = (component: 'controller-manager' | 'scheduler'): string =>
  `${pkiDir}/${component}`

const servingFlags = (component: 'controller-manager' | 'scheduler'): [string, string][] => [
  ['tls-cert-file', `${servingDirectory(component)}/server.crt`],
  ['tls-private-key-file', `${servingDirectory(component)}/server.key`],
]

const leaderElectionFlags = (timing: Timing): [string, string][] => [
  ['leader-elect-lease-duration', toDurationString(timing.lease.durationMs)],
  ['leader-elect-renew-deadline', toDurationString(timing.lease.renewMs)],
  ['leader-elect-retry-period', toDurationString(timing.lease.retryMs)],
]

/** The static pod volume with the files that features add to a component. */
export const filesVolume = 'quorate-files'

/**
 * The section of a component: quorate's flags and `volumes`, with what features and the user add.
 */
const componentSection = (
  { flags, environment, files, writes }: Required<ComponentPart>,
  baseFlags: Flag[],
  baseEnvironment: Record<string, string>,
  volumes: object[] = [],
): object => {
  const hostPathVolume = (name: string, path: string, readOnly: boolean): object => ({
    name,
    hostPath: path,
    mountPath: path,
    readOnly,
    pathType: readOnly ? 'Directory' : 'DirectoryOrCreate',
  })

  const extraVolumes = [
    ...volumes,
    ...(files.length > 0 ? [hostPathVolume(filesVolume, partsDir, true)] : []),
    ...writes.map((path, i) => hostPathVolume(`quorate-writes-${i}`, path, false)),
  ]

  return {
    extraArgs: toExtraArgs(baseFlags, flags),
    extraEnvs: environmentList({ ...baseEnvironment, ...environment }),
    ...(extraVolumes.length > 0 ? { extraVolumes } : {}),
  }
}

const listCertSans = (cluster: Cluster): string[] => [
  ...new Set([
    '127.0.0.1',
    'localhost',
    ...endpointAddresses(cluster),
    ...endpointNames(cluster),
    ...controlPlanes(cluster).flatMap(({ name, address }) => [name, address]),
  ]),
]

const apiServerFlags = (cluster: Cluster, machine: MachineSpec, timing: Timing): Flag[] => {
  const tolerationSeconds = Math.round(timing.node.tolerationMs / 1000)
  // The member on this machine has joined, and the API server does not use it yet.
  const bypassesLocalMember = hasEtcdPod(machine) && getTopology(cluster) === 'external-etcd'

  return [
    // An HTTP/2 client would stay on one server forever. A few clients are told to reconnect, and
    // reach another one.
    ['goaway-chance', controlPlanes(cluster).length > 1 ? '0.001' : undefined],
    // /readyz fails this long before the port closes, so that every balancer has detected it.
    ['shutdown-delay-duration', toDurationString(timing.apiShutdownDelayMs)],
    ['shutdown-watch-termination-grace-period', watchDrain],
    ['default-not-ready-toleration-seconds', tolerationSeconds],
    ['default-unreachable-toleration-seconds', tolerationSeconds],
    ['kubelet-certificate-authority', verifiesKubelets(cluster) ? `${pkiDir}/ca.crt` : undefined],
    ['etcd-readycheck-timeout', toDurationString(timing.etcd.readyCheckMs)],
    ['endpoint-reconciler-type', endpointReconciler(cluster)],
    ['etcd-prefix', cluster.etcd.external?.prefix],
    ['etcd-servers', bypassesLocalMember ? etcdEndpoints(cluster).join() : undefined],
    ['service-node-port-range', cluster.network.nodePortRange],
  ]
}

const controllerManagerFlags = (cluster: Cluster, timing: Timing): Flag[] => [
  ...leaderElectionFlags(timing),
  ...servingFlags('controller-manager'),
  ['cluster-signing-cert-file', signingCaPath],
  [
    'cluster-signing-duration',
    // Set only in tests, which shorten certificate lifetimes (config/lifetimes.ts).
    lifetimes.checkEvery === 'day' ? undefined : toDurationString(lifetimes.leafMs),
  ],
  // With the default of 20 requests per second, a new leader needs 5 s for the tokens of its forty
  // controllers before it does any work.
  ['kube-api-qps', 200],
  ['kube-api-burst', 400],
  ['node-monitor-period', toDurationString(timing.node.monitorPeriodMs)],
  ['node-monitor-grace-period', toDurationString(timing.node.monitorGraceMs)],
  // Each node's pod CIDR is declared up front. The controller would assign a different one, later.
  ['allocate-node-cidrs', cluster.network.plugin.kind === 'routed' ? 'false' : undefined],
]

const clusterConfiguration = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
  options: RenderOptions,
): object => {
  const environment = { ...http2Environment(timing), ...goEnvironment(options) }

  return {
    apiVersion: 'kubeadm.k8s.io/v1beta4',
    kind: 'ClusterConfiguration',
    clusterName: cluster.name,
    kubernetesVersion: cluster.kubernetesVersion,
    controlPlaneEndpoint: `${cluster.endpoint.address}:${cluster.endpoint.port}`,
    certificatesDir: pkiDir,
    // The certificates are from quorate's own CAs. kubeadm uses the same type of key for renewals.
    encryptionAlgorithm: 'ECDSA-P256',
    ...(lifetimes.checkEvery === 'day'
      ? {}
      : { certificateValidityPeriod: toDurationString(lifetimes.leafMs) }),
    networking: {
      podSubnet: podSubnets(cluster).join(),
      serviceSubnet: serviceSubnets(cluster).join(),
      dnsDomain: cluster.network.dnsDomain,
    },
    dns: {
      imageTag: getComponentImage('coredns', getComponentVersions(cluster).coredns).tag,
      ...(hasCoredns(cluster) ? {} : { disabled: true }),
    },
    ...(hasKubeProxy(cluster) ? {} : { proxy: { disabled: true } }),
    etcd: etcdSection(cluster, machine, timing, options),
    apiServer: {
      certSANs: listCertSans(cluster),
      ...componentSection(
        mergeComponentParts(cluster, 'apiServer', machine),
        apiServerFlags(cluster, machine, timing),
        environment,
      ),
    },
    controllerManager: componentSection(
      mergeComponentParts(cluster, 'controllerManager', machine),
      controllerManagerFlags(cluster, timing),
      environment,
    ),
    scheduler: componentSection(
      mergeComponentParts(cluster, 'scheduler', machine),
      [...leaderElectionFlags(timing), ...servingFlags('scheduler')],
      environment,
      [
        {
          name: 'serving',
          hostPath: servingDirectory('scheduler'),
          mountPath: servingDirectory('scheduler'),
          readOnly: true,
          pathType: 'Directory',
        },
      ],
    ),
  }
}

const initConfiguration = (
  cluster: Cluster,
  machine: MachineSpec,
  { lab }: RenderOptions,
): object => ({
  apiVersion: 'kubeadm.k8s.io/v1beta4',
  kind: 'InitConfiguration',
  localAPIEndpoint: { advertiseAddress: machine.address, bindPort: apiServerPort },
  nodeRegistration: {
    name: machine.name,
    criSocket: 'unix:///run/containerd/containerd.sock',
    imagePullPolicy: lab ? 'Never' : 'IfNotPresent',
    taints: getRoleTaints(cluster, machine),
    kubeletExtraArgs: toExtraArgs(
      [
        ['node-ip', nodeAddresses(machine).join()],
        ['hostname-override', machine.name],
        ['node-labels', machine.zone ? `topology.kubernetes.io/zone=${machine.zone}` : undefined],
      ],
      mergeKubeletParts(cluster, machine).flags,
    ),
  },
  patches: { directory: kubeadmPatchesDir },
})

/**
 * Configuration file for `kubeadm init phase ...` on one machine: InitConfiguration,
 * ClusterConfiguration, KubeletConfiguration and KubeProxyConfiguration (kubeadm.k8s.io/v1beta4).
 * The cluster-wide parts are the same on all machines, except while etcd migrates between stacked
 * and separate machines.
 */
export const renderKubeadmConfig = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
  options: RenderOptions,
): string => {
  const documents = [
    initConfiguration(cluster, machine, options),
    clusterConfiguration(cluster, machine, timing, options),
    mergeDeeply(
      kubeletConfiguration(cluster, timing, options),
      adaptToOldKubelets(cluster, getUserKubeletPart(cluster).config ?? {}),
    ),
    kubeProxyConfiguration(cluster),
  ]

  const yaml = documents
    .map((document) => formatYaml(document, { aliasDuplicateObjects: false, lineWidth: 0 }))
    .join('---\n')

  return `# Written by quorate; changes here are overwritten.\n${yaml}`
}

/**
 * The configuration without the addresses of the endpoint. kubeadm stores them for other commands,
 * and they are in no static pod, so a new address restarts nothing.
 */
export const withoutEndpoint = (config: string): string =>
  config.replace(/^controlPlaneEndpoint: .*\n/m, '').replace(/^ {2}certSANs:\n( {4}- .*\n)+/m, '')

/**
 * The configuration without image tags. CoreDNS is not a static pod, and the etcd patch sets the
 * etcd image, so each can be updated alone.
 */
export const withoutImageTags = (config: string): string =>
  config.replace(/^ +imageTag: .*\n/gm, '')

/**
 * An API server listens only on the address of its machine, because a proxy on the same machine may
 * use the same port on another address. This is not in the ClusterConfiguration, because kubeadm
 * stores that once for all machines.
 */
export const renderApiServerAddress = (machine: MachineSpec, bindsAllAddresses = false): string =>
  formatYaml([
    {
      op: 'add',
      path: '/spec/containers/0/command/-',
      value: `--bind-address=${bindsAllAddresses ? '0.0.0.0' : machine.address}`,
    },
  ])

/**
 * Settings without a field in the v1beta4 API. kubeadm reads them from its directory of patches, at
 * init and at each upgrade.
 */
export const renderApiServerPatch = (timing: Timing): string =>
  formatYaml({
    spec: {
      terminationGracePeriodSeconds: Math.ceil(timing.apiShutdownDelayMs / 1000) + drainSeconds,
    },
  })

/**
 * A patch for a static pod that reads `files` only at start. If they change, kubeadm
 * writes another manifest, and the pod is restarted.
 */
export const renderFilesPatch = (
  component: 'etcd' | 'kube-apiserver' | 'kube-controller-manager',
  files: unknown,
): ManagedFile => ({
  path: `${kubeadmPatchesDir}/${component}-files+strategic.yaml`,
  content: formatYaml({ metadata: { annotations: filesAnnotation(files) } }),
})

export const etcdPatchPath = `${kubeadmPatchesDir}/etcd+strategic.yaml`

/**
 * kubeadm requests a tenth of a CPU for etcd, less than for the other components. On a busy
 * machine, etcd would get the least CPU time, although its heartbeats must be on time. Requests are
 * only weights (cpu.shares), so other processes lose nothing while etcd is idle. The other
 * components request 550m in total: on a single CPU, kubelet would then reject one of them, so etcd
 * keeps kubeadm's request there.
 *
 * The image is also here, because an update of etcd alone replaces only this file. Another minor
 * version of the kubelet restarts every static pod. The manifest changes with it, so that the
 * member hands over its leadership first and stops after the API server.
 */
export const renderEtcdPatch = (
  cluster: Pick<Cluster, 'kubernetesVersion' | 'keep' | 'etcd'>,
  { processors: cpus = 2 }: Pick<RenderOptions, 'processors'>,
): string =>
  formatYaml({
    metadata: {
      annotations: {
        ...versionAnnotation(selectEtcdImage(cluster).version),
        'quorate.dev/kubelet': `v1.${parseVersion(cluster.kubernetesVersion).minor}`,
      },
    },
    spec: {
      containers: [
        {
          name: 'etcd',
          image: selectEtcdImage(cluster).reference,
          resources: { requests: { cpu: cpus < 2 ? '100m' : '500m' } },
        },
      ],
    },
  })

// Translates a kubeadm cluster's static pods into cluster file settings, for `quorate adopt`. The
// `check` functions add obstacles (reasons to refuse) and notes to the draft instead of throwing.

import type { Mapping } from '../../../base/merge.js'
import { defaults } from '../../../config/defaults.js'
import { getKubeadmClusterConfig } from '../../../doctor/live/kubeadm-records.js'
import { findRunningProcess } from '../../../model/discovery.js'
import { compact, type Draft, listHostsWithRole } from './draft.js'
import { deriveExternalEtcd, deriveStackedEtcd } from './etcd.js'
import { flaggedComponents } from './flag-files.js'
import type { StaticPod } from './kubeadm-defaults.js'
import { parseHostKubeletConfig } from './kubelet.js'
import { findStaticPodManifest, getManifestFlag, type Manifest } from './manifest.js'
import { deriveNetworkSettings, type Network } from './network.js'
import { offersOwnMetrics } from './pod-flags.js'
import { podSettings } from './static-pod.js'

export interface ControlPlane {
  network: Network
  nodePortRange: string | undefined
  /** The sections of the cluster file. */
  controlPlane: Mapping | undefined
  etcd: Mapping
  metrics: Mapping | undefined
  etcdImage: string | undefined
  /** The machines whose API server listens on all their addresses. */
  listensEverywhere: string[]
}

const checkApiServers = (draft: Draft, apiServers: readonly Manifest[]): void => {
  for (const server of apiServers) {
    const refuse = (description: string, hint: string): void =>
      void draft.obstacles.push({
        machine: server.host.name,
        what: `kube-apiserver ${description}`,
        next: hint,
      })

    const bind = getManifestFlag(server, 'bind-address') ?? '0.0.0.0'
    const suites = getManifestFlag(server, 'tls-cipher-suites') ?? 'ECDSA'
    if (!['0.0.0.0', server.host.machine.address].includes(bind)) {
      refuse(`listens on ${bind}`, `set --bind-address=${server.host.machine.address}`)
    }

    if (!suites.includes('ECDSA')) {
      refuse(
        "has no cipher suite for ECDSA, which quorate's certificates use",
        'add TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256 to --tls-cipher-suites',
      )
    }

    const prefix = getManifestFlag(server, 'etcd-prefix') ?? '/registry'
    const expectedPrefix = findStaticPodManifest(server.host, 'etcd')
      ? '/registry'
      : (getManifestFlag(apiServers[0], 'etcd-prefix') ?? '/registry')
    if (prefix !== expectedPrefix) {
      refuse(
        `keeps its objects under ${prefix} in etcd, which a cluster file cannot express for this machine`,
        'go on with kubeadm',
      )
    }

    const reconciler = getManifestFlag(server, 'endpoint-reconciler-type') ?? 'lease'
    if (reconciler !== 'lease') {
      draft.notes.push(
        `quorate maintains the Service kubernetes, so --endpoint-reconciler-type=${reconciler} is left out.`,
      )
    }

    if (
      getManifestFlag(server, 'service-node-port-range') !==
      getManifestFlag(apiServers[0], 'service-node-port-range')
    ) {
      refuse(
        `has another --service-node-port-range than on ${apiServers[0]?.host.name}`,
        'use the same on all control planes',
      )
    }
  }
}

/** With stacked etcd, every API server needs a local member and may use only stacked members. */
const checkStackedEtcdClients = (
  draft: Draft,
  apiServers: readonly Manifest[],
  members: readonly Manifest[],
): void => {
  const addresses = listHostsWithRole(draft, 'control-plane').map(({ machine }) => machine.address)
  const stackedUrls = ['127.0.0.1', 'localhost', ...addresses].map(
    (address) => `https://${address}:2379`,
  )

  for (const apiServer of apiServers) {
    const servers = getManifestFlag(apiServer, 'etcd-servers')?.split(',') ?? []
    const hasLocalMember = members.some(({ host }) => host === apiServer.host)

    if (!hasLocalMember || !servers.every((url) => stackedUrls.includes(url))) {
      draft.obstacles.push({
        machine: apiServer.host.name,
        what: `its API server uses etcd at ${servers.join(', ')}, and only a part of that is in static pods of all control planes`,
        next: 'run etcd on every control plane, or on none',
      })
    } else if (servers.length > 1) {
      draft.notes.push('Each API server will use only the etcd member on its own machine.')
    }
  }
}

/** Checks the kubeadm settings that do not appear in any static pod manifest. */
const checkKubeadmSettings = ({ discovery, notes, obstacles }: Draft): void => {
  const {
    certificateValidityPeriod = '8760h0m0s',
    encryptionAlgorithm = 'RSA-2048',
    featureGates,
  } = getKubeadmClusterConfig(discovery) ?? {}
  if (
    certificateValidityPeriod !== '8760h0m0s' ||
    !['RSA-2048', 'ECDSA-P256'].includes(encryptionAlgorithm)
  ) {
    notes.push(
      `New certificates have ECDSA-P256 keys and last a year, instead of ${encryptionAlgorithm} and ${certificateValidityPeriod}.`,
    )
  }

  const { RootlessControlPlane, ...gates } = featureGates ?? {}
  if (RootlessControlPlane) {
    obstacles.push({
      what: 'the control plane does not run as root (RootlessControlPlane), so it could not read new keys',
      next: 'turn that feature gate of kubeadm off',
    })
  }

  if (compact(gates)) {
    notes.push(
      `The feature gates of kubeadm itself are left out: ${Object.keys(gates).join(', ')}.`,
    )
  }
}

/**
 * Derives cluster file settings from the static pods of all control planes. `name` is the cluster
 * name in the new file.
 */
export const deriveControlPlaneSettings = (draft: Draft, name: string): ControlPlane => {
  const controlPlaneHosts = listHostsWithRole(draft, 'control-plane')
  const listManifests = (pod: StaticPod): Manifest[] =>
    controlPlaneHosts.flatMap((host) => findStaticPodManifest(host, pod) ?? [])

  const apiServers = listManifests('apiServer')
  const members = listManifests('etcd')
  const [controllerManager] = listManifests('controllerManager')

  const [domain] = controlPlaneHosts.map(
    (host) =>
      findRunningProcess(host, 'kubelet')?.flags['cluster-domain'] ??
      parseHostKubeletConfig(host)?.clusterDomain,
  )
  const network = deriveNetworkSettings(draft, apiServers, controllerManager, domain)

  checkApiServers(draft, apiServers)
  checkKubeadmSettings(draft)

  const isStacked = members.length > 0
  if (isStacked) checkStackedEtcdClients(draft, apiServers, members)

  const etcd = podSettings(draft, 'etcd', members, network.dnsDomain)
  const componentSettings = flaggedComponents.map((component) => ({
    component,
    ...podSettings(draft, component, listManifests(component), network.dnsDomain),
  }))

  // kubeadm would derive both flags from the cluster file, so their current values are written out.
  // --cluster-name must not change, because cloud resources are named after it.
  const clusterName = getManifestFlag(controllerManager, 'cluster-name') ?? 'kubernetes'
  const preservedFlags = compact({
    'cluster-name': clusterName === name ? undefined : clusterName,
    'allocate-node-cidrs':
      getManifestFlag(controllerManager, 'allocate-node-cidrs') === 'true' ? undefined : 'false',
  })

  const hasMetrics = members.some(offersOwnMetrics)
  if (hasMetrics) {
    draft.notes.push(
      'etcd offers its metrics on the address of its machine. spec.metrics keeps that, and adds the metrics of the machines and of haproxy.',
    )
  }

  const stacked = isStacked ? deriveStackedEtcd(draft, members) : undefined
  const range = getManifestFlag(apiServers[0], 'service-node-port-range')
  return {
    network,
    nodePortRange: range === defaults.nodePortRange ? undefined : range,
    controlPlane: compact({
      extraArgs: compact(
        Object.fromEntries(
          componentSettings.map(({ component, extraArgs }) => [
            component,
            component === 'controllerManager' ? { ...preservedFlags, ...extraArgs } : extraArgs,
          ]),
        ),
      ),
      files: compact(
        Object.fromEntries(componentSettings.map(({ component, files }) => [component, files])),
      ),
      patches: [...componentSettings, etcd].flatMap(({ patches }) => patches),
    }),
    etcd: isStacked
      ? {
          ...compact({
            version: stacked?.version,
            extraArgs: etcd.extraArgs,
            allowEvenMembers: members.length % 2 === 0 || undefined,
          }),
        }
      : { external: deriveExternalEtcd(draft, apiServers) },
    metrics: hasMetrics ? { enabled: true } : undefined,
    etcdImage: stacked?.image,
    listensEverywhere: apiServers
      .filter((server) => getManifestFlag(server, 'bind-address') !== server.host.machine.address)
      .map(({ host }) => host.name),
  }
}

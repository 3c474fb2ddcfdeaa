// Translates a kubeadm cluster's kube-proxy and CoreDNS into cluster file settings, for `quorate
// adopt`. A setting that the file cannot express is an "obstacle", and stops the adoption.

import { isDeepStrictEqual } from 'node:util'
import { parseCidr } from '../../../base/ipv4.js'
import { type Mapping, mergeDeeply } from '../../../base/merge.js'
import { ownedKubeProxyFields } from '../../../config/owned-fields.js'
import type { DiscoveredObject } from '../../../model/discovery.js'
import { dnsServiceIp } from '../../../render/subnet.js'
import { corefileSettings } from './corefile.js'
import { compact, type Draft, parseYamlMapping, withoutDefaults } from './draft.js'
import { checkOwnedField } from './kubelet.js'
import type { Network } from './network.js'

const findInKubeSystem = (
  objects: readonly DiscoveredObject[] = [],
  name: string,
): DiscoveredObject | undefined =>
  objects.find(({ metadata }) => metadata.name === name && metadata.namespace === 'kube-system')

/**
 * Reports an obstacle if the user changed pod fields that quorate replaces. Other fields, such as
 * environment variables and volumes, are preserved.
 */
const requireKubeadmDefaults = (
  draft: Draft,
  name: string,
  { spec }: DiscoveredObject,
  expected: Mapping,
): void => {
  const pod = spec.template.spec
  const { command, args } = pod.containers[0]
  const actual: Mapping = {
    command,
    args,
    nodeSelector: pod.nodeSelector,
    tolerations: pod.tolerations,
  }

  const changed = Object.keys(actual).filter(
    (field) => !isDeepStrictEqual(actual[field], expected[field]),
  )
  if (changed.length === 0) return

  draft.obstacles.push({
    what: `the ${name} has other ${changed.join(' and ')} than kubeadm's, and a cluster file has no field for that`,
    next: "restore kubeadm's values. After quorate apply you can edit them again; quorate then keeps your edit",
  })
}

const nodeSelector = { 'kubernetes.io/os': 'linux' }

/**
 * kubeadm writes every KubeProxyConfiguration field with its zero value, which usually means
 * "unset". For these fields, 0 and false are real settings.
 */
const fieldsWithMeaningfulZero =
  /^(conntrack\.(maxPerCore|min|tcp\w+Timeout)|oomScoreAdj|\w+\.(masqueradeBit|localhostNodePorts)|featureGates\..*)$/

/** Derives `spec.kubeProxy` and `spec.keep.kubeProxy` from the running kube-proxy. */
export const kubeProxySettings = (
  draft: Draft,
  { podSubnet }: Network,
): { kubeProxy: Mapping | undefined; keep?: Mapping } => {
  const { api } = draft.discovery
  const daemonSet = findInKubeSystem(api?.daemonSets, 'kube-proxy')
  if (!daemonSet) return { kubeProxy: { enabled: false } }

  requireKubeadmDefaults(draft, 'DaemonSet kube-proxy', daemonSet, {
    command: [
      '/usr/local/bin/kube-proxy',
      '--config=/var/lib/kube-proxy/config.conf',
      '--hostname-override=$(NODE_NAME)',
    ],
    nodeSelector,
    tolerations: [{ operator: 'Exists' }],
  })

  const currentConfig = parseYamlMapping(api?.configMaps['kube-proxy']?.['config.conf'])
  if (!currentConfig) {
    draft.obstacles.push({
      what: 'the ConfigMap kube-proxy has no valid config.conf',
      next: 'kubeadm init phase addon kube-proxy writes it again',
    })
  }

  const { mode, clusterCIDR, ...rest } = currentConfig ?? {}
  if (!clusterCIDR) {
    draft.notes.push(`kube-proxy gets clusterCIDR ${podSubnet}, instead of none.`)
  } else if (!isDeepStrictEqual(parseCidr(String(clusterCIDR)), parseCidr(podSubnet))) {
    draft.obstacles.push({
      what: `kube-proxy has clusterCIDR ${clusterCIDR}, and the cluster the pod subnet ${podSubnet}. Pods outside it would lose their source address`,
      next: 'give kube-proxy and kube-controller-manager the subnet that the pods use',
    })
  }

  const config = withoutDefaults(rest, (path, value) => {
    const isUnset =
      !fieldsWithMeaningfulZero.test(path) && ['', '0', '0s', 0, false].includes(value as string)
    if (isUnset || (path === 'bindAddress' && value === '0.0.0.0')) return true

    const ownedField = ownedKubeProxyFields.find(({ field }) => field === path)
    return checkOwnedField(draft, { program: 'kube-proxy' }, ownedField, path, value)
  })

  const keep = { mode: mode || 'iptables', image: daemonSet.spec.template.spec.containers[0].image }
  // Write out kube-proxy's own conntrack defaults. With quorate's, a large node would have a
  // smaller table after its next boot.
  const conntrackDefaults =
    (config.conntrack as Mapping | undefined)?.maxPerCore === 0
      ? {}
      : { conntrack: { maxPerCore: 32_768, min: 131_072 } }

  return {
    kubeProxy: compact({ config: mergeDeeply(conntrackDefaults, config) }),
    ...(mode === 'nftables' ? {} : { keep }),
  }
}

const kubeadmResources = { limits: { memory: '170Mi' }, requests: { cpu: '100m', memory: '70Mi' } }

/**
 * Returns why it would be harmful to apply quorate's CoreDNS objects, if it would. `image` is
 * passed only with a custom Corefile, which may need additional plugins.
 */
const findReasonToLeaveCoreDns = (
  { discovery: { api } }: Draft,
  { spec }: DiscoveredObject,
  image: string | undefined,
): string | undefined => {
  const { items } =
    spec.template.spec.volumes?.find(({ name }: { name: string }) => name === 'config-volume')
      ?.configMap ?? {}
  if (!isDeepStrictEqual(items, [{ key: 'Corefile', path: 'Corefile' }])) {
    return 'its pods get further files than the Corefile'
  }
  if (image && !/\/coredns:v?\d+\.\d+\.\d+(@|$)/.test(image)) {
    return `its image ${image} may have further plugins`
  }

  const budget = api?.disruptionBudgets?.find(
    (candidate) =>
      candidate.metadata.name !== 'coredns' &&
      candidate.spec?.selector?.matchLabels?.['k8s-app'] === 'kube-dns',
  )

  return (
    budget &&
    `it has the PodDisruptionBudget ${budget.metadata.name}, and a pod with a second one cannot be evicted`
  )
}

/**
 * Derives `spec.dns` from the running CoreDNS. `keepsCorefile` is true if those fields cannot
 * express the Corefile.
 */
export const dnsSettings = (
  draft: Draft,
  { serviceSubnet, dnsDomain }: Network,
): { dns: Mapping; keepsCorefile: boolean } => {
  const { api } = draft.discovery
  const deployment = findInKubeSystem(api?.deployments, 'coredns')
  const service = findInKubeSystem(api?.services, 'kube-dns')
  const isFromKubeadm =
    deployment &&
    isDeepStrictEqual(deployment.spec.selector?.matchLabels, { 'k8s-app': 'kube-dns' })
  if (!isFromKubeadm || service?.spec.clusterIP !== dnsServiceIp(serviceSubnet)) {
    draft.notes.push("The cluster DNS is not kubeadm's CoreDNS, so it stays yours.")
    return { dns: { enabled: false }, keepsCorefile: false }
  }

  const { resources, image } = deployment.spec.template.spec.containers[0]
  const corefile = corefileSettings(api?.configMaps.coredns?.Corefile ?? '', dnsDomain)
  const obstacle = findReasonToLeaveCoreDns(draft, deployment, corefile ? undefined : image)
  if (obstacle) {
    draft.notes.push(`CoreDNS stays yours, because ${obstacle}.`)
    return { dns: { enabled: false }, keepsCorefile: false }
  }

  requireKubeadmDefaults(draft, 'Deployment coredns', deployment, {
    args: ['-conf', '/etc/coredns/Corefile'],
    nodeSelector,
    tolerations: [
      { key: 'CriticalAddonsOnly', operator: 'Exists' },
      { key: 'node-role.kubernetes.io/control-plane', effect: 'NoSchedule' },
    ],
  })

  return {
    dns: {
      replicas: Math.max(2, deployment.spec.replicas ?? 0),
      ...corefile,
      ...(isDeepStrictEqual(resources, kubeadmResources) ? {} : { resources }),
    },
    keepsCorefile: !corefile,
  }
}

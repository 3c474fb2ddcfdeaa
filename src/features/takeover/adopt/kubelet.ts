// Extracts the user's kubelet settings from a kubeadm node, for `quorate adopt`. An "owned" field
// is one that quorate sets itself, so the cluster file cannot carry it over.

import { isDeepStrictEqual } from 'node:util'
import type { Mapping } from '../../../base/merge.js'
import { type OwnedField, ownedKubeletFields } from '../../../config/owned-fields.js'
import { parseVersion } from '../../../config/versions.js'
import type { MachineSpec } from '../../../model/cluster.js'
import { findHostFileText, findRunningProcess } from '../../../model/discovery.js'
import { dnsServiceIp } from '../../../render/subnet.js'
import {
  type Draft,
  type Host,
  isSecret,
  parseFlagValues,
  parseYamlMapping,
  withoutDefaults,
} from './draft.js'
import type { Network } from './network.js'

export interface KubeletSettings {
  config: Mapping
  extraArgs: Record<string, string>
  /** What stays as kubeadm installed it, until `quorate upgrade`. */
  keep: NonNullable<MachineSpec['keep']>
  /** The kubelet runs with --cloud-provider=external. */
  hasCloud: boolean
}

export const parseHostKubeletConfig = (host: Host): Mapping | undefined =>
  parseYamlMapping(findHostFileText(host, findRunningProcess(host, 'kubelet')?.flags.config))

/** `lag` is the number of minor versions by which the kubelet is older than the API server. */
export const getKubeletVersionSkew = (
  { discovery: { api } }: Draft,
  { name }: Host,
): { kubeletVersion: string; lag: number } => {
  const { nodes = [], version = '' } = api ?? {}
  const reportedVersion =
    nodes.find(({ metadata }) => metadata.name === name)?.status?.nodeInfo?.kubeletVersion ??
    version

  return {
    kubeletVersion: reportedVersion.replace(/[-+].*/, ''),
    lag: parseVersion(version).minor - parseVersion(reportedVersion).minor,
  }
}

/**
 * kubeadm's kubelet defaults (componentconfigs/kubelet.go). quorate detects systemd-resolved's
 * resolv.conf itself.
 */
const kubeadmDefaultFields = ({ serviceSubnet, dnsDomain }: Network): Mapping => ({
  'authentication.anonymous.enabled': false,
  'authentication.webhook.enabled': true,
  'authorization.mode': 'Webhook',
  clusterDNS: [dnsServiceIp(serviceSubnet)],
  clusterDomain: dnsDomain,
  'logging.flushFrequency': 0,
  'logging.verbosity': 0,
  'logging.options': { json: { infoBufferSize: '0' }, text: { infoBufferSize: '0' } },
  resolvConf: '/run/systemd/resolve/resolv.conf',
})

const kubeadmDefaultFlags = (
  { name, address }: MachineSpec,
  { dnsDomain }: Network,
): Record<string, string> => ({
  'bootstrap-kubeconfig': '/etc/kubernetes/bootstrap-kubelet.conf',
  kubeconfig: '/etc/kubernetes/kubelet.conf',
  config: '/var/lib/kubelet/config.yaml',
  'cert-dir': '/var/lib/kubelet/pki',
  'root-dir': '/var/lib/kubelet',
  'hostname-override': name,
  'node-ip': address,
  'cluster-domain': dnsDomain,
  'cloud-provider': 'external',
})

/**
 * Settings that map to other cluster file fields, or are checked elsewhere. Labels and taints are
 * read from the node.
 */
const handledElsewhere =
  /^(cgroupDriver|cgroup-driver|serverTLSBootstrap|rotate-server-certificates|containerRuntimeEndpoint|container-runtime-endpoint|registerWithTaints|register-with-taints|node-labels|pod-infra-container-image)$/

/**
 * Whether quorate sets this field or flag itself. If the value differs from quorate's, this records
 * an obstacle, or only a note for a timing setting.
 */
export const checkOwnedField = (
  draft: Draft,
  source: { machine?: string; program: string },
  owned: OwnedField | undefined,
  name: string,
  value: unknown,
): boolean => {
  if (!owned) return false
  if (owned.allowedValue !== undefined && String(owned.allowedValue) === String(value)) return true

  const description = `${source.program} has ${name}: ${JSON.stringify(value)}`
  const hint =
    owned.allowedValue === undefined
      ? 'remove the setting'
      : `set it to ${owned.allowedValue}, or remove it`

  if (owned.instead.includes('spec.timing')) {
    draft.notes.push(`${description}. From now on ${owned.instead}.`)
  } else {
    draft.obstacles.push({
      ...(source.machine ? { machine: source.machine } : {}),
      what: `${description}, which quorate sets itself`,
      next: hint,
    })
  }

  return true
}

/** The user's settings of a running kubelet, from its configuration file and its command line. */
export const kubeletSettings = (draft: Draft, host: Host, network: Network): KubeletSettings => {
  const { argv = [], executable = '' } = findRunningProcess(host, 'kubelet') ?? {}
  const currentConfig = parseHostKubeletConfig(host) ?? {}
  const flags = Object.fromEntries(
    Object.entries(parseFlagValues(argv)).map(([name, values]) => [
      name,
      name === 'feature-gates' ? values.join() : (values.at(-1) ?? ''),
    ]),
  )

  const source = { machine: host.name, program: 'the kubelet' }
  const defaultFields = kubeadmDefaultFields(network)
  const defaultFlags = kubeadmDefaultFlags(host.machine, network)
  const config = withoutDefaults(
    currentConfig,
    (path, value) =>
      value === '0s' ||
      handledElsewhere.test(path) ||
      isDeepStrictEqual(defaultFields[path], value) ||
      checkOwnedField(
        draft,
        source,
        ownedKubeletFields.find(({ field }) => field === path),
        path,
        value,
      ),
  )

  const isUserFlag = ([name, value]: [string, string]): boolean => {
    if (handledElsewhere.test(name) || defaultFlags[name] === value) return false

    if (isSecret(name, value)) {
      draft.obstacles.push({
        machine: host.name,
        what: `the kubelet has a secret in --${name}`,
        next: 'remove the flag',
      })
      return false
    }

    const ownedField = ownedKubeletFields.find(({ flag }) => flag === name)
    return !checkOwnedField(draft, source, ownedField, `--${name}`, value)
  }

  const { kubeletVersion, lag } = getKubeletVersionSkew(draft, host)
  const usesServerTlsBootstrap =
    String(flags['rotate-server-certificates'] ?? currentConfig.serverTLSBootstrap) === 'true'

  return {
    config: {
      // Override those of quorate's defaults that would add eviction thresholds, or contradict the
      // user's settings.
      ...(config.evictionHard ? { mergeDefaultEvictionSettings: false } : {}),
      ...(Object.keys(config).some((field) => field.startsWith('shutdownGracePeriod'))
        ? { shutdownGracePeriod: '0s', shutdownGracePeriodCriticalPods: '0s' }
        : {}),
      ...(config.serializeImagePulls === true ? { maxParallelImagePulls: 1 } : {}),
      ...config,
    },
    extraArgs: Object.fromEntries(Object.entries(flags).filter(isUserFlag)),
    keep: {
      kubelet: executable.replace(/ \(deleted\)$/, ''),
      ...(lag > 0 ? { kubeletVersion } : {}),
      cgroupDriver:
        (flags['cgroup-driver'] ?? currentConfig.cgroupDriver) === 'systemd'
          ? 'systemd'
          : 'cgroupfs',
      ...(usesServerTlsBootstrap ? { serverTLSBootstrap: true } : {}),
    },
    hasCloud: flags['cloud-provider'] === 'external',
  }
}

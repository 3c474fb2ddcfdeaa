import { isDeepStrictEqual } from 'node:util'
import type { Mapping } from '../../../base/merge.js'
import { type OwnedField, ownedByKubelet } from '../../../config/owned-fields.js'
import { parseVersion } from '../../../config/versions.js'
import type { MachineSpec } from '../../../model/cluster.js'
import { processOf, textOf } from '../../../model/survey.js'
import { dnsServiceIp } from '../../../render/subnet.js'
import { type Draft, flagsIn, type Host, isSecret, mappingIn, withoutDefaults } from './draft.js'
import type { Network } from './network.js'

export interface KubeletSettings {
  config: Mapping
  extraArgs: Record<string, string>
  keep: NonNullable<MachineSpec['keep']>
  hasCloud: boolean
}

export const kubeletConfigOf = (host: Host): Mapping | undefined =>
  mappingIn(textOf(host, processOf(host, 'kubelet')?.flags.config))

/** `lag`: by how many minor versions it is older than the API server. */
export const kubeletVersionOf = (
  { discovery: { api } }: Draft,
  { name }: Host,
): { kubeletVersion: string; lag: number } => {
  const { nodes = [], version = '' } = api ?? {}
  const reported =
    nodes.find(({ metadata }) => metadata.name === name)?.status?.nodeInfo?.kubeletVersion ??
    version

  return {
    kubeletVersion: reported.replace(/[-+].*/, ''),
    lag: parseVersion(version).minor - parseVersion(reported).minor,
  }
}

/**
 * Those of kubeadm (componentconfigs/kubelet.go). quorate finds the file of systemd-resolved
 * itself.
 */
const usualFields = ({ serviceSubnet, dnsDomain }: Network): Mapping => ({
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

const usualFlags = (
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
 * They have other fields of the cluster file, or are checked elsewhere. Labels and taints are read
 * from the node.
 */
const elsewhere =
  /^(cgroupDriver|cgroup-driver|serverTLSBootstrap|rotate-server-certificates|containerRuntimeEndpoint|container-runtime-endpoint|registerWithTaints|register-with-taints|node-labels|pod-infra-container-image)$/

/**
 * Whether quorate sets this field or flag itself. Another value than its own is an obstacle, or a
 * note if only times change.
 */
export const isOwned = (
  draft: Draft,
  place: { machine?: string; program: string },
  owned: OwnedField | undefined,
  name: string,
  value: unknown,
): boolean => {
  if (!owned) return false
  if (owned.same !== undefined && String(owned.same) === String(value)) return true

  const found = `${place.program} has ${name}: ${JSON.stringify(value)}`
  const next =
    owned.same === undefined ? 'remove the setting' : `set it to ${owned.same}, or remove it`

  if (owned.instead.includes('spec.timing')) {
    draft.notes.push(`${found}. From now on ${owned.instead}.`)
  } else {
    draft.obstacles.push({
      ...(place.machine ? { machine: place.machine } : {}),
      what: `${found}, which quorate sets itself`,
      next,
    })
  }

  return true
}

/** The owner's settings of a running kubelet, from its configuration file and its command line. */
export const kubeletSettings = (draft: Draft, host: Host, network: Network): KubeletSettings => {
  const { argv = [], executable = '' } = processOf(host, 'kubelet') ?? {}
  const given = kubeletConfigOf(host) ?? {}
  const flags = Object.fromEntries(
    Object.entries(flagsIn(argv)).map(([name, all]) => [
      name,
      name === 'feature-gates' ? all.join() : (all.at(-1) ?? ''),
    ]),
  )

  const place = { machine: host.name, program: 'the kubelet' }
  const [fields, usual] = [usualFields(network), usualFlags(host.machine, network)]
  const config = withoutDefaults(
    given,
    (path, value) =>
      value === '0s' ||
      elsewhere.test(path) ||
      isDeepStrictEqual(fields[path], value) ||
      isOwned(
        draft,
        place,
        ownedByKubelet.find(({ field }) => field === path),
        path,
        value,
      ),
  )

  const isOwners = ([name, value]: [string, string]): boolean => {
    if (elsewhere.test(name) || usual[name] === value) return false

    if (isSecret(name, value)) {
      draft.obstacles.push({
        machine: host.name,
        what: `the kubelet has a secret in --${name}`,
        next: 'remove the flag',
      })
    }

    return (
      !isSecret(name, value) &&
      !isOwned(
        draft,
        place,
        ownedByKubelet.find(({ flag }) => flag === name),
        `--${name}`,
        value,
      )
    )
  }

  const { kubeletVersion, lag } = kubeletVersionOf(draft, host)
  const bootstraps =
    String(flags['rotate-server-certificates'] ?? given.serverTLSBootstrap) === 'true'

  return {
    config: {
      // quorate's defaults would add thresholds that evict running pods, or contradict the owner's
      // setting.
      ...(config.evictionHard ? { mergeDefaultEvictionSettings: false } : {}),
      ...(Object.keys(config).some((field) => field.startsWith('shutdownGracePeriod'))
        ? { shutdownGracePeriod: '0s', shutdownGracePeriodCriticalPods: '0s' }
        : {}),
      ...(config.serializeImagePulls === true ? { maxParallelImagePulls: 1 } : {}),
      ...config,
    },
    extraArgs: Object.fromEntries(Object.entries(flags).filter(isOwners)),
    keep: {
      kubelet: executable.replace(/ \(deleted\)$/, ''),
      ...(lag > 0 ? { kubeletVersion } : {}),
      cgroupDriver:
        (flags['cgroup-driver'] ?? given.cgroupDriver) === 'systemd' ? 'systemd' : 'cgroupfs',
      ...(bootstraps ? { serverTLSBootstrap: true } : {}),
    },
    hasCloud: flags['cloud-provider'] === 'external',
  }
}

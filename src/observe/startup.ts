// Finds out, without rebooting, what would fail at a machine's next boot (`boot`), and which
// running components differ from their files on disk (`stale`).

import { parse } from 'yaml'
import { describeError } from '../base/describe-error.js'
import { memoizeByText } from '../base/memoize.js'
import { discardError } from '../base/trace.js'
import type { Pod } from '../client/kubernetes-pod.js'
import type { Machine } from '../machine/machine.js'
import { perlProgram } from '../machine/perl-program.js'
import { type Cluster, hasEtcdPod, isNode, type MachineSpec } from '../model/cluster.js'
import { caPath, kubeletKubeconfig, pkiDir } from '../model/managed-file.js'
import { hasKubeProxy } from '../model/node.js'
import { getProxyKind } from '../model/proxy.js'
import { pauseImage } from '../render/containerd.js'
import { getProxyBinding } from '../render/endpoint.js'
import { etcdConfigPath } from '../render/etcd.js'
import { networkUnit } from '../render/routes.js'
import { sysctlPath } from '../render/sysctl.js'
import { kubeletConfigPath } from '../render/worker-kubelet.js'
import { getVipManager } from '../virtual-ip/managers.js'
import { parseLogLine } from './components/log-line.js'
import type { StartupFacts } from './live.js'
import {
  findStrayManifests,
  getManifestPath,
  listStaticPods,
  parseManifestFiles,
} from './stray-manifests.js'

const etcdDirectories = ['/var/lib/etcd', '/var/lib/etcd/member', '/var/lib/etcd/member/wal']

const nodeDirectories = [
  '/var/lib/kubelet',
  '/var/lib/containerd',
  '/etc/kubernetes',
  '/opt/cni/bin',
]

const managedNodeFiles = [
  ...['kubelet', 'containerd', 'containerd-shim-runc-v2', 'runc'].map(
    (name) => `/usr/local/bin/${name}`,
  ),
  ...['/var/lib/kubelet/pki/kubelet.crt', '/var/lib/kubelet/pki/kubelet.key'],
]

/** A node taken over from kubeadm (`keep`) still has its original binaries. */
const listNodeFiles = ({ keep }: MachineSpec): string[] => [
  ...(keep ? [keep.kubelet] : managedNodeFiles),
  kubeletConfigPath,
  kubeletKubeconfig,
  caPath,
]

const controlPlaneFiles = [
  ...['controller-manager.conf', 'scheduler.conf'].map((name) => `/etc/kubernetes/${name}`),
  ...[
    'apiserver.crt',
    'apiserver.key',
    'apiserver-kubelet-client.key',
    'front-proxy-client.key',
    'sa.key',
    'sa.pub',
  ].map((name) => `${pkiDir}/${name}`),
]

const nodePrograms = [
  'observe/kubelet-flags.pl',
  'observe/startup-kubelet.pl',
  'observe/manifests.pl',
]

const buildScript = (cluster: Cluster, machine: MachineSpec): string => {
  const hasEtcdUnit = machine.roles.includes('etcd') && !hasEtcdPod(machine)
  const proxy = getProxyBinding(cluster, machine) ? [getProxyKind(cluster)] : []
  const manager = proxy.length > 0 ? getVipManager(cluster) : undefined

  const enabledServices = [
    ...(isNode(machine) ? ['kubelet'] : []),
    ...(hasEtcdUnit ? ['etcd'] : []),
    ...proxy,
  ]

  const files = [
    sysctlPath,
    ...(isNode(machine) ? listNodeFiles(machine) : []),
    ...(machine.roles.includes('control-plane') ? controlPlaneFiles : []),
    ...(hasEtcdUnit ? ['/usr/local/bin/etcd', etcdConfigPath] : []),
    ...(manager?.facts.startup.files ?? []),
  ]

  const directories = [
    ...(machine.roles.includes('etcd') ? etcdDirectories : []),
    ...(isNode(machine) ? nodeDirectories : []),
    ...(isNode(machine) || hasEtcdUnit ? ['/usr/local/bin'] : []),
    '/etc',
  ]

  const toUnits = (names: readonly string[]): string[] => names.map((name) => `${name}.service`)
  const nodeServices = isNode(machine) ? ['kubelet', 'containerd', 'quorate-certificates'] : []

  return perlProgram(
    ['observe/startup-disks.pl', ...(isNode(machine) ? nodePrograms : []), 'observe/startup.pl'],
    {
      folders: directories.join(' '),
      enabled: [...toUnits(enabledServices), ...(manager?.units ?? [])].join(' '),
      wanted: [networkUnit, ...(isNode(machine) ? ['containerd.service'] : [])].join(' '),
      services: toUnits([...nodeServices, ...proxy]).join(' '),
      validator: manager?.facts.startup.validator ?? '',
      files: files.join(' '),
      readers: [
        ...listStaticPods(machine).map(getManifestPath),
        ...(hasEtcdUnit ? [etcdConfigPath] : []),
      ].join(' '),
    },
  )
}

const decodeBase64 = (base64: string): string => Buffer.from(base64, 'base64').toString('utf8')

/** Most of these files are equal on all machines, and parsing YAML is slow. */
const parseOnce = memoizeByText((base64): unknown => {
  try {
    return parse(decodeBase64(base64), { uniqueKeys: false, logLevel: 'error' }) ?? undefined
  } catch (error) {
    discardError(error)
    return undefined
  }
}, 64)

/** Undefined if the text is not YAML. The result is shared, so it must not be changed. */
const parseEncodedYaml = <T>(base64: string): T | undefined => parseOnce(base64) as T | undefined

/** An argument with `$(NAME)` matches anything, because the kubelet expands it. */
const matchesCommand = (argv: readonly string[], desiredArgv: readonly string[]): boolean =>
  argv.length === desiredArgv.length &&
  desiredArgv.every((argument, index) => argument === argv[index] || argument.includes('$('))

interface NetworkPlugin {
  type?: string
  ipam?: { type?: string }
}

/**
 * Finds the plugins that the CNI configuration needs but that are not installed. containerd uses
 * the first file in the configuration directory. Only for quorate's own pod network: other plugins
 * install their files when they start.
 */
const findMissingCniPlugins = (
  networks: readonly string[],
  installedPlugins: readonly string[],
): string[] =>
  networks.flatMap((line) => {
    const [content = '', ...path] = line.split(' ')
    const network = parseEncodedYaml<NetworkPlugin & { plugins?: NetworkPlugin[] }>(content)
    const plugins = Array.isArray(network?.plugins) ? network.plugins : [network]
    const requiredPlugins = [
      'loopback',
      ...plugins.flatMap((plugin) => [plugin?.type ?? [], plugin?.ipam?.type ?? []].flat()),
    ]
    const missingPlugins = requiredPlugins.filter((name) => !installedPlugins.includes(name))

    return missingPlugins.length > 0
      ? [`new pods use ${path.join(' ')}, but /opt/cni/bin lacks ${missingPlugins.join(', ')}`]
      : []
  })

/**
 * Certificate renewal stops these components, and waits up to two minutes for them to return
 * (guest/steps/reload-kubeconfigs.sh), so they are not reported as stopped during a renewal.
 */
const restartedByRenewal = ['kube-controller-manager', 'kube-scheduler']

/** The values of the script's `TAG VALUE` lines with this tag. */
const getValues = (lines: readonly string[], tag: string): string[] =>
  lines.filter((line) => line.startsWith(`${tag} `)).map((line) => line.slice(tag.length + 1))

const isInvalidKubeletConfig = (base64: string): boolean =>
  base64 !== '' && parseEncodedYaml<{ kind?: string }>(base64)?.kind !== 'KubeletConfiguration'

/** `boot`, `stale` and `hasStoppedPod` are as in `StartupFacts`. */
interface StaticPodFacts {
  boot: string[]
  stale: string[]
  /** The images that the pods need. */
  images: string[]
  lacksManifest: boolean
  hasStoppedPod: boolean
}

/** Compares the static pod manifests with the running processes. */
const inspectStaticPods = (machine: MachineSpec, lines: readonly string[]): StaticPodFacts => {
  const processes = getValues(lines, 'process').map((line) =>
    decodeBase64(line).split('\0').slice(0, -1),
  )
  const manifests = getValues(lines, 'manifest').map((line) => {
    const [content = '', ...path] = line.split(' ')
    return { path: path.join(' '), pod: parseEncodedYaml<Partial<Pod>>(content) }
  })

  const boot: string[] = []
  const stale: string[] = []
  const images: string[] = []
  let lacksManifest = false
  let hasStoppedPod = false

  for (const name of listStaticPods(machine)) {
    const path = getManifestPath(name)
    const manifest = manifests.find((candidate) => candidate.path === path)
    const container = manifest?.pod?.spec?.containers?.[0]
    if (!container?.image) {
      boot.push(`${path} is ${manifest ? 'not valid' : 'missing'}`)
      lacksManifest ||= !manifest
      continue
    }

    // containerd normalizes other image names, so they cannot be compared as text.
    if (container.image.startsWith('registry.k8s.io/') && !container.image.includes('@')) {
      images.push(container.image)
    }

    const desiredArgv = [container.command ?? [], container.args ?? []].flat().map(String)
    if (processes.some((argv) => matchesCommand(argv, desiredArgv))) continue

    const isRunning = processes.some(([binary]) => binary?.split('/').at(-1) === name)
    const isRestarting = lines.includes('renewing') && restartedByRenewal.includes(name)
    if (isRunning) stale.push(`${name} runs with other arguments than ${path}`)
    else if (!isRestarting) stale.push(`${name} is not running`)
    hasStoppedPod ||= !isRunning && !isRestarting
  }

  return { boot, stale, images, lacksManifest, hasStoppedPod }
}

const findMissingImages = (
  cluster: Cluster,
  requiredImages: readonly string[],
  presentImages: readonly string[],
): string[] => {
  // An empty list means that containerd did not respond.
  if (presentImages.length === 0) return []

  const failures = requiredImages
    .filter((image) => !presentImages.includes(image))
    .map((image) => `the image ${image} is missing`)
  if (hasKubeProxy(cluster) && !presentImages.some((image) => image.includes('/kube-proxy:'))) {
    failures.push(`the image of kube-proxy ${cluster.kubernetesVersion} is missing`)
  }

  return failures
}

/** A validator quotes the line that it rejects, which can have a password. */
const describeRejection = (value: string): string => {
  const [program, ...words] = value.split(' ')
  return `${program} rejects its configuration: ${parseLogLine(words.join(' '), new Set()).text}`
}

/** The binaries, configuration files, certificates and keys that `apply` installs again. */
const installedPath =
  /\/usr\/local\/bin\/|\.(yaml|conf)$|\/pki\/(etcd\/|apiserver|front-proxy|kubelet|ca\.|sa\.)/

/** Parses the output of the script. The user's own static pods are not evaluated. */
export const parseStartup = (
  cluster: Cluster,
  machine: MachineSpec,
  text: string,
): StartupFacts => {
  const lines = text.split('\n')
  if (!lines.includes('end')) return { machine: machine.name, error: 'the response is incomplete' }

  const boot = [...getValues(lines, 'boot'), ...getValues(lines, 'rejected').map(describeRejection)]
  const missingPlugins =
    cluster.network.plugin.kind === 'routed'
      ? findMissingCniPlugins(getValues(lines, 'network'), getValues(lines, 'plugin'))
      : []
  boot.push(...missingPlugins)
  if (getValues(lines, 'kubelet').some(isInvalidKubeletConfig)) {
    boot.push(`${kubeletConfigPath} is not valid`)
  }

  const staticPods = inspectStaticPods(machine, lines)
  boot.push(...staticPods.boot)

  const needsPauseImage = isNode(machine) && !machine.keep
  const requiredImages = needsPauseImage ? [pauseImage, ...staticPods.images] : staticPods.images
  const missingImages = findMissingImages(cluster, requiredImages, getValues(lines, 'image'))
  boot.push(...missingImages)

  const missingFiles = getValues(lines, 'missing').filter((path) => installedPath.test(path))
  const lacksInstalledPart =
    staticPods.lacksManifest ||
    [getValues(lines, 'not-enabled'), missingFiles, missingPlugins, missingImages].flat().length > 0

  const stale = [...getValues(lines, 'stale'), ...staticPods.stale]
  const strays = findStrayManifests(parseManifestFiles(text), listStaticPods(machine))

  return {
    machine: machine.name,
    boot: [...new Set(boot)],
    stale: strays ? [strays.evidence, ...stale] : stale,
    ...(lacksInstalledPart ? { lacksInstalledPart } : {}),
    ...(staticPods.hasStoppedPod ? { hasStoppedPod: true } : {}),
    ...(strays ? { manifestRepair: strays.repair } : {}),
    ...(lines.includes('abrupt') ? { isAbrupt: true } : {}),
  }
}

/** A failure is returned in `error`. Throws only if `signal` aborts. */
export const observeStartup = async (
  target: Pick<Machine, 'sh'>,
  cluster: Cluster,
  machine: MachineSpec,
  { deadlineMs, signal }: { deadlineMs: number; signal?: AbortSignal },
): Promise<StartupFacts> => {
  const call = { timeoutMs: deadlineMs, ...(signal ? { signal } : {}) }
  try {
    const { stdout } = await target.sh(buildScript(cluster, machine), call)
    return parseStartup(cluster, machine, stdout)
  } catch (error) {
    signal?.throwIfAborted()
    return { machine: machine.name, error: describeError(error) }
  }
}

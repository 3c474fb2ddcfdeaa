import { parse } from 'yaml'
import { describeError } from '../base/reason.js'
import { discardError } from '../base/trace.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import { type Cluster, hasEtcdPod, type MachineSpec } from '../model/cluster.js'
import { caPath, kubeletKubeconfig, pkiDir } from '../model/managed-file.js'
import { hasKubeProxy } from '../model/node.js'
import { proxyIn } from '../model/proxy.js'
import { pauseImage } from '../render/containerd.js'
import { proxyPlace } from '../render/endpoint.js'
import { etcdConfigPath } from '../render/etcd.js'
import { networkUnit } from '../render/routes.js'
import { sysctlPath } from '../render/sysctl.js'
import { kubeletConfigPath } from '../render/worker-kubelet.js'
import { getVipManager } from '../virtual-ip/managers.js'
import type { StartupFacts } from './live.js'

const isNode = ({ roles }: MachineSpec): boolean =>
  roles.includes('control-plane') || roles.includes('worker')

const staticPodsOf = (machine: MachineSpec): string[] =>
  machine.roles.includes('control-plane')
    ? [
        ...(hasEtcdPod(machine) ? ['etcd'] : []),
        'kube-apiserver',
        'kube-controller-manager',
        'kube-scheduler',
      ]
    : []

const manifestOf = (name: string): string => `/etc/kubernetes/manifests/${name}.yaml`

const etcdDirectories = ['/var/lib/etcd', '/var/lib/etcd/member', '/var/lib/etcd/member/wal']

const nodeDirectories = [
  '/var/lib/kubelet',
  '/var/lib/containerd',
  '/etc/kubernetes',
  '/opt/cni/bin',
]

const ownNodeFiles = [
  ...['kubelet', 'containerd', 'containerd-shim-runc-v2', 'runc'].map(
    (name) => `/usr/local/bin/${name}`,
  ),
  ...['/var/lib/kubelet/pki/kubelet.crt', '/var/lib/kubelet/pki/kubelet.key'],
]

const nodeFiles = ({ keep }: MachineSpec): string[] => [
  ...(keep ? [keep.kubelet] : ownNodeFiles),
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

const scriptOf = (cluster: Cluster, machine: MachineSpec): string => {
  const hasEtcdUnit = machine.roles.includes('etcd') && !hasEtcdPod(machine)
  const proxy = proxyPlace(cluster, machine) ? [proxyIn(cluster)] : []
  const manager = proxy.length > 0 ? getVipManager(cluster) : undefined

  const enabled = [
    ...(isNode(machine) ? ['kubelet'] : []),
    ...(hasEtcdUnit ? ['etcd'] : []),
    ...proxy,
  ]

  const files = [
    sysctlPath,
    ...(isNode(machine) ? nodeFiles(machine) : []),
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

  return [
    guestScript('observe/startup-disks.sh', { folders: directories.join(' ') }),
    isNode(machine)
      ? guestScript('observe/startup-kubelet.sh', {}, 'observe/kubelet-flags.sh')
      : '',
    guestScript('observe/startup.sh', {
      enabled: [...enabled.map((name) => `${name}.service`), ...(manager?.units ?? [])].join(' '),
      validator: manager?.facts.startup.validator ?? '',
      wanted: [networkUnit, ...(isNode(machine) ? ['containerd.service'] : [])].join(' '),
      files: files.join(' '),
      readers: [
        ...staticPodsOf(machine).map(manifestOf),
        ...(hasEtcdUnit ? [etcdConfigPath] : []),
      ].join(' '),
    }),
  ].join('')
}

interface Manifest {
  metadata?: { name?: string; namespace?: string }
  spec?: { containers?: { image?: string; command?: unknown[]; args?: unknown[] }[] }
}

const decoded = (base64: string): string => Buffer.from(base64, 'base64').toString('utf8')

/** Undefined if the text is not YAML. */
const yamlOf = <T>(base64: string): T | undefined => {
  try {
    return parse(decoded(base64), { uniqueKeys: false, logLevel: 'error' }) ?? undefined
  } catch (error) {
    discardError(error)
    return undefined
  }
}

/** The kubelet replaces `$(NAME)` in arguments. */
const runs = (process: readonly string[], desired: readonly string[]): boolean =>
  process.length === desired.length &&
  desired.every((word, index) => word === process[index] || word.includes('$('))

interface NetworkPlugin {
  type?: string
  ipam?: { type?: string }
}

/**
 * containerd uses the first file of its directory. Only for quorate's own pod network: other
 * plugins install their files when they start.
 */
const networkFindings = (networks: readonly string[], installed: readonly string[]): string[] =>
  networks.flatMap((line) => {
    const [content = '', ...path] = line.split(' ')
    const network = yamlOf<NetworkPlugin & { plugins?: NetworkPlugin[] }>(content)
    const plugins = Array.isArray(network?.plugins) ? network.plugins : [network]
    const needed = [
      'loopback',
      ...plugins.flatMap((plugin) => [plugin?.type ?? [], plugin?.ipam?.type ?? []].flat()),
    ]
    const missing = needed.filter((name) => !installed.includes(name))

    return missing.length > 0
      ? [`new pods use ${path.join(' ')}, but /opt/cni/bin lacks ${missing.join(', ')}`]
      : []
  })

/**
 * The renewal of certificates ends them, and waits up to two minutes for their return
 * (guest/steps/reload-kubeconfigs.sh).
 */
const restartedByRenewal = ['kube-controller-manager', 'kube-scheduler']

/** Parses the output of the script. Static pods of the owner are not evaluated. */
export const parseStartup = (
  cluster: Cluster,
  machine: MachineSpec,
  text: string,
): StartupFacts => {
  const lines = text.split('\n')
  const tagged = (tag: string): string[] =>
    lines.flatMap((line) => (line.startsWith(`${tag} `) ? [line.slice(tag.length + 1)] : []))

  if (!lines.includes('end')) return { machine: machine.name, error: 'the answer is incomplete' }

  const [boot, stale, images] = [tagged('boot'), tagged('stale'), tagged('image')]
  const processes = tagged('process').map((line) => decoded(line).split('\0').slice(0, -1))
  const manifests = tagged('manifest').map((line) => {
    const [content = '', ...path] = line.split(' ')
    return { path: path.join(' '), pod: yamlOf<Manifest>(content) }
  })

  if (cluster.network.plugin.kind === 'routed') {
    boot.push(...networkFindings(tagged('network'), tagged('plugin')))
  }

  const needed = isNode(machine) && !machine.keep ? [pauseImage] : []
  if (
    tagged('kubelet').some(
      (content) => content && yamlOf<{ kind?: string }>(content)?.kind !== 'KubeletConfiguration',
    )
  ) {
    boot.push(`${kubeletConfigPath} is not valid`)
  }

  for (const name of staticPodsOf(machine)) {
    const path = manifestOf(name)
    const own = manifests.find((manifest) => manifest.path === path)
    const container = own?.pod?.spec?.containers?.[0]

    for (const { path: other, pod } of manifests) {
      if (
        other !== path &&
        pod?.metadata?.name === name &&
        pod.metadata.namespace === 'kube-system'
      ) {
        stale.push(`${other} also declares ${name}, and the kubelet may run either`)
      }
    }

    if (!container?.image) {
      boot.push(`${path} is ${own ? 'not valid' : 'missing'}`)
      continue
    }

    // containerd completes other names.
    if (container.image.startsWith('registry.k8s.io/') && !container.image.includes('@')) {
      needed.push(container.image)
    }

    const desired = [container.command ?? [], container.args ?? []].flat().map(String)
    if (processes.some((process) => runs(process, desired))) continue

    const isRunning = processes.some(([program]) => program?.split('/').at(-1) === name)
    if (!isRunning && lines.includes('renewing') && restartedByRenewal.includes(name)) continue

    stale.push(
      isRunning ? `${name} runs with other arguments than ${path}` : `${name} is not running`,
    )
  }

  // Without any image, containerd has not answered.
  if (images.length > 0) {
    boot.push(
      ...needed
        .filter((image) => !images.includes(image))
        .map((image) => `the image ${image} is missing`),
    )

    if (hasKubeProxy(cluster) && !images.some((image) => image.includes('/kube-proxy:'))) {
      boot.push(`the image of kube-proxy ${cluster.kubernetesVersion} is missing`)
    }
  }

  return {
    machine: machine.name,
    boot: [...new Set(boot)],
    stale,
    ...(lines.includes('abrupt') ? { isAbrupt: true } : {}),
  }
}

/** The script starts the validators of several programs. */
const validatorsMs = 8000

/** Inspects one machine in one round trip. Throws only the reason of the caller's signal. */
export const observeStartup = async (
  target: Pick<Machine, 'sh'>,
  cluster: Cluster,
  machine: MachineSpec,
  { deadlineMs, signal }: { deadlineMs: number; signal?: AbortSignal },
): Promise<StartupFacts> => {
  const call = { timeoutMs: deadlineMs, ...(signal ? { signal } : {}) }
  try {
    // A machine that is off must not cost the time of the validators.
    await target.sh('# answers?\n', call)
    const { stdout } = await target.sh(scriptOf(cluster, machine), {
      ...call,
      timeoutMs: deadlineMs + validatorsMs,
    })

    return parseStartup(cluster, machine, stdout)
  } catch (error) {
    signal?.throwIfAborted()
    return { machine: machine.name, error: describeError(error) }
  }
}

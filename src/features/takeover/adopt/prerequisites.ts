// Checks that `quorate adopt` supports a cluster's installer, versions, operating systems and
// container runtimes. Each reason to refuse is collected as an "obstacle".

import { supportedArchitectures } from '../../../base/architecture.js'
import {
  isSupported,
  kubeletSkew,
  parseVersion,
  supportedMinors,
  supportedVersions,
} from '../../../config/versions.js'
import { getNodeInternalIp } from '../../../doctor/live/topology.js'
import { isManagedByPacemaker } from '../../../doctor/pacemaker/hosts.js'
import { isNode } from '../../../model/cluster.js'
import {
  type DiscoveredHost,
  type Discovery,
  findConfiguredProcess,
  findRunningProcess,
} from '../../../model/discovery.js'
import { pkiDir } from '../../../model/managed-file.js'
import { hasKubelet } from '../../../observe/stale-nodes.js'
import { findStrayManifests } from '../../../observe/stray-manifests.js'
import { oldestReleases } from '../../../preflight/rules/system.js'
import { type Draft, type Host, listHostsWithRole, type Obstacle } from './draft.js'
import { flaggedComponents } from './flag-files.js'
import { staticPods } from './kubeadm-defaults.js'
import { getKubeletVersionSkew, parseHostKubeletConfig } from './kubelet.js'
import { findStaticPodManifest, manifestPath } from './manifest.js'

const keepToolsHint = 'go on with its own tools'
const observeHint = 'As it is, quorate adopt --observe checks it, drills it and saves backups'

const distributions: readonly [name: string, sign: RegExp][] = [
  ['k3s', /k3s/],
  ['RKE2', /rke2/],
  ['k0s', /k0s/],
  ['MicroK8s', /microk8s/],
  ['OpenShift', /openshift|^(rhcos|scos) /],
  ['Kubespray', /\/etc\/kubernetes\/(kubelet-config\.yaml|ssl\/)/],
]

/** The Kubernetes distribution on a host, if it is known and not plain kubeadm. */
const detectDistribution = ({ live }: DiscoveredHost): string | undefined => {
  const texts = [
    live?.os ?? '',
    ...(live?.processes ?? []).flatMap(({ program, executable, flags }) => [
      program,
      executable,
      flags.config ?? '',
      flags['client-ca-file'] ?? '',
    ]),
  ]

  return distributions.find(([, sign]) => texts.some((text) => sign.test(text)))?.[0]
}

/**
 * Returns why this is not a kubeadm cluster with readable settings. Any other obstacle would only
 * be a consequence of these.
 */
export const findInstallerObstacles = (discovery: Discovery): Obstacle[] => {
  const [name] = discovery.hosts.flatMap((host) => detectDistribution(host) ?? [])
  const hint =
    name === 'Kubespray'
      ? `build a new cluster with quorate init, and move the workloads there. ${observeHint}`
      : keepToolsHint

  if (name) {
    return [
      {
        what: `the cluster was installed with ${name}, and quorate takes over only clusters of plain kubeadm`,
        next: hint,
      },
    ]
  }

  const servers = discovery.hosts.flatMap(
    (host) => findConfiguredProcess(host, 'kube-apiserver') ?? [],
  )
  if (servers.length > 0 && servers.every(({ manifest }) => !manifest)) {
    return [
      {
        what: 'the cluster was installed from binaries: its API servers are not kubeadm static pods',
        next: keepToolsHint,
      },
    ]
  }

  const { nodes, daemonSets, deployments, services, configMaps } = discovery.api ?? {}
  if (servers.length === 0 || !(nodes && daemonSets && deployments && services)) {
    const reasons = discovery.unexamined
      .map(({ what: description, reason }) => `${description}: ${reason}`)
      .join('; ')
    return [
      {
        what: `its API cannot be read${reasons ? ` (${reasons})` : ''}`,
        next: 'name a control plane whose API server runs, and whose admin.conf works',
      },
    ]
  }

  return configMaps?.['kubeadm-config']
    ? []
    : [
        {
          what: 'kubeadm did not install the cluster: there is no ConfigMap kubeadm-config',
          next: keepToolsHint,
        },
      ]
}

const runtimeNames: Readonly<Record<string, string>> = { 'cri-o': 'CRI-O', docker: 'Docker Engine' }

const checkVersion = ({ obstacles }: Draft, version: string): void => {
  if (!isSupported(version)) {
    obstacles.push({
      what: `the cluster runs Kubernetes ${version}, and quorate installs ${supportedVersions}`,
      next:
        parseVersion(version).minor < Math.min(...supportedMinors)
          ? `upgrade it with kubeadm to v1.${supportedMinors[0]} first. ${observeHint}`
          : observeHint,
    })
  }
}

const checkNodesReachable = ({ discovery, obstacles }: Draft): void => {
  const unreachableNodes = discovery.unreached?.filter(isNode)

  for (const { name, address, reason } of unreachableNodes ?? []) {
    const node = discovery.api?.nodes?.find(({ metadata }) => metadata.name === name)
    const hint =
      node && !hasKubelet(node)
        ? `start the machine. If it is gone, its Node blocks rollouts: kubectl delete node ${name}`
        : 'allow the same login there, or remove the machine from the cluster'

    obstacles.push({
      machine: name,
      what: `quorate cannot log in at ${address}: ${reason}`,
      next: hint,
    })
  }
}

/** Returns a function that records an obstacle on this host. */
const createObstacleReporter =
  ({ obstacles }: Draft, host: Host) =>
  (description: string, hint: string): void =>
    void obstacles.push({ machine: host.name, what: description, next: hint })

const checkPlatform = (draft: Draft, host: Host): void => {
  const refuse = createObstacleReporter(draft, host)

  const { os, processor: architecture } = host.live
  const [system = '', release = ''] = os.split(' ')
  const oldest = oldestReleases[system]
  if (!oldest) {
    refuse(
      `it runs ${os}, and quorate takes over Debian, Ubuntu and the RHEL family`,
      'join such a machine with kubeadm, and remove this one',
    )
  } else if (Number.parseFloat(release) < Number(oldest)) {
    refuse(`it runs ${os}, and quorate needs ${oldest} or later`, 'upgrade its operating system')
  }

  if (!supportedArchitectures.includes(architecture)) {
    refuse(
      `its CPU is ${architecture}, and quorate has binaries for ${supportedArchitectures.join(' and ')}`,
      'remove this machine',
    )
  }
}

/** Checks the container runtime and the kubelet. `version` is that of the API servers. */
const checkNode = (draft: Draft, host: Host, version: string): void => {
  const refuse = createObstacleReporter(draft, host)

  const node = draft.discovery.api?.nodes?.find(({ metadata }) => metadata.name === host.name)
  const { containerRuntimeVersion = 'containerd' } = node?.status?.nodeInfo ?? {}
  const [runtime] = containerRuntimeVersion.split(':')
  if (runtime !== 'containerd') {
    refuse(
      `its container runtime is ${runtimeNames[runtime] ?? runtime}, and quorate supports only containerd`,
      'migrate the node to containerd',
    )
  }

  const { kubeletVersion, lag } = getKubeletVersionSkew(draft, host)
  if (lag < 0 || lag > kubeletSkew) {
    refuse(
      `its kubelet has ${kubeletVersion}, which Kubernetes does not support with an API server of ${version}`,
      lag < 0
        ? 'complete the upgrade of the control plane with kubeadm'
        : 'drain the node, and upgrade its kubelet',
    )
  }

  if (!node) return

  const address = getNodeInternalIp(node)
  if (address && address !== host.machine.address) {
    draft.notes.push(
      `The node ${host.name} gets the InternalIP ${host.machine.address}, instead of ${address}. Your network plugin may need a restart there.`,
    )
  }

  const pacemakerServices = ['kubelet', 'containerd', 'etcd'].filter((service) =>
    isManagedByPacemaker(host, service),
  )
  for (const service of pacemakerServices) {
    refuse(
      `Pacemaker starts and stops its ${service}, which quorate has to restart`,
      'remove that resource from Pacemaker, and enable the service',
    )
  }

  if (findConfiguredProcess(host, 'pacemaker')) {
    draft.notes.push(
      'Pacemaker stays yours. quorate does not know its majority or its fencing when it reboots or removes a machine.',
    )
  }

  const config = parseHostKubeletConfig(host)
  const socket =
    findRunningProcess(host, 'kubelet')?.flags['container-runtime-endpoint'] ??
    config?.containerRuntimeEndpoint

  if (!config) {
    refuse(
      'its kubelet does not run, or has no configuration file',
      'start the kubelet, or delete the node',
    )
  } else if (
    runtime === 'containerd' &&
    socket &&
    !/^(unix:\/\/)?(\/var)?\/run\/containerd\/containerd\.sock$/.test(String(socket))
  ) {
    refuse(`containerd listens at ${socket}`, 'move it to /run/containerd/containerd.sock')
  }
}

/** All control planes must run the same version, and share their CAs and service account key. */
const checkControlPlanes = (draft: Draft, version: string): void => {
  const controlPlaneHosts = listHostsWithRole(draft, 'control-plane')
  for (const host of controlPlaneHosts) {
    const refuse = createObstacleReporter(draft, host)

    // The settings are read from the files with kubeadm's names.
    const missingPods = (['etcd', ...flaggedComponents] as const).filter(
      (pod) => !findStaticPodManifest(host, pod),
    )
    const renamed = findStrayManifests(
      host.files,
      missingPods.map((pod) => staticPods[pod]),
    )
    if (renamed) refuse(renamed.evidence, `run there as root: ${renamed.repair}`)

    for (const pod of flaggedComponents) {
      if (renamed?.originals.includes(manifestPath(pod))) continue

      const image = findStaticPodManifest(host, pod)?.container.image
      if (!image) {
        refuse(`it has no valid ${manifestPath(pod)}`, 'repair the control plane with kubeadm')
      } else if (!image.replace(/@.*/, '').endsWith(`:${version}`)) {
        refuse(
          `${staticPods[pod]} has the image ${image}, and the cluster ${version}`,
          'complete the upgrade with kubeadm',
        )
      } else if (!image.startsWith('registry.k8s.io/')) {
        draft.notes.push(
          `The control plane runs from the images in quorate's bundle, instead of those of ${image.split('/')[0]}.`,
        )
      }
    }

    const differingFiles = ['ca.crt', 'front-proxy-ca.crt', 'sa.pub'].filter(
      (name) =>
        host.live.digests[`${pkiDir}/${name}`] !==
        controlPlaneHosts[0]?.live.digests[`${pkiDir}/${name}`],
    )
    if (differingFiles.length > 0) {
      refuse(
        `${differingFiles.join(' and ')} in ${pkiDir} is not the same as on ${controlPlaneHosts[0]?.name}`,
        'give all control planes the same CAs and keys',
      )
    }
  }
}

/**
 * Checks machines, versions, container runtimes and CAs, and adds obstacles to the draft. Returns
 * the Kubernetes version.
 */
export const checkAdoptionPrerequisites = (draft: Draft): string => {
  const version = draft.discovery.api?.version ?? ''
  checkVersion(draft, version)
  checkNodesReachable(draft)

  for (const host of draft.hosts) {
    checkPlatform(draft, host)
    checkNode(draft, host, version)
  }

  checkControlPlanes(draft, version)
  return version
}

import { readFileSync } from 'node:fs'
import { parse, stringify } from 'yaml'
import { getLocalArch } from '../../../../../src/base/architecture.js'
import { parseFlagValues } from '../../../../../src/features/takeover/adopt/draft.js'
import type { Discovery } from '../../../../../src/model/discovery.js'

/**
 * The output of `kubeadm init --dry-run` of v1.34.3 for cp-1 at 10.99.0.21, with the pod subnet
 * 10.244.0.0/16.
 */
const fixture = (name: string): string =>
  readFileSync(new URL(`../../../../fixtures/kubeadm/${name}.yaml`, import.meta.url), 'utf8')

const pods = ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'etcd']
const manifest = (pod: string): string => `/etc/kubernetes/manifests/${pod}.yaml`
const kubeletConfig = '/var/lib/kubelet/config.yaml'

export const discoveredProcess = (program: string, argv: string[] = [], overrides = {}) => ({
  program,
  argv,
  flags: Object.fromEntries(
    Object.entries(parseFlagValues(argv)).map(([name, values]) => [name, values.at(-1)]),
  ),
  executable: `/usr/bin/${program}`,
  paths: {},
  configs: [],
  ...overrides,
})

export const bareHost = (name: string, address: string) => ({
  name,
  files: [],
  live: {
    address,
    login: { ssh: { user: 'root' } },
    hostname: name,
    os: 'debian 12',
    processor: getLocalArch(),
    addresses: { eth0: [`${address}/24`] },
    processes: [],
    stopped: [],
    certificates: [],
    digests: {},
    resolved: {},
  },
})

/** A cluster with kubeadm's defaults, and functions that change it as a user would. */
export const kubeadmCluster = (count = 1) => {
  const controlPlanes = Array.from({ length: count }, (_, i) =>
    bareHost(`cp-${i + 1}`, `10.99.0.${21 + i}`),
  )
  const hosts = [...controlPlanes, bareHost('w-1', '10.99.0.31')]

  for (const { files, live } of hosts) {
    files.push({ path: kubeletConfig, text: fixture('kubelet') })
    const argv = [
      `--config=${kubeletConfig}`,
      '--kubeconfig=/etc/kubernetes/kubelet.conf',
      '--pod-infra-container-image=pause',
    ]

    live.processes.push(discoveredProcess('kubelet', argv))
  }

  for (const { name, files, live } of controlPlanes) {
    for (const pod of pods) {
      files.push({
        path: manifest(pod),
        text: fixture(pod).replaceAll('10.99.0.21', live.address).replaceAll('cp-1', name),
      })
      live.processes.push(discoveredProcess(pod, [], { manifest: manifest(pod) }))
    }

    live.certificates.push({
      path: '/etc/kubernetes/pki/apiserver.crt',
      names: [name, 'kubernetes', '10.96.0.1', live.address],
    })
  }

  const objects = parse(fixture('objects'))
  const listByKind = (kind: string) => objects.filter((object) => object.kind === kind)
  const role = 'node-role.kubernetes.io/control-plane'

  const nodes = hosts.map((host) => ({
    metadata: {
      name: host.name,
      labels: {
        'kubernetes.io/hostname': host.name,
        ...(controlPlanes.includes(host) ? { [role]: '' } : {}),
      },
    },
    spec: { taints: controlPlanes.includes(host) ? [{ key: role, effect: 'NoSchedule' }] : [] },
    status: {
      nodeInfo: { kubeletVersion: 'v1.34.3', containerRuntimeVersion: 'containerd://1.7.24' },
    },
  }))

  const members = controlPlanes.map(({ name, live }) => ({
    name,
    peerUrls: [`https://${live.address}:2380`],
    isLearner: false,
  }))

  const discovery = {
    hosts,
    endpoint: { host: '10.99.0.21', address: '10.99.0.21', port: 6443 },
    api: {
      version: 'v1.34.3',
      nodes,
      daemonSets: listByKind('DaemonSet'),
      deployments: listByKind('Deployment'),
      services: listByKind('Service'),
      configMaps: Object.fromEntries(
        listByKind('ConfigMap').map(({ metadata, data }) => [metadata.name, data]),
      ),
    },
    etcd: controlPlanes.map(({ name }) => ({ machine: name, version: '3.6.5', members })),
    unexamined: [],
  } as Discovery

  const editYaml = (text: string, change): string => {
    const content = parse(text)
    change(content)
    return stringify(content)
  }

  const edit = (path: string, change, onlyHost?: string): void => {
    for (const file of hosts
      .filter(({ name }) => name === (onlyHost ?? name))
      .flatMap(({ files }) => files)) {
      if (file.path === path) file.text = editYaml(file.text, change)
    }
  }

  const editPod = (pod: string, change, onlyHost?: string) =>
    edit(
      manifest(pod),
      (podManifest) => change(podManifest.spec.containers[0], podManifest.spec),
      onlyHost,
    )

  return {
    discovery,
    editPod,
    host: (name: string) => hosts.find((host) => host.name === name),
    node: (name: string) => nodes.find((node) => node.metadata.name === name),
    addFlags: (pod: string, ...flags: string[]) =>
      editPod(pod, ({ command }) => command.push(...flags)),
    replaceFlag: (pod: string, name: string, value?: string, onlyHost?: string) =>
      editPod(
        pod,
        (container) => {
          container.command = [
            ...container.command.filter((arg) => !arg.startsWith(`--${name}=`)),
            ...(value ? [`--${name}=${value}`] : []),
          ]
        },
        onlyHost,
      ),
    mount: (pod: string, name: string, path: string, mountPath = path) =>
      editPod(pod, ({ volumeMounts }, { volumes }) => {
        volumeMounts.push({ name, mountPath })
        volumes.push({ name, hostPath: { path } })
      }),
    addFile: (path: string, text: string) =>
      controlPlanes.map(({ files }) => files.push({ path, text })),
    editKubelet: (fields: object, onlyHost?: string) =>
      edit(kubeletConfig, (config) => Object.assign(config, fields), onlyHost),
    editProxy: (change) => {
      const data = discovery.api.configMaps['kube-proxy']
      data['config.conf'] = editYaml(data['config.conf'], change)
    },
  }
}

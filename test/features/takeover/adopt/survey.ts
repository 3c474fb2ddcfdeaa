import { readFileSync } from 'node:fs'
import { parse, stringify } from 'yaml'
import { getLocalArch } from '../../../../src/base/architecture.js'
import { parseFlagValues } from '../../../../src/features/takeover/adopt/draft.js'
import type { Discovery } from '../../../../src/model/discovery.js'

/**
 * The output of `kubeadm init --dry-run` of v1.34.3 for cp-1 at 10.99.0.21, with the pod subnet
 * 10.244.0.0/16.
 */
const fixture = (name: string): string =>
  readFileSync(new URL(`../../../fixtures/kubeadm/${name}.yaml`, import.meta.url), 'utf8')

const pods = ['kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'etcd']
const manifest = (pod: string): string => `/etc/kubernetes/manifests/${pod}.yaml`
const kubeletConfig = '/var/lib/kubelet/config.yaml'

export const running = (program: string, argv: string[] = [], more = {}) => ({
  program,
  argv,
  flags: Object.fromEntries(
    Object.entries(parseFlagValues(argv)).map(([name, values]) => [name, values.at(-1)]),
  ),
  executable: `/usr/bin/${program}`,
  paths: {},
  configs: [],
  ...more,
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

/** A cluster with kubeadm's defaults, and functions that change it as its owner would. */
export const kubeadmCluster = (count = 1) => {
  const planes = Array.from({ length: count }, (_, i) =>
    bareHost(`cp-${i + 1}`, `10.99.0.${21 + i}`),
  )
  const hosts = [...planes, bareHost('w-1', '10.99.0.31')]

  for (const { files, live } of hosts) {
    files.push({ path: kubeletConfig, text: fixture('kubelet') })
    const argv = [
      `--config=${kubeletConfig}`,
      '--kubeconfig=/etc/kubernetes/kubelet.conf',
      '--pod-infra-container-image=pause',
    ]

    live.processes.push(running('kubelet', argv))
  }

  for (const { name, files, live } of planes) {
    for (const pod of pods) {
      files.push({
        path: manifest(pod),
        text: fixture(pod).replaceAll('10.99.0.21', live.address).replaceAll('cp-1', name),
      })
      live.processes.push(running(pod, [], { manifest: manifest(pod) }))
    }

    live.certificates.push({
      path: '/etc/kubernetes/pki/apiserver.crt',
      names: [name, 'kubernetes', '10.96.0.1', live.address],
    })
  }

  const objects = parse(fixture('objects'))
  const ofKind = (kind: string) => objects.filter((object) => object.kind === kind)
  const role = 'node-role.kubernetes.io/control-plane'

  const nodes = hosts.map((host) => ({
    metadata: {
      name: host.name,
      labels: {
        'kubernetes.io/hostname': host.name,
        ...(planes.includes(host) ? { [role]: '' } : {}),
      },
    },
    spec: { taints: planes.includes(host) ? [{ key: role, effect: 'NoSchedule' }] : [] },
    status: {
      nodeInfo: { kubeletVersion: 'v1.34.3', containerRuntimeVersion: 'containerd://1.7.24' },
    },
  }))

  const members = planes.map(({ name, live }) => ({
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
      daemonSets: ofKind('DaemonSet'),
      deployments: ofKind('Deployment'),
      services: ofKind('Service'),
      configMaps: Object.fromEntries(
        ofKind('ConfigMap').map(({ metadata, data }) => [metadata.name, data]),
      ),
    },
    etcd: planes.map(({ name }) => ({ machine: name, version: '3.6.5', members })),
    unexamined: [],
  } as Discovery

  const edited = (text: string, change): string => {
    const content = parse(text)
    change(content)
    return stringify(content)
  }

  const edit = (path: string, change, only?: string): void => {
    for (const file of hosts
      .filter(({ name }) => name === (only ?? name))
      .flatMap(({ files }) => files)) {
      if (file.path === path) file.text = edited(file.text, change)
    }
  }

  const editPod = (pod: string, change, only?: string) =>
    edit(manifest(pod), (one) => change(one.spec.containers[0], one.spec), only)

  return {
    discovery,
    editPod,
    host: (name: string) => hosts.find((host) => host.name === name),
    node: (name: string) => nodes.find((node) => node.metadata.name === name),
    addFlags: (pod: string, ...flags: string[]) =>
      editPod(pod, ({ command }) => command.push(...flags)),
    replaceFlag: (pod: string, name: string, value?: string, only?: string) =>
      editPod(
        pod,
        (one) => {
          one.command = [
            ...one.command.filter((word) => !word.startsWith(`--${name}=`)),
            ...(value ? [`--${name}=${value}`] : []),
          ]
        },
        only,
      ),
    mount: (pod: string, name: string, path: string, mountPath = path) =>
      editPod(pod, ({ volumeMounts }, { volumes }) => {
        volumeMounts.push({ name, mountPath })
        volumes.push({ name, hostPath: { path } })
      }),
    addFile: (path: string, text: string) => planes.map(({ files }) => files.push({ path, text })),
    editKubelet: (fields: object, only?: string) =>
      edit(kubeletConfig, (one) => Object.assign(one, fields), only),
    editProxy: (change) => {
      const data = discovery.api.configMaps['kube-proxy']
      data['config.conf'] = edited(data['config.conf'], change)
    },
  }
}

import { copyFile } from 'node:fs/promises'
import { join } from 'node:path'
import { vi } from 'vitest'
import { until } from '../../../src/base/until.js'
import { runProcess } from '../../../src/machine/process.js'
import { ensureCondaKubernetes } from '../conda.js'
import { findHelm } from '../shop/helm.js'
import { getEndpointPort, hasKubeProxy } from './habits.js'
import type { Hosts } from './hosts.js'
import { readUserFile } from './machine-images.js'

/** The machines are containers, with fewer CPUs and kernel modules than kubeadm requires. */
export const ignorePreflightErrors = '--ignore-preflight-errors=all'

export const writeHostFiles = (
  { lab }: Hosts,
  machine: string,
  files: Record<string, string>,
): Promise<unknown> =>
  lab.fleet
    .machine(machine)
    .write(Object.entries(files).map(([path, content]) => ({ path, content })))

const setUpBalancer = async (cluster: Hosts, name: string): Promise<void> => {
  const [state, priority] = name.endsWith('-1') ? ['MASTER', '101'] : ['BACKUP', '100']
  const haproxy = readUserFile('haproxy.cfg').replace(
    '*:6443',
    `*:${getEndpointPort(cluster.habits)}`,
  )
  const keepalived = readUserFile('keepalived.conf')
    .replace('STATE', state)
    .replace('PRIORITY', priority)

  if (cluster.habits.entry !== 'static pods') {
    await writeHostFiles(cluster, name, {
      '/etc/haproxy/haproxy.cfg': haproxy,
      '/etc/keepalived/keepalived.conf': keepalived,
    })
    await cluster.sh(name, 'systemctl enable -q --now haproxy keepalived')

    return
  }

  const [haproxyPod = '', keepalivedPod = ''] = readUserFile('balancer-pods.yaml').split('---\n')
  await writeHostFiles(cluster, name, {
    '/etc/haproxy/haproxy.cfg': haproxy
      .replace(/^ +(log|chroot|user|group|daemon)\b.*\n/gm, '')
      .replace('inter 10s', 'inter 2s'),
    '/etc/keepalived/keepalived.conf': keepalived
      .replace('/usr/bin/pgrep -x haproxy', '/usr/bin/curl -sk -m 2 https://127.0.0.1:8443/healthz')
      .replace(/^global_defs[^}]*}/, ''),
    '/etc/kubernetes/manifests/haproxy.yaml': haproxyPod,
    '/etc/kubernetes/manifests/keepalived.yaml': keepalivedPod,
  })
}

export const setUpNode = async (cluster: Hosts, name: string): Promise<void> => {
  const { containerd, cgroupDriver, workerKubelet } = cluster.habits
  if (workerKubelet && name === 'w-1') {
    await copyFile(
      join(await ensureCondaKubernetes(workerKubelet), 'kubelet'),
      join(cluster.lab.paths.machine(name).root, 'usr/bin/kubelet'),
    )
  }

  await writeHostFiles(cluster, name, {
    '/etc/containerd/config.toml': readUserFile(
      containerd ? 'containerd-1.toml' : 'containerd.toml',
    )
      .replace('TAG', cluster.release.tags.pause)
      .replace('SystemdCgroup = false', `SystemdCgroup = ${cgroupDriver === 'systemd'}`),
    '/etc/default/kubelet': 'KUBELET_EXTRA_ARGS=\n',
    '/etc/sysctl.d/k8s.conf': 'net.ipv4.ip_forward = 1\n',
    ...(name.startsWith('cp-')
      ? { '/etc/kubernetes/audit-policy.yaml': readUserFile('audit-policy.yaml') }
      : {}),
  })

  await cluster.sh(name, 'systemctl enable -q kubelet containerd; systemctl start containerd')
}

const listBalancers = ({ hosts, habits }: Hosts): string[] =>
  hosts
    .filter(({ kind, name }) => (habits.entry ? name.startsWith('cp-') : kind === 'balancer'))
    .map(({ name }) => name)

/** The objects of the network plugin. */
const renderNetworkManifest = async ({ habits }: Hosts): Promise<string> => {
  if (!habits.plugin) return readUserFile('network.yaml')

  const { name, namespace, path, values } = habits.plugin.chart
  const overrides =
    name === 'cilium' ? { k8sServicePort: getEndpointPort(habits) } : { podCidr: '192.168.0.0/16' }
  const stdin = JSON.stringify({ ...values, ...overrides })

  return (
    await runProcess([await findHelm(), 'template', name, path, '-n', namespace, '-f', '-'], {
      stdin,
      timeoutMs: 60_000,
    })
  ).stdout
}

/** The user's addition to the Corefile. */
const database = { name: 'db.shop.example', address: '10.99.0.99' }

/**
 * Waits until every pod is ready and was started after `sinceMs`, and each balancer uses all API
 * servers.
 */
export const waitForPods = async (cluster: Hosts, sinceMs = 0): Promise<void> => {
  const nodes = cluster.hosts.filter(({ kind }) => kind === 'node')
  // The static pods of the control planes, two CoreDNS pods and three application pods. Cilium has
  // two operators instead of kube-proxy. Kubespray has one nginx instead of three etcd pods.
  const staticPodCount =
    (cluster.habits.entry === 'static pods' ? 6 : 4) * (nodes.length - 1) -
    (cluster.habits.layout ? 2 : 0)
  const expectedPodCount =
    staticPodCount + 5 + nodes.length + (hasKubeProxy(cluster.habits) ? nodes.length : 2)
  let lastOutput = ''

  const areReady = async (): Promise<true | undefined> => {
    const fields =
      '{range .items[*]}{.metadata.name} {.status.containerStatuses[0].ready} {..running.startedAt}{"\\n"}{end}'
    lastOutput = await cluster
      .kubectl(`get pods -A --request-timeout 5s -o jsonpath='${fields}'`)
      .catch(String)

    const pods = lastOutput.split('\n').map((line) => line.split(' '))
    if (
      pods.filter(
        ([, ready, startedAt = '']) => ready === 'true' && Date.parse(startedAt) >= sinceMs - 1000,
      ).length < expectedPodCount
    ) {
      return
    }

    for (const name of listBalancers(cluster)) {
      lastOutput = await cluster.sh(
        name,
        "echo 'show stat' | socat - /run/haproxy/admin.sock | grep ',cp-' | cut -d, -f2,18",
      )
      if (lastOutput.match(/,UP$/gm)?.length !== 3) return
    }

    return true
  }

  await until({ everyMs: 2000, withinMs: 300_000 }, areReady, () => {
    throw new Error(`the cluster does not become ready:\n${lastOutput}`)
  })
}

/** Starts the application in files/shop.yaml, and waits for all pods. */
export const startShop = async (cluster: Hosts): Promise<void> => {
  const waitForObject = (args: string) =>
    vi.waitFor(() => cluster.kubectl(`get ${args}`), { timeout: 120_000, interval: 500 })

  await writeHostFiles(cluster, 'cp-1', { '/root/shop.yaml': readUserFile('shop.yaml') })
  // `kubeadm join` returns when the kubelet has its certificate, which is before it registers.
  await waitForObject('node/w-1')
  await cluster.kubectl('label node w-1 shop.example/tier=front')

  // The pod needs the default ServiceAccount, which a controller creates after the namespace.
  await cluster.kubectl('create namespace shop --save-config')
  await waitForObject('-n shop serviceaccount/default')
  await cluster.kubectl('apply -f /root/shop.yaml')
  await waitForPods(cluster)
}

/**
 * Builds a cluster as the reader of a guide does, with `kubeadm init` and `kubeadm join`, and
 * starts the application.
 */
export const buildWithKubeadm = async (cluster: Hosts): Promise<void> => {
  await cluster.boot()
  const nodes = cluster.hosts.filter(({ kind }) => kind === 'node').map(({ name }) => name)
  await Promise.all(nodes.map((name) => setUpNode(cluster, name)))

  const isSingle = listBalancers(cluster).length === 0
  const { version, settings } = cluster.release
  await writeHostFiles(cluster, 'cp-1', {
    '/root/kubeadm.yaml': readUserFile('kubeadm.yaml')
      .replace(
        'VERSION',
        [
          version,
          ...settings,
          ...(hasKubeProxy(cluster.habits) ? [] : ['proxy: { disabled: true }']),
        ].join('\n'),
      )
      .replace('10.99.0.10:6443', `10.99.0.10:${getEndpointPort(cluster.habits)}`)
      .replace('cgroupfs', cluster.habits.cgroupDriver ?? '$&')
      .replace(/^controlPlaneEndpoint.*\n/m, isSingle ? '' : '$&'),
    '/root/network.yaml': await renderNetworkManifest(cluster),
  })

  const [initOutput] = await Promise.all([
    cluster.sh(
      'cp-1',
      `kubeadm init --config /root/kubeadm.yaml ${isSingle ? '' : '--upload-certs'} ${ignorePreflightErrors}`,
    ),
    ...listBalancers(cluster).map((name) => setUpBalancer(cluster, name)),
  ])

  const joinCommands = initOutput.replaceAll('\\\n', ' ').match(/kubeadm join .*/g) ?? []
  await cluster.sh('cp-1', 'install -D -m 600 /etc/kubernetes/admin.conf /root/.kube/config')
  await vi.waitFor(() => cluster.kubectl('get --raw /readyz'), { timeout: 120_000, interval: 1000 })

  const corefile = await cluster.kubectl(
    "-n kube-system get configmap coredns -o jsonpath='{.data.Corefile}'",
  )
  const hosts = `    hosts {\n       ${database.address} ${database.name}\n       fallthrough\n    }\n`
  await cluster.kubectl(
    `-n kube-system patch configmap coredns -p '${JSON.stringify({ data: { Corefile: corefile.replace('    prometheus', `${hosts}$&`) } })}'`,
  )
  await cluster.kubectl('apply -f /root/network.yaml')

  const joinControlPlanes = async (): Promise<void> => {
    for (const name of nodes.slice(1, -1)) {
      await cluster.sh(name, `${joinCommands[0]} ${ignorePreflightErrors}`)
    }
  }

  await Promise.all([
    joinControlPlanes(),
    cluster.sh('w-1', `${joinCommands.at(-1)} ${ignorePreflightErrors}`),
  ])
  await startShop(cluster)
}

import { copyFile } from 'node:fs/promises'
import { join } from 'node:path'
import { vi } from 'vitest'
import { until } from '../../src/base/until.js'
import { runProcess } from '../../src/machine/process.js'
import { kubernetesOfConda } from '../conda.js'
import { findHelm } from '../in-use/helm.js'
import { endpointPortOf, hasKubeProxy } from './habits.js'
import type { Hosts } from './hosts.js'
import { ownersFile } from './programs.js'

/** The machines are containers, with fewer CPUs and kernel modules than kubeadm asks for. */
export const anyway = '--ignore-preflight-errors=all'

export const put = (
  { lab }: Hosts,
  machine: string,
  files: Record<string, string>,
): Promise<unknown> =>
  lab.fleet
    .machine(machine)
    .write(Object.entries(files).map(([path, content]) => ({ path, content })))

const setUpBalancer = async (on: Hosts, name: string): Promise<void> => {
  const [state, priority] = name.endsWith('-1') ? ['MASTER', '101'] : ['BACKUP', '100']
  const haproxy = ownersFile('haproxy.cfg').replace('*:6443', `*:${endpointPortOf(on.habits)}`)
  const keepalived = ownersFile('keepalived.conf')
    .replace('STATE', state)
    .replace('PRIORITY', priority)

  if (on.habits.entry !== 'static pods') {
    await put(on, name, {
      '/etc/haproxy/haproxy.cfg': haproxy,
      '/etc/keepalived/keepalived.conf': keepalived,
    })
    await on.sh(name, 'systemctl enable -q --now haproxy keepalived')

    return
  }

  const [ofHaproxy = '', ofKeepalived = ''] = ownersFile('balancer-pods.yaml').split('---\n')
  await put(on, name, {
    '/etc/haproxy/haproxy.cfg': haproxy
      .replace(/^ +(log|chroot|user|group|daemon)\b.*\n/gm, '')
      .replace('inter 10s', 'inter 2s'),
    '/etc/keepalived/keepalived.conf': keepalived
      .replace('/usr/bin/pgrep -x haproxy', '/usr/bin/curl -sk -m 2 https://127.0.0.1:8443/healthz')
      .replace(/^global_defs[^}]*}/, ''),
    '/etc/kubernetes/manifests/haproxy.yaml': ofHaproxy,
    '/etc/kubernetes/manifests/keepalived.yaml': ofKeepalived,
  })
}

export const setUpNode = async (on: Hosts, name: string): Promise<void> => {
  const { containerd, cgroupDriver, workerKubelet } = on.habits
  if (workerKubelet && name === 'w-1') {
    await copyFile(
      join(await kubernetesOfConda(workerKubelet), 'kubelet'),
      join(on.lab.paths.machine(name).root, 'usr/bin/kubelet'),
    )
  }

  await put(on, name, {
    '/etc/containerd/config.toml': ownersFile(containerd ? 'containerd-1.toml' : 'containerd.toml')
      .replace('TAG', on.release.tags.pause)
      .replace('SystemdCgroup = false', `SystemdCgroup = ${cgroupDriver === 'systemd'}`),
    '/etc/default/kubelet': 'KUBELET_EXTRA_ARGS=\n',
    '/etc/sysctl.d/k8s.conf': 'net.ipv4.ip_forward = 1\n',
    ...(name.startsWith('cp-')
      ? { '/etc/kubernetes/audit-policy.yaml': ownersFile('audit-policy.yaml') }
      : {}),
  })

  await on.sh(name, 'systemctl enable -q kubelet containerd; systemctl start containerd')
}

const balancersOf = ({ hosts, habits }: Hosts): string[] =>
  hosts
    .filter(({ kind, name }) => (habits.entry ? name.startsWith('cp-') : kind === 'balancer'))
    .map(({ name }) => name)

/** The objects of the network plugin. */
const networkOf = async ({ habits }: Hosts): Promise<string> => {
  if (!habits.plugin) return ownersFile('network.yaml')

  const { name, namespace, path, values } = habits.plugin.chart
  const own =
    name === 'cilium' ? { k8sServicePort: endpointPortOf(habits) } : { podCidr: '192.168.0.0/16' }
  const stdin = JSON.stringify({ ...values, ...own })

  return (
    await runProcess([await findHelm(), 'template', name, path, '-n', namespace, '-f', '-'], {
      stdin,
      timeoutMs: 60_000,
    })
  ).stdout
}

/** The owner's addition to the Corefile. */
const database = { name: 'db.shop.example', address: '10.99.0.99' }

/**
 * Waits until every pod is ready and was started after `sinceMs`, and each balancer uses all API
 * servers.
 */
export const waitForPods = async (on: Hosts, sinceMs = 0): Promise<void> => {
  const nodes = on.hosts.filter(({ kind }) => kind === 'node')
  // The static pods of the control planes, two pods of CoreDNS and three of the application. Cilium
  // has two operators in place of kube-proxy. Kubespray has one nginx in place of three pods of
  // etcd.
  const ofPlanes =
    (on.habits.entry === 'static pods' ? 6 : 4) * (nodes.length - 1) - (on.habits.layout ? 2 : 0)
  const expected = ofPlanes + 5 + nodes.length + (hasKubeProxy(on.habits) ? nodes.length : 2)
  let last = ''

  const areReady = async (): Promise<true | undefined> => {
    const fields =
      '{range .items[*]}{.metadata.name} {.status.containerStatuses[0].ready} {..running.startedAt}{"\\n"}{end}'
    last = await on
      .kubectl(`get pods -A --request-timeout 5s -o jsonpath='${fields}'`)
      .catch(String)

    const pods = last.split('\n').map((line) => line.split(' '))
    if (
      pods.filter(([, ready, at = '']) => ready === 'true' && Date.parse(at) >= sinceMs - 1000)
        .length < expected
    ) {
      return
    }

    for (const name of balancersOf(on)) {
      last = await on.sh(
        name,
        "echo 'show stat' | socat - /run/haproxy/admin.sock | grep ',cp-' | cut -d, -f2,18",
      )
      if (last.match(/,UP$/gm)?.length !== 3) return
    }

    return true
  }

  await until({ everyMs: 2000, withinMs: 300_000 }, areReady, () => {
    throw new Error(`the cluster does not become ready:\n${last}`)
  })
}

/** Starts the application in files/shop.yaml, and waits for all pods. */
export const startShop = async (on: Hosts): Promise<void> => {
  const created = (words: string) =>
    vi.waitFor(() => on.kubectl(`get ${words}`), { timeout: 120_000, interval: 500 })

  await put(on, 'cp-1', { '/root/shop.yaml': ownersFile('shop.yaml') })
  // `kubeadm join` returns when the kubelet has its certificate, which is before it registers.
  await created('node/w-1')
  await on.kubectl('label node w-1 shop.example/tier=front')

  // The pod needs the default ServiceAccount, which a controller creates after the namespace.
  await on.kubectl('create namespace shop --save-config')
  await created('-n shop serviceaccount/default')
  await on.kubectl('apply -f /root/shop.yaml')
  await waitForPods(on)
}

/**
 * Builds a cluster as the reader of a guide does, with `kubeadm init` and `kubeadm join`, and
 * starts the application.
 */
export const buildWithKubeadm = async (on: Hosts): Promise<void> => {
  await on.boot()
  const nodes = on.hosts.filter(({ kind }) => kind === 'node').map(({ name }) => name)
  await Promise.all(nodes.map((name) => setUpNode(on, name)))

  const isSingle = balancersOf(on).length === 0
  const { version, settings } = on.release
  await put(on, 'cp-1', {
    '/root/kubeadm.yaml': ownersFile('kubeadm.yaml')
      .replace(
        'VERSION',
        [
          version,
          ...settings,
          ...(hasKubeProxy(on.habits) ? [] : ['proxy: { disabled: true }']),
        ].join('\n'),
      )
      .replace('10.99.0.10:6443', `10.99.0.10:${endpointPortOf(on.habits)}`)
      .replace('cgroupfs', on.habits.cgroupDriver ?? '$&')
      .replace(/^controlPlaneEndpoint.*\n/m, isSingle ? '' : '$&'),
    '/root/network.yaml': await networkOf(on),
  })

  const [printed] = await Promise.all([
    on.sh(
      'cp-1',
      `kubeadm init --config /root/kubeadm.yaml ${isSingle ? '' : '--upload-certs'} ${anyway}`,
    ),
    ...balancersOf(on).map((name) => setUpBalancer(on, name)),
  ])

  const joins = printed.replaceAll('\\\n', ' ').match(/kubeadm join .*/g) ?? []
  await on.sh('cp-1', 'install -D -m 600 /etc/kubernetes/admin.conf /root/.kube/config')
  await vi.waitFor(() => on.kubectl('get --raw /readyz'), { timeout: 120_000, interval: 1000 })

  const corefile = await on.kubectl(
    "-n kube-system get configmap coredns -o jsonpath='{.data.Corefile}'",
  )
  const hosts = `    hosts {\n       ${database.address} ${database.name}\n       fallthrough\n    }\n`
  await on.kubectl(
    `-n kube-system patch configmap coredns -p '${JSON.stringify({ data: { Corefile: corefile.replace('    prometheus', `${hosts}$&`) } })}'`,
  )
  await on.kubectl('apply -f /root/network.yaml')

  const joinControlPlanes = async (): Promise<void> => {
    for (const name of nodes.slice(1, -1)) await on.sh(name, `${joins[0]} ${anyway}`)
  }

  await Promise.all([joinControlPlanes(), on.sh('w-1', `${joins.at(-1)} ${anyway}`)])
  await startShop(on)
}

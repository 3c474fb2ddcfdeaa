import { until } from '../../src/base/until.js'
import type { Hosts } from './hosts.js'
import { ownersFile } from './programs.js'

/** The machines are containers, with fewer processors and kernel modules than kubeadm asks for. */
const anyway = '--ignore-preflight-errors=all'

const put = ({ lab }: Hosts, machine: string, files: Record<string, string>): Promise<unknown> =>
  lab.fleet.machine(machine).write(Object.entries(files).map(([path, content]) => ({ path, content })))

const setUpBalancer = async (on: Hosts, name: string): Promise<void> => {
  const [state, priority] = name === 'lb-1' ? ['MASTER', '101'] : ['BACKUP', '100']
  await put(on, name, {
    '/etc/haproxy/haproxy.cfg': ownersFile('haproxy.cfg'),
    '/etc/keepalived/keepalived.conf': ownersFile('keepalived.conf').replace('STATE', state).replace('PRIORITY', priority),
  })
  await on.sh(name, 'systemctl enable -q --now haproxy keepalived')
}

const setUpNode = async (on: Hosts, name: string): Promise<void> => {
  await put(on, name, {
    '/etc/containerd/config.toml': ownersFile('containerd.toml').replace('TAG', on.release.tags.pause),
    '/etc/default/kubelet': 'KUBELET_EXTRA_ARGS=\n',
    '/etc/sysctl.d/k8s.conf': 'net.ipv4.ip_forward = 1\n',
    ...(name.startsWith('cp-') ? { '/etc/kubernetes/audit-policy.yaml': ownersFile('audit-policy.yaml') } : {}),
  })
  await on.sh(name, 'systemctl enable -q kubelet containerd; systemctl start containerd')
}

/** The owner's addition to the Corefile. */
const database = { name: 'db.shop.example', address: '10.99.0.99' }

/** Waits until every pod is ready and was started after `sinceMs`, and each balancer uses all API servers. */
export const awaitPods = async (on: Hosts, sinceMs = 0): Promise<void> => {
  const nodes = on.hosts.filter(({ kind }) => kind === 'node')
  // Four static pods for a control plane, two DaemonSets, two pods of CoreDNS and three of the application.
  const expected = 4 * (nodes.length - 1) + 2 * nodes.length + 5
  let last = ''
  const areReady = async (): Promise<true | undefined> => {
    const fields = '{range .items[*]}{.metadata.name} {.status.containerStatuses[0].ready} {..running.startedAt}{"\\n"}{end}'
    last = await on.kubectl(`get pods -A --request-timeout 5s -o jsonpath='${fields}'`).catch(String)
    const pods = last.split('\n').map((line) => line.split(' '))
    if (pods.filter(([, ready, at = '']) => ready === 'true' && Date.parse(at) >= sinceMs - 1000).length < expected) return
    for (const { name } of on.hosts.filter(({ kind }) => kind === 'balancer')) {
      last = await on.sh(name, "echo 'show stat' | socat - /run/haproxy/admin.sock | grep ',cp-' | cut -d, -f2,18")
      if (last.match(/,UP$/gm)?.length !== 3) return
    }
    return true
  }
  await until({ everyMs: 2000, withinMs: 300_000 }, areReady, () => {
    throw new Error(`the cluster does not become ready:\n${last}`)
  })
}

/** Builds a cluster as the reader of a guide does, with `kubeadm init` and `kubeadm join`, and starts the application in files/shop.yaml. */
export const buildWithKubeadm = async (on: Hosts): Promise<void> => {
  await on.boot()
  const nodes = on.hosts.filter(({ kind }) => kind === 'node').map(({ name }) => name)
  await Promise.all(nodes.map((name) => setUpNode(on, name)))
  const isSingle = on.shape !== 'three'
  const { version, settings } = on.release
  await put(on, 'cp-1', {
    '/root/kubeadm.yaml': ownersFile('kubeadm.yaml')
      .replace('VERSION', [version, ...settings].join('\n'))
      .replace(/^controlPlaneEndpoint.*\n/m, isSingle ? '' : '$&'),
    '/root/network.yaml': ownersFile('network.yaml'),
    '/root/shop.yaml': ownersFile('shop.yaml'),
  })
  const [printed] = await Promise.all([
    on.sh('cp-1', `kubeadm init --config /root/kubeadm.yaml ${isSingle ? '' : '--upload-certs'} ${anyway}`),
    ...on.hosts.filter(({ kind }) => kind === 'balancer').map(({ name }) => setUpBalancer(on, name)),
  ])
  const joins = printed.replaceAll('\\\n', ' ').match(/kubeadm join .*/g) ?? []
  await on.sh('cp-1', 'install -D -m 600 /etc/kubernetes/admin.conf /root/.kube/config')
  const corefile = await on.kubectl("-n kube-system get configmap coredns -o jsonpath='{.data.Corefile}'")
  const hosts = `    hosts {\n       ${database.address} ${database.name}\n       fallthrough\n    }\n`
  await on.kubectl(
    `-n kube-system patch configmap coredns -p '${JSON.stringify({ data: { Corefile: corefile.replace('    prometheus', `${hosts}$&`) } })}'`,
  )
  await on.kubectl('apply -f /root/network.yaml')
  const joinControlPlanes = async (): Promise<void> => {
    for (const name of nodes.slice(1, -1)) await on.sh(name, `${joins[0]} ${anyway}`)
  }
  await Promise.all([joinControlPlanes(), on.sh('w-1', `${joins.at(-1)} ${anyway}`)])
  // `kubeadm join` returns when the kubelet has its certificate, which is before it registers.
  await on.kubectl('wait --for=create node/w-1 --timeout 120s')
  await on.kubectl('label node w-1 shop.example/tier=front')
  // The pod needs the default ServiceAccount, which a controller creates after the namespace.
  await on.kubectl('create namespace shop --save-config')
  await on.kubectl('-n shop wait --for=create serviceaccount/default --timeout 120s')
  await on.kubectl('apply -f /root/shop.yaml')
  await awaitPods(on)
}

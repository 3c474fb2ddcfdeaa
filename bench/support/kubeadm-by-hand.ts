import { getComponentImage } from '../../src/bundle/pins.js'
import { getTiming } from '../../src/config/timing.js'
import type { LabImage } from '../../src/lab/image.js'
import { type Lab, openLab } from '../../src/lab/lab.js'
import type { Machine } from '../../src/machine/machine.js'
import {
  balancers,
  type Cluster,
  controlPlanes,
  type MachineSpec,
  nodes,
  workers,
} from '../../src/model/cluster.js'
import { machineFiles } from '../../src/render/machine-files.js'

/** The unit of a distribution package. kubeadm starts it by this name. */
const kubeletUnit = `[Unit]
Description=kubelet
Wants=containerd.service quorate-network.service
After=containerd.service quorate-network.service
[Service]
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
ExecStart=/usr/local/bin/kubelet --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf --config=/var/lib/kubelet/config.yaml $KUBELET_KUBEADM_ARGS
Restart=always
RestartSec=1s
[Install]
WantedBy=multi-user.target
`

const renderRegistration = (machine: MachineSpec): string => `nodeRegistration:
  name: ${machine.name}
  criSocket: unix:///run/containerd/containerd.sock
  imagePullPolicy: Never
  kubeletExtraArgs:
    - { name: node-ip, value: ${machine.address} }
`

const renderInitConfig = (
  cluster: Cluster,
  machine: MachineSpec,
  key: string,
): string => `apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
certificateKey: ${key}
bootstrapTokens:
  - token: abcdef.0123456789abcdef
localAPIEndpoint: { advertiseAddress: ${machine.address}, bindPort: 6443 }
${renderRegistration(machine)}---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: ${cluster.kubernetesVersion}
controlPlaneEndpoint: ${cluster.endpoint.address}:${cluster.endpoint.port}
# The images of the bundle. kubeadm's defaults can be other versions.
etcd: { local: { imageTag: ${getComponentImage('etcd').tag} } }
dns: { imageTag: ${getComponentImage('coredns').tag} }
networking: { podSubnet: ${cluster.network.podSubnet}, serviceSubnet: ${cluster.network.serviceSubnet} }
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
failCgroupV1: false
failSwapOn: false
cgroupDriver: cgroupfs
resolvConf: /etc/kubernetes/resolv.conf
---
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: nftables
conntrack: { maxPerCore: 0, min: 0, tcpCloseWaitTimeout: 0s, tcpEstablishedTimeout: 0s }
`

const renderJoinConfig = (
  cluster: Cluster,
  machine: MachineSpec,
  key: string,
): string => `apiVersion: kubeadm.k8s.io/v1beta4
kind: JoinConfiguration
discovery:
  bootstrapToken:
    apiServerEndpoint: ${cluster.endpoint.address}:${cluster.endpoint.port}
    token: abcdef.0123456789abcdef
    unsafeSkipCAVerification: true
${renderRegistration(machine)}${machine.roles.includes('control-plane') ? `controlPlane:\n  certificateKey: ${key}\n  localAPIEndpoint: { advertiseAddress: ${machine.address}, bindPort: 6443 }\n` : ''}`

export const kubectl = 'kubectl --kubeconfig /etc/kubernetes/admin.conf'

/**
 * Creates a cluster like the common guides, on the same machines with the same bundle and without
 * downloads: haproxy and keepalived first, `kubeadm init` on the first control plane, then `kubeadm
 * join` on one machine after another, until every node and every pod of kube-system is ready. Some
 * things are faster than with the guides: machines boot and get their configuration in parallel,
 * names resolve, preflight checks are skipped. Returns the time of each part in milliseconds.
 */
export const kubeadmByHand = async (
  cluster: Cluster,
  image: LabImage,
  stateRoot: string,
): Promise<{ lab: Lab; parts: Record<string, number>; ms: number }> => {
  const startedMs = performance.now()
  const parts: Record<string, number> = {}

  const timed = async (name: string, work: () => Promise<unknown>): Promise<void> => {
    const fromMs = performance.now()
    await work()
    parts[name] = performance.now() - fromMs
  }

  const lab = openLab(cluster, stateRoot)
  await lab.prepare()
  const getMachine = (machine: MachineSpec): Machine => lab.fleet.machine(machine.name)
  const key = 'e6a2eb8581237ab72a4f494f30285ec12a9694d750b9785706a83bfcbbbd2204'
  const excludedPaths = new Set([
    '/etc/systemd/system/kubelet.service',
    '/etc/systemd/system/quorate-etcd-gate.service',
  ])

  await timed('machines', () =>
    Promise.all(cluster.machines.map((machine) => lab.boot(machine.name, image))),
  )

  await timed('configuration', () =>
    Promise.all(
      cluster.machines.map(async (machine) => {
        const allFiles = machineFiles(cluster, machine, getTiming(cluster), {
          lab: true,
          iface: 'host0',
        })

        const files = allFiles.filter(
          (file) =>
            !excludedPaths.has(file.path) &&
            !file.path.startsWith('/etc/kubernetes/patches') &&
            !file.path.startsWith('/var/lib/kubelet'),
        )

        const unit = machine.roles.includes('balancer')
          ? []
          : [{ path: '/etc/systemd/system/kubelet.service', content: kubeletUnit }]
        await getMachine(machine).write([...files, ...unit])

        const startServices = machine.roles.includes('balancer')
          ? ''
          : 'systemctl enable -q kubelet; systemctl start containerd'
        await getMachine(machine).sh(`systemctl daemon-reload; ${startServices}`, {
          timeoutMs: 60_000,
        })
      }),
    ),
  )

  const [first, ...others] = controlPlanes(cluster)
  if (!first) throw new Error('no control plane')

  await timed('init', async () => {
    await getMachine(first).write([
      { path: '/root/kubeadm.yaml', content: renderInitConfig(cluster, first, key) },
    ])

    // The balancers verify API servers with the CA that kubeadm creates, so it is created first.
    await getMachine(first).sh('kubeadm init phase certs ca --config /root/kubeadm.yaml', {
      timeoutMs: 60_000,
    })

    const ca = await getMachine(first).read('/etc/kubernetes/pki/ca.crt')
    await Promise.all(
      balancers(cluster).map(async (balancer) => {
        const paths = ['/etc/haproxy/ca.crt', '/etc/quorate/ca.crt', '/etc/kubernetes/pki/ca.crt']
        const referencedPaths = machineFiles(cluster, balancer, getTiming(cluster), {
          lab: true,
          iface: 'host0',
        }).flatMap((file) =>
          [...String(file.content).matchAll(/ca-file (\S+)/g)].map((match) => match[1] ?? ''),
        )

        await getMachine(balancer).write(
          [...new Set([...paths, ...referencedPaths])].map((path) => ({ path, content: ca ?? '' })),
        )
        await getMachine(balancer).sh('systemctl start haproxy keepalived', { timeoutMs: 60_000 })
      }),
    )

    await getMachine(first).sh(
      'kubeadm init --config /root/kubeadm.yaml --upload-certs --ignore-preflight-errors=all',
      { timeoutMs: 240_000 },
    )
  })

  for (const machine of [...others, ...workers(cluster)]) {
    await timed(`join ${machine.name}`, async () => {
      await getMachine(machine).write([
        { path: '/root/kubeadm.yaml', content: renderJoinConfig(cluster, machine, key) },
      ])
      await getMachine(machine).sh(
        'kubeadm join --config /root/kubeadm.yaml --ignore-preflight-errors=all',
        {
          timeoutMs: 240_000,
        },
      )
    })
  }

  await timed('ready', () =>
    getMachine(first).sh(
      `for n in $(seq 240); do
  ready=$(${kubectl} get nodes --no-headers | grep -cw Ready)
  open=$(${kubectl} -n kube-system get pods --no-headers | awk '{ split($2, r, "/"); if (r[1] != r[2]) n++ } END { print n + 0 }')
  [ "$ready" = ${nodes(cluster).length} ] && [ "$open" = 0 ] && exit 0
  sleep 0.25
done
${kubectl} get nodes,pods -A >&2; exit 1`,
      { timeoutMs: 180_000 },
    ),
  )

  return { lab, parts, ms: performance.now() - startedMs }
}

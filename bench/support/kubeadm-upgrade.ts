import type { Bundle } from '../../src/bundle/bundle.js'
import type { Fleet } from '../../src/machine/fleet.js'
import type { Machine } from '../../src/machine/machine.js'
import { type Cluster, controlPlanes, workers } from '../../src/model/cluster.js'
import { kubectl } from './kubeadm-by-hand.js'

const limit = { timeoutMs: 900_000 }

/** Both bundles have the same CoreDNS, which is newer than any that kubeadm can migrate. */
const upgradeFlags = '--ignore-preflight-errors=all --skip-phases=addon/coredns'

const installBinary = (machine: Machine, bundle: Bundle, name: string): Promise<void> =>
  machine.upload(bundle.binaries[name] ?? '', `/usr/local/bin/${name}`, { mode: 0o755 })

/** Takes the place of pulling them. */
const importImages = async (machine: Machine, bundle: Bundle, pattern: RegExp): Promise<void> => {
  for (const { archive } of bundle.images.filter(({ reference }) => pattern.test(reference))) {
    await machine.upload(archive, '/root/image.tar')
    await machine.sh(
      'ctr -n k8s.io images import --local /root/image.tar && rm /root/image.tar',
      limit,
    )
  }
}

/**
 * Upgrades a cluster of `kubeadmByHand` in the order of the Kubernetes documentation, one node at a
 * time: kubeadm upgrade, a drain, the new kubelet, and an uncordon. Nothing is downloaded.
 */
export const upgradeByHand = async (
  cluster: Cluster,
  fleet: Fleet,
  bundle: Bundle,
): Promise<void> => {
  const planes = controlPlanes(cluster).map(({ name }) => fleet.machine(name))
  const machines = [...planes, ...workers(cluster).map(({ name }) => fleet.machine(name))]
  const [first] = planes
  if (!first) throw new Error('no control plane')

  // An operator repeats a command that meets a restarting API server.
  const runKubectl = (args: string): Promise<unknown> =>
    first.sh(`for n in 1 2 3 4 5; do ${kubectl} ${args} && exit; sleep 2; done; exit 1`, limit)

  for (const machine of machines) {
    await importImages(
      machine,
      bundle,
      planes.includes(machine) ? /\/(kube-|pause)/ : /\/(kube-proxy|pause)/,
    )
  }

  for (const machine of machines) {
    const action = machine === first ? `apply ${bundle.kubernetesVersion} --yes` : 'node'
    await installBinary(machine, bundle, 'kubeadm')
    await machine.sh(`kubeadm upgrade ${action} ${upgradeFlags}`, limit)

    await runKubectl(`drain ${machine.name} --ignore-daemonsets`)
    for (const name of ['kubelet', 'kubectl']) await installBinary(machine, bundle, name)
    await machine.exec(['systemctl', 'restart', 'kubelet'])

    const hasVersion = `jsonpath={.status.nodeInfo.kubeletVersion}=${bundle.kubernetesVersion}`
    for (const condition of [hasVersion, 'condition=Ready']) {
      await runKubectl(`wait node/${machine.name} --for ${condition}`)
    }
    await runKubectl(`uncordon ${machine.name}`)
  }

  for (const workload of ['daemonset/kube-proxy', 'deployment/coredns']) {
    await runKubectl(`-n kube-system rollout status ${workload} --timeout 60s`)
  }
}

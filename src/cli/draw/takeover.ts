import { pasteable } from '../../machine/process.js'
import { type Cluster, controlPlanes } from '../../model/cluster.js'

/** The result of `quorate adopt` on a cluster of kubeadm. */
export const takeoverText = (cluster: Cluster, file: string, notes: readonly string[]): string => {
  const { name, kubernetesVersion, machines } = cluster
  const single =
    'It has one control plane. To get three, add machines and a virtual IP to the file; the comment at its endpoint says how.'
  const more = [
    ...notes,
    ...(controlPlanes(cluster).length === 1 && cluster.balancer === 'node-local' ? [single] : []),
  ]

  return [
    `Wrote ${file} for ${name}: Kubernetes ${kubernetesVersion} on ${machines.map((machine) => machine.name).join(', ')}. Nothing was changed on the cluster.`,
    ...(more.length > 0 ? ['', ...more] : []),
    '',
    'Next',
    `  quorate plan ${pasteable([file])}`,
    `  quorate apply ${pasteable([file])}`,
    '',
  ].join('\n')
}

import { formatShellCommand } from '../../machine/process.js'
import { type Cluster, controlPlanes } from '../../model/cluster.js'

/** Renders the result of `quorate adopt` on a kubeadm cluster. */
export const renderTakeover = (
  cluster: Cluster,
  file: string,
  notes: readonly string[],
): string => {
  const { name, kubernetesVersion, machines } = cluster
  const singleControlPlaneNote =
    'It has one control plane. To get three, add machines and a virtual IP to the file; the comment at its endpoint says how.'
  const allNotes = [
    ...notes,
    ...(controlPlanes(cluster).length === 1 && cluster.balancer === 'node-local'
      ? [singleControlPlaneNote]
      : []),
  ]

  return [
    `Wrote ${file} for ${name}: Kubernetes ${kubernetesVersion} on ${machines.map((machine) => machine.name).join(', ')}. Nothing was changed on the cluster.`,
    ...(allNotes.length > 0 ? ['', ...allNotes] : []),
    '',
    'Next',
    `  quorate plan ${formatShellCommand([file])}`,
    `  quorate apply ${formatShellCommand([file])}`,
    '',
  ].join('\n')
}

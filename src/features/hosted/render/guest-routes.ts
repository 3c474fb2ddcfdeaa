// Routes from the nodes of a host cluster to the pods of a "guest": a cluster whose control plane
// runs there as pods. (The guest/ directory of on-machine scripts is unrelated.)

import { isInSubnet } from '../../../base/ipv4.js'
import { getNodePodCidr } from '../../../config/pod-cidr.js'
import { guestScript } from '../../../machine/guest-script.js'
import { type Cluster, type HostedControlPlane, nodes } from '../../../model/cluster.js'
import { libexec, type ManagedFile } from '../../../model/managed-file.js'
import { guestFile } from '../../../package.js'
import { networkUnit } from '../../../render/routes.js'

export const guestUnit = (guest: string): string => `quorate-guest-${guest}.service`
const scriptPath = (guest: string): string => `${libexec}/guest-${guest}`
const routesPath = (guest: string): string => `/etc/quorate/guest-${guest}-pod-routes`

/**
 * Whether the host nodes need routes to the hosted ("guest") cluster's pods. They do if both
 * clusters are on the same network segment, and the hosted cluster's pods have routable addresses
 * there. Otherwise, the user's network must route them.
 */
export const needsGuestRoutes = (cluster: Cluster, { host }: HostedControlPlane): boolean => {
  const isInHostSubnet = (address: string): boolean =>
    isInSubnet(address, host.network.machineSubnet)

  return (
    cluster.network.plugin.kind === 'routed' &&
    !host.network.zoneSubnets &&
    nodes(cluster).every((node) => isInHostSubnet(node.address))
  )
}

/**
 * Files on every node of the host cluster. The API servers of the hosted cluster connect directly
 * to the pods of webhooks and extension API servers; packets from a pod of the host cluster have
 * the address of its node. This is a separate unit, so that adding or removing hosted clusters
 * changes nothing else in the host cluster.
 */
export const guestRouteFiles = (cluster: Cluster): ManagedFile[] => {
  const { name, network } = cluster
  const unit = guestUnit(name)
  const routes = nodes(cluster).map(
    (node) => `${getNodePodCidr(cluster, node)} via ${node.address}\n`,
  )

  return [
    {
      path: scriptPath(name),
      mode: 0o755,
      unit,
      content: guestFile('services/hosted-pod-routes.sh'),
    },
    { path: routesPath(name), unit, content: routes.join('') },
    {
      path: `/etc/systemd/system/${unit}`,
      unit,
      content: `[Unit]
Description=Routes to the pods of the cluster ${name}, whose control plane runs in this one
After=${networkUnit}

[Service]
Type=oneshot
RemainAfterExit=yes
Environment=POD_SUBNET=${network.podSubnet}
Environment=ROUTES=${routesPath(name)}
ExecStart=${scriptPath(name)} up
ExecReload=${scriptPath(name)} up
ExecStop=${scriptPath(name)} down

[Install]
WantedBy=multi-user.target
`,
    },
  ]
}

/** A script that prints `in-place` if files and routes are up to date. Changes nothing. */
export const renderGuestRoutesCheck = (
  cluster: Cluster,
  checksums: readonly { path: string; sum: string }[],
): string =>
  guestScript('observe/hosted-pod-routes.sh', {
    sums: checksums.map(({ path, sum }) => `${sum}  ${path}`).join('\n'),
    unit: guestUnit(cluster.name),
    pod_subnet: cluster.network.podSubnet,
    nodes: nodes(cluster).length,
  })

/** A script that removes the routes, unit and files. Does nothing if there are none. */
export const renderGuestRoutesRemoval = (guest: string): string =>
  guestScript('steps/remove-hosted-pod-routes.sh', {
    unit: guestUnit(guest),
    program: scriptPath(guest),
    routes: routesPath(guest),
  })

// Renders quorate-network.service, which sets a machine's pod routes, firewall rules, sysctls and
// /etc/hosts entries, and a watcher that restores routes and rules if something removes them.

import { gossipPort } from '../features/addons/render/metallb.js'
import { serviceSubnets } from '../features/dual-stack/model.js'
import {
  forwardsIpv6,
  ipv6Files,
  ipv6ScriptPath,
  ipv6Variables,
} from '../features/dual-stack/render.js'
import {
  hasVxlanDevice,
  renderVxlanNextHop,
  vxlanFiles,
  vxlanScriptPath,
  vxlanVariables,
} from '../features/pod-network/render.js'
import { getKubeProxyMode } from '../features/proxy-mode/model.js'
import { withKeptRetries } from '../features/takeover/render.js'
import {
  type Cluster,
  isNode,
  listApiEndpoints,
  type MachineSpec,
  nodes,
} from '../model/cluster.js'
import { libexec, type ManagedFile } from '../model/managed-file.js'
import { hasKubeProxy } from '../model/node.js'
import { guestFile } from '../package.js'
import { managers } from '../virtual-ip/managers.js'
import { listBalancerWatchUnits } from './balancer-watches.js'
import { apiServerPort, getNodeProxyEndpoint } from './endpoint.js'
import {
  firewallScript,
  listUserFirewallPorts,
  renderExtraPortsVariable,
} from './firewall-ports.js'
import { omitSections } from './script-sections.js'
import { shutdownWatchUnit, watchesShutdown } from './shutdown-watch.js'

export const networkUnit = 'quorate-network.service'

export const networkScriptPath = `${libexec}/network`
export const watchUnit = 'quorate-network-watch.service'
export const podRoutesPath = '/etc/quorate/pod-routes'
export const networkSettingsPath = '/etc/quorate/network'

/**
 * `getPodCidr` returns the pod subnet of each node. Routes are set only with the plugin `routed`.
 * hosts.ts and sysctl.ts render the service's other inputs.
 */
export const networkFiles = (
  cluster: Cluster,
  machine: MachineSpec,
  getPodCidr: (machine: MachineSpec) => string,
): ManagedFile[] => {
  const isRouted = cluster.network.plugin.kind === 'routed' && isNode(machine)
  const hasVxlan = hasVxlanDevice(cluster, machine)
  const otherNodes = nodes(cluster).filter((node) => node.name !== machine.name)

  // Packets to pods that no longer exist end here. Otherwise they would take the default route.
  const unreachableRoute = `unreachable ${getPodCidr(machine)} metric 1000\n`
  const renderPodRoutes = (): string => {
    const routes = otherNodes.map((node) => {
      const nextHop = hasVxlan ? renderVxlanNextHop(node, 4) : `via ${node.address}`
      return `${getPodCidr(node)} ${nextHop}\n`
    })
    return routes.join('') + unreachableRoute
  }

  const script = (name: string, unit: string): ManagedFile => ({
    path: `${libexec}/${name}`,
    content: guestFile(`services/${name}.sh`),
    mode: 0o755,
    unit,
  })
  const watchScript = guestFile('services/network-watch.sh')

  return [
    {
      ...script('network', networkUnit),
      content: withKeptRetries(guestFile('services/network.sh'), machine),
    },
    { ...script('firewall', networkUnit), content: firewallScript(cluster, machine) },
    {
      ...script('network-watch', watchUnit),
      content: hasVxlan ? watchScript : omitSections(watchScript, 'VXLAN'),
    },
    {
      path: networkSettingsPath,
      content: renderSettings(cluster, machine, isRouted),
      unit: networkUnit,
    },
    {
      path: `/etc/systemd/system/${networkUnit}`,
      content: renderNetworkUnit(cluster, machine),
      unit: networkUnit,
    },
    { path: `/etc/systemd/system/${watchUnit}`, content: renderWatchUnit(), unit: watchUnit },
    ...(isRouted ? [{ path: podRoutesPath, content: renderPodRoutes(), unit: networkUnit }] : []),
    ...ipv6Files(cluster, machine, networkUnit),
    ...vxlanFiles(cluster, machine, networkUnit),
  ]
}

const nodeExporterPort = 9100

/**
 * What the user's own network plugin may need between nodes. Pods get none of it: through the port
 * of a tunnel, they could send packets with any address.
 */
const pluginTraffic = {
  // BGP, the health checks and Hubble of Cilium, Typha of Calico.
  PLUGIN_TCP: [179, 4240, 4244, 5473].join(),
  // VXLAN, Geneve, VXLAN on the port of Linux, and WireGuard of Calico, flannel and Cilium.
  PLUGIN_UDP: [4789, 6081, 8472, 51_820, 51_871].join(),
  // IP in IP, ESP.
  PLUGIN_PROTOCOLS: [4, 50].join(),
}

/**
 * Ports that machines and pods use on hosts: the API, also at a node's own proxy, etcd, kubelet,
 * node-exporter, and the speakers of MetalLB.
 */
const sharedPorts = (cluster: Cluster): number[] => [
  ...new Set([
    apiServerPort,
    ...listApiEndpoints(cluster).map((endpoint) => endpoint.port),
    getNodeProxyEndpoint(cluster)?.port ?? apiServerPort,
    2379,
    2380,
    10_250,
    nodeExporterPort,
    ...(cluster.loadBalancer ? [gossipPort] : []),
  ]),
]

/** Variables of network.sh and firewall.sh. */
const renderSettings = (cluster: Cluster, machine: MachineSpec, isRouted: boolean): string => {
  const proxyEndpoint = isNode(machine) ? getNodeProxyEndpoint(cluster) : undefined
  // The API servers of a hosted control plane connect from the nodes of its host cluster.
  const peers = [...cluster.machines, ...(cluster.hosted ? nodes(cluster.hosted.host) : [])]
  const settings = {
    CLUSTER: cluster.name,
    ADDRESS: machine.address,
    MACHINES: peers.map((peer) => peer.address).join(','),
    PORTS: sharedPorts(cluster).join(','),
    ...renderExtraPortsVariable(cluster, machine),
    // The firewall of an adopted node has the user's rules for pods, which may forbid some
    // traffic.
    ...(isNode(machine) &&
    (!machine.keep || proxyEndpoint || listUserFirewallPorts(cluster, machine).length > 0)
      ? { PODS: cluster.network.podSubnet }
      : {}),
    ...(isNode(machine) && !isRouted ? pluginTraffic : {}),
    ...(isNode(machine) && !isRouted && !hasKubeProxy(cluster) ? { WITHOUT_KUBE_PROXY: 1 } : {}),
    ...(proxyEndpoint ? { API_ADDRESS: proxyEndpoint.address } : {}),
    ...(isRouted ? { POD_SUBNET: cluster.network.podSubnet } : {}),
    ...(isNode(machine) && !machine.keep && getKubeProxyMode(cluster) === 'ipvs'
      ? { IPVS_SERVICES: serviceSubnets(cluster).join() }
      : {}),
    ...ipv6Variables(cluster, machine),
    ...vxlanVariables(cluster, machine),
  }

  const lines = Object.entries(settings).map(([name, value]) => `${name}=${value}\n`)
  return `# Written by quorate.\n${lines.join('')}`
}

const renderWatchUnit = (): string => `[Unit]
Description=Restores routes and firewall rules of the cluster that others removed
After=${networkUnit}

[Service]
ExecStart=${libexec}/network-watch
Restart=always
`

const listWatchUnits = (cluster: Cluster, machine: MachineSpec): string[] => [
  watchUnit,
  ...listBalancerWatchUnits(cluster, machine),
  ...(watchesShutdown(cluster, machine) ? [shutdownWatchUnit] : []),
]

const listNetworkScripts = (cluster: Cluster, machine: MachineSpec): string[] => [
  ...(hasVxlanDevice(cluster, machine) ? [vxlanScriptPath] : []),
  networkScriptPath,
  ...(forwardsIpv6(cluster, machine) ? [ipv6ScriptPath] : []),
]

const renderNetworkUnit = (cluster: Cluster, machine: MachineSpec): string => `[Unit]
Description=Names, kernel settings and routes of the cluster ${cluster.name}
Wants=network-online.target ${listWatchUnits(cluster, machine).join(' ')}
After=network-online.target
Before=containerd.service kubelet.service etcd.service haproxy.service nginx.service ${managers.flatMap(({ files }) => files.inNetworkUnit).join(' ')}

[Service]
Type=oneshot
RemainAfterExit=yes
EnvironmentFile=${networkSettingsPath}
${listNetworkScripts(cluster, machine)
  .map((path) => `ExecStart=${path}\n`)
  .join('')}
[Install]
WantedBy=multi-user.target
`

// Hints for users who write another installer's field names or values into a cluster file.

import { isIPv4 } from 'node:net'

/**
 * Maps a field of `spec` to its space-separated names in kubeadm, kubespray, k0sctl, KubeOne and
 * Talos. PARENT.NAME matches NAME only inside PARENT. Letter case, hyphens and underscores are
 * ignored.
 */
export const otherToolFieldNames: Readonly<Record<string, string>> = {
  kubernetesVersion: 'spec.version versions kube_version k0s',
  endpoint: 'controlPlaneEndpoint apiEndpoint api loadbalancer_apiserver',
  'endpoint.address':
    'endpoint.host endpoint.ip externalAddress vip virtualIP kube_vip_address loadBalancer.address',
  'endpoint.name': 'endpoint.hostname apiserver_loadbalancer_domain_name',
  'endpoint.port': 'bindPort kube_apiserver_port',
  'endpoint.extraNames': 'certSANs sans alternativeNames supplementary_addresses_in_ssl_keys',
  balancer:
    'kubeVip kube_vip_enabled controlPlaneLoadBalancing nodeLocalLoadBalancing kubePrism loadbalancer_apiserver_localhost',
  network: 'networking clusterNetwork',
  'network.plugin':
    'cni network.provider kube_network_plugin plugin.name calico cilium flannel canal',
  'network.podSubnet': 'podCIDR podSubnets clusterCIDR podNetworkCIDR kube_pods_subnet',
  'network.serviceSubnet': 'serviceCIDR serviceSubnets kube_service_addresses',
  'network.ipv6': 'dualStack ipFamily ipFamilies ipv6_stack enable_dual_stack_networks',
  'network.ipv6.podSubnet': 'IPv6podCIDR podSubnetIPv6 kube_pods_subnet_ipv6',
  'network.ipv6.serviceSubnet': 'IPv6serviceCIDR serviceSubnetIPv6 kube_service_addresses_ipv6',
  'network.dnsDomain': 'clusterDomain serviceDomainName dns.domain',
  etcd: 'spec.storage etcd.local',
  'controlPlane.extraArgs': 'featureGates kube_feature_gates controllerManager scheduler',
  'controlPlane.extraArgs.apiServer':
    'apiServer kube_kubeadm_apiserver_extra_args oidc openidConnect kube_oidc_url',
  'controlPlane.files': 'extraVolumes auditPolicy staticAuditLog kubernetes_audit',
  'security.encryptSecrets': 'encryptionProviders kube_encrypt_secret_data',
  dns: 'coreDNS',
  'dns.enabled': 'dns.disabled',
  'dns.upstreams': 'nameservers upstream_dns_servers',
  'kubeProxy.enabled':
    'proxy.disabled proxy.enabled kubeProxy.disabled skipInstallation kube_proxy_remove',
  'kubeProxy.config': 'proxy.mode kubeProxy.mode kube_proxy_mode',
  'kubelet.config':
    'extraConfig kubeletConfig workerProfiles maxPods kubelet_max_pods systemReserved kubeReserved evictionHard',
  'kubelet.extraArgs': 'kubeletExtraArgs nodeRegistration kubelet_custom_flags',
  'rollout.maxUnavailable':
    'serial concurrentWorkers workerDisruptionPercent rollingUpdate updateStrategy batchSize',
  'proxy.url': 'proxy.http proxy.https http_proxy https_proxy',
  registries: 'imageRepository registryConfiguration containerd_registries_mirrors',
  'registries.*.mirrors': '*.endpoints *.endpoint',
  'registries.*.password': '*.auth *.token',
  loadBalancer: 'metallb metallb_enabled',
  'addons.charts': 'helm helmReleases extensions',
  'addons.manifests': 'extraManifests inlineManifests addons.path',
  'addons.metricsServer': 'metrics_server_enabled',
  'ssh.user': 'ssh.username sshUsername ansible_user',
  'ssh.port': 'sshPort ansible_port',
  'ssh.identityFile': 'keyPath ssh.password sshPrivateKeyFile ansible_ssh_private_key_file',
  'ssh.jump': 'bastion',
  machines: 'hosts nodes workers staticWorkers kube_control_plane kube_node',
  'machines[].ipv6Address': 'ip6 ipv6Addresses',
  'machines[].name': 'machines.hostname',
  'machines[].address': 'machines.ip privateAddress advertiseAddress',
  'machines[].ssh.address': 'publicAddress ansible_host',
  'machines[].roles': 'machines.type noTaints allowSchedulingOnControlPlanes',
  'machines[].labels': 'nodeLabels',
  'machines[].taints': 'nodeTaints',
}

export const isSameWord = (first: string, second: string): boolean =>
  first.toLowerCase().replace(/[-_]/g, '') === second.toLowerCase().replace(/[-_]/g, '')

/**
 * Finds quorate's equivalent of another tool's field. `mapping` and the result are paths as in the
 * field table.
 */
export const findEquivalentField = (name: string, mapping: string): string | undefined => {
  if (isSameWord(name, 'clusterName')) return 'metadata.name'

  const qualifiedName = `${mapping.replace(/.*\.|\[\]/g, '')}.${name}`
  const matchesName = (alias: string): boolean =>
    isSameWord(alias, name) || isSameWord(alias, qualifiedName)
  const field = Object.keys(otherToolFieldNames).find((path) =>
    otherToolFieldNames[path]?.split(' ').some(matchesName),
  )
  return field && `spec.${field}`
}

/**
 * HOST, HOST:PORT or a URL as the fields of an endpoint. Undefined for other texts, such as an IPv6
 * address.
 */
export const formatEndpointFields = (text: string): string | undefined => {
  const [, scheme, host, port = scheme === 'https' ? '443' : ''] =
    /^(?:(\w+):\/\/)?([\w.-]+)(?::(\d+))?\/?$/.exec(text) ?? []
  return host && `{ ${isIPv4(host) ? 'address' : 'name'}: ${host}${port && `, port: ${port}`} }`
}

const suggestCustomPlugin = (example: string): string =>
  `write none and list its chart in spec.addons.charts, as in quorate's examples/${example}.yaml; or write { manifest: FILE }`

/** The pattern is for `FIELD VALUE`, with the value as JSON. The first row that matches counts. */
const valueHints: readonly (readonly [pattern: RegExp, hint: string])[] = [
  [
    /^(apiVersion|kind) .*(kubeadm|k0s|kubeone|Configuration)/i,
    'this is a file of another tool; quorate init writes one to start from',
  ],
  ...['cilium', 'flannel'].map(
    (name) => [new RegExp(`plugin "${name}"`, 'i'), suggestCustomPlugin(name)] as const,
  ),
  [/plugin "/, suggestCustomPlugin('calico')],
  [
    /balancer "(none|local(host)?|kubeprism|envoy\w*)"/i,
    'write node-local, which needs neither a virtual IP nor a load balancer',
  ],
  [/balancer "metallb"/i, 'MetalLB is for Services, not for the API: set spec.loadBalancer'],
  [
    /balancer "/,
    'write external to keep a load balancer of your own, such as kube-vip; with the others, quorate installs one',
  ],
  [/roles "(single|controller\+worker)"/i, 'write roles: [control-plane, etcd, worker]'],
  [/roles "(kube.)?(master|control\w*|server|init)"/i, 'write roles: [control-plane, etcd]'],
  [/roles "(kube.)?(node|agent)"/i, 'write roles: [worker]'],
  [/roles "(lb|load.?balancer|haproxy)"/i, 'write roles: [balancer]'],
  [/extraArgs(\.\w+)? \[/, 'write each flag as NAME: VALUE, without leading dashes'],
  [/taints \{/, 'write a list of KEY=VALUE:EFFECT or KEY:EFFECT'],
  [/^spec\.(kubeProxy|dns|metrics) (true|false)/, 'write { enabled: true } or { enabled: false }'],
  [/^spec\.rollout ["\d]/, 'write { maxUnavailable: 5 } or { maxUnavailable: 10% }'],
  [/^spec\.proxy "/, 'write { url: URL }, and a login in the fields username and password'],
]

/** What to write in place of a value that a field does not accept, if other tools do. */
export const findValueHint = (field: string, value: unknown): string | undefined => {
  const endpoint =
    field === 'spec.endpoint' && typeof value === 'string' && formatEndpointFields(value)
  if (endpoint) return `write endpoint: ${endpoint}`

  // A collection can contain itself by an alias, so only its kind counts.
  let json: string
  if (value instanceof Object) json = Array.isArray(value) ? '[]' : '{}'
  else json = JSON.stringify(value)

  return valueHints.find(([pattern]) => pattern.test(`${field} ${json}`))?.[1]
}

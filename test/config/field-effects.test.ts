import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { stringify } from 'yaml'
import type { KubernetesClient } from '../../src/client/kubernetes.js'
import { fieldTable } from '../../src/config/fields.js'
import { loadCluster } from '../../src/config/load.js'
import { getTiming } from '../../src/config/timing.js'
import { declareHosted } from '../../src/features/hosted/steps/declare.js'
import type { SshMachine } from '../../src/machine/ssh.js'
import { createSshFleet } from '../../src/machine/ssh-fleet.js'
import { backupServerFiles } from '../../src/pki/backup-server.js'
import { loadPartFiles } from '../../src/pki/part-files.js'
import { openPki, type Pki } from '../../src/pki/pki.js'
import { machineFiles } from '../../src/render/machine-files.js'
import { applyNetworkPlugin, declareObjects } from '../../src/steps/cluster-objects.js'
import type { StepContext } from '../../src/steps/context.js'
import { declareNodes } from '../../src/steps/nodes.js'

/**
 * Each field of the cluster file must change something outside of quorate: a file on a machine, an
 * object in Kubernetes, or a connection. A new field needs an entry in `effects`.
 */

type Fields = { [name: string]: unknown }

const buildObject = (kind: string, fields: Fields = {}): Fields => ({
  apiVersion: 'v1',
  kind,
  ...fields,
})

const flagFiles: Record<string, Fields> = {
  'apiServer.admission-control-config-file': buildObject('AdmissionConfiguration'),
  'apiServer.audit-policy-file': buildObject('Policy', { rules: [{ level: 'None' }] }),
  'apiServer.audit-webhook-config-file': { clusters: [{}] },
  'apiServer.authentication-config': buildObject('AuthenticationConfiguration'),
  'apiServer.authentication-token-webhook-config-file': { clusters: [{}] },
  'apiServer.authorization-config': buildObject('AuthorizationConfiguration', {
    authorizers: [{ type: 'Node' }, { type: 'RBAC' }],
  }),
  'apiServer.authorization-webhook-config-file': { clusters: [{}] },
  'apiServer.egress-selector-config-file': buildObject('EgressSelectorConfiguration'),
  'apiServer.encryption-provider-config': buildObject('EncryptionConfiguration', {
    resources: [{ resources: ['secrets'], providers: [{ identity: {} }] }],
  }),
  'apiServer.oidc-ca-file': {},
  'apiServer.token-auth-file': {},
  'apiServer.tracing-config-file': buildObject('TracingConfiguration'),
  'apiServer.others': {},
  'controllerManager.cloud-config': {},
  'controllerManager.others': {},
  'scheduler.config': buildObject('KubeSchedulerConfiguration', {
    clientConnection: { kubeconfig: '/etc/kubernetes/scheduler.conf' },
  }),
  'scheduler.others': {},
}

let dir = ''
let pki: Pki

beforeAll(async () => {
  dir = mkdtempSync(join(tmpdir(), 'quorate-fields-'))
  pki = await openPki(join(dir, 'pki'))
  const plugin = (name: string): string =>
    stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, namespace: 'kube-system' } })

  for (const name of ['own', 'other']) {
    for (const kind of ['CERTIFICATE', 'PRIVATE KEY']) {
      writeFileSync(join(dir, `${name} ${kind}`), `-----BEGIN ${kind}-----\n${name} ${kind}\n`, {
        mode: 0o600,
      })
    }
  }

  writeFileSync(
    join(dir, 'credentials'),
    '[default]\naws_access_key_id = my-id\naws_secret_access_key = my-key\n',
    { mode: 0o600 },
  )

  writeFileSync(join(dir, 'plugin.yaml'), plugin('my-plugin'))
  for (const [name, content] of Object.entries(flagFiles)) {
    writeFileSync(join(dir, name), `# ${name}\n${stringify(content)}`)
  }
  writeFileSync(join(dir, 'etcd.yaml'), 'metadata: { labels: { a: my-patch } }')
  writeFileSync(join(dir, 'host.yaml'), renderClusterFile(host('10.99.0.2')))
  writeFileSync(join(dir, 'host-2.yaml'), renderClusterFile(host('10.99.0.3')))
})

afterAll(() => rmSync(dir, { recursive: true, force: true }))

const renderClusterFile = (file: Fields): string =>
  stringify({ apiVersion: 'quorate.dev/v1alpha1', kind: 'Cluster', ...file })

const machines = (prefix: string, address: string, roles: string[]) =>
  [1, 2, 3].map((n) => ({ name: `${prefix}-${n}`, address: `${address}${n}`, roles }))

const host = (address: string): Fields => ({
  metadata: { name: 'host' },
  spec: {
    endpoint: { address: '10.99.0.9' },
    loadBalancer: { addressPool: ['10.99.0.200/29'] },
    machines: machines('h', address, ['control-plane', 'etcd', 'worker', 'balancer']),
  },
})

/** Files without most optional fields. */
const bases = {
  plain: {
    metadata: { name: 'demo' },
    spec: {
      endpoint: { address: '10.99.0.10' },
      network: {},
      loadBalancer: { addressPool: ['10.99.0.200/29'] },
      backup: { folder: '/mnt/backups', recipients: ['age1abc'] },
      machines: [
        { name: 'w-1', address: '10.99.0.21', roles: ['worker'] },
        ...machines('m', '10.99.0.1', ['control-plane', 'etcd', 'worker', 'balancer']),
      ],
    },
  },
  dualStack: {
    metadata: { name: 'demo' },
    spec: {
      endpoint: { address: '10.99.0.10' },
      network: { ipv6: {} },
      machines: machines('m', '10.99.0.1', ['control-plane', 'etcd', 'worker', 'balancer']).map(
        (machine, i) => ({
          ...machine,
          ipv6Address: `fd00:1::${i + 1}`,
        }),
      ),
    },
  },
  userEtcd: {
    metadata: { name: 'demo' },
    spec: {
      endpoint: { address: '10.99.0.10' },
      etcd: {
        external: {
          endpoints: ['https://10.99.0.80:2379'],
          caFile: 'own CERTIFICATE',
          certFile: 'own CERTIFICATE',
          keyFile: 'own PRIVATE KEY',
        },
      },
      machines: machines('m', '10.99.0.1', ['control-plane', 'worker', 'balancer']),
    },
  },
  hosted: {
    metadata: { name: 'guest' },
    spec: {
      endpoint: { address: '10.99.0.40' },
      controlPlane: { hosted: { cluster: 'host.yaml', service: {} } },
      network: { podSubnet: '10.245.0.0/16', serviceSubnet: '10.97.0.0/16' },
      machines: machines('g', '10.99.0.5', ['etcd', 'worker']),
    },
  },
} satisfies Record<string, Fields>

interface Effect {
  value: unknown
  /** Text that the outcome contains only with this value. */
  text: string
  /** The outcome contains the text only without this value. */
  removes?: true
  base?: keyof typeof bases
  /** Other fields that the value requires, set at the same time. */
  with?: Record<string, unknown>
}

const buildSshEffects = (path: string): Record<string, Effect> => ({
  [`${path}.user`]: { value: 'admin', text: '"-l","admin"' },
  [`${path}.port`]: { value: 2222, text: '"-p","2222"' },
  [`${path}.identityFile`]: { value: 'other', text: '/other","-o","IdentitiesOnly=yes"' },
  [`${path}.jump`]: { value: 'me@bastion', text: 'ssh://me@bastion' },
  [`${path}.knownHostsFile`]: { value: 'other', text: 'UserKnownHostsFile=' },
})

const withProxy = (fields: Fields): Fields => ({
  'spec.proxy': { url: 'http://wall.example', ...fields },
})

const withStatsPage = (): Fields => ({
  'spec.metrics': { enabled: true, statsPage: { password: { env: 'PATH' } } },
})

const withPort = (): Fields => ({ 'spec.firewall': { ports: [{ port: 53 }] } })

const withKeptKubelet = (): Fields => ({
  'spec.network.plugin': 'none',
  'spec.machines[].keep': { kubelet: '/usr/bin/kubelet', cgroupDriver: 'systemd' },
})

const effects: Record<string, Effect> = {
  'metadata.name': { value: 'winter', text: 'winter' },
  'spec.kubernetesVersion': { value: 'v1.36.3', text: 'kube-proxy:v1.36.3' },
  'spec.endpoint.address': { value: '10.99.0.77', text: '10.99.0.77/' },
  'spec.endpoint.also': { value: ['10.99.0.78'], text: '10.99.0.78/32' },
  'spec.endpoint.also[].address': {
    value: '10.99.0.79',
    text: 'bind 10.99.0.79:6443',
    with: { 'spec.endpoint.also': [{}] },
  },
  'spec.endpoint.also[].port': {
    value: 7443,
    text: 'bind 10.99.0.78:7443',
    with: { 'spec.endpoint.also': [{ address: '10.99.0.78' }] },
  },
  'spec.endpoint.also[].virtualRouterId': {
    value: 197,
    text: 'virtual_router_id 197',
    with: { 'spec.endpoint.also': [{ address: '10.99.0.78' }] },
  },
  'spec.endpoint.name': { value: 'api.corp.example', text: '- api.corp.example' },
  'spec.endpoint.extraNames': { value: ['k8s.corp.example'], text: '- k8s.corp.example' },
  'spec.endpoint.port': { value: 7443, text: 'https://10.99.0.10:7443' },
  'spec.balancer': { value: 'nginx-keepalived', text: '/etc/nginx/nginx.conf' },
  'spec.timing': { value: 'wide-area', text: 'advert_int 1' },
  'spec.network.podSubnet': { value: '10.80.0.0/16', text: '10.80.' },
  'spec.network.serviceSubnet': { value: '10.81.0.0/16', text: '10.81.0.10' },
  'spec.network.ipv6.podSubnet': {
    value: 'fd00:80::/48',
    text: 'fd00:80:0:b::/64',
    base: 'dualStack',
  },
  'spec.network.ipv6.serviceSubnet': {
    value: 'fd00:81::/112',
    text: '10.96.0.0/16,fd00:81::/112',
    base: 'dualStack',
  },
  'spec.machines[].ipv6Address': { value: 'fd00:1::77', text: 'via fd00:1::77', base: 'dualStack' },
  'spec.endpoint.ipv6Address': {
    value: 'fd00:1::10',
    text: 'bind [fd00:1::10]:6443',
    base: 'dualStack',
  },
  'spec.network.machineSubnet': {
    value: '10.99.0.0/22',
    text: '"podCIDR":"10.241.21.0/24"',
    with: { 'spec.machines[].address': '10.99.1.21', 'spec.network.podSubnet': '10.240.0.0/12' },
  },
  'spec.network.zoneSubnets': {
    value: { a: '10.99.0.0/24', b: '10.98.0.0/24' },
    text: ',10.98.0.0/24',
    with: {
      ...withProxy({}),
      'spec.loadBalancer': undefined,
      'spec.balancer': 'external',
      'spec.network.plugin': 'none',
      'spec.machines': [
        { name: 'm', address: '10.99.0.21', zone: 'a', roles: ['control-plane', 'etcd'] },
      ],
    },
  },
  'spec.network.dnsDomain': { value: 'example.internal', text: 'example.internal' },
  'spec.network.nodePortRange': { value: '31000-31999', text: '31000-31999' },
  'spec.network.encapsulation': { value: 'vxlan', text: '/etc/quorate/vxlan-nodes' },
  'spec.network.mtu': { value: 1437, text: ': 1437,' },
  'spec.network.plugin': { value: 'routed', text: '/etc/cni/net.d/10-quorate.conflist' },
  'spec.network.plugin.manifest': { value: 'plugin.yaml', text: 'my-plugin' },
  'spec.virtualRouterId': { value: 198, text: 'virtual_router_id 198' },
  'spec.etcd.version': { value: 3.7, text: 'image: registry.k8s.io/etcd:3.7.' },
  'spec.componentVersions.etcd': { value: '3.6.90', text: 'image: registry.k8s.io/etcd:3.6.90-0' },
  'spec.componentVersions.coredns': { value: '1.14.90', text: 'coredns/coredns:v1.14.90' },
  'spec.etcd.ownDisk': { value: true, text: '/var/lib/etcd/.own-disk' },
  'spec.etcd.allowEvenMembers': {
    value: true,
    text: 'pair-2',
    with: {
      'spec.machines': machines('pair', '10.99.0.1', ['control-plane', 'etcd', 'balancer']).slice(
        0,
        2,
      ),
    },
  },
  'spec.security.encryptSecrets': { value: true, text: 'encryption-provider-config' },
  'spec.security.profile': { value: 'hardened', text: 'audit-policy-file' },
  'spec.controlPlane.patches': { value: ['etcd.yaml'], text: 'my-patch' },
  ...Object.fromEntries(
    Object.keys(flagFiles).map((field) => [
      `spec.controlPlane.files.${field}`,
      { value: field.endsWith('others') ? [field] : field, text: `# ${field}\n` },
    ]),
  ),
  'spec.etcd.external.endpoints': {
    value: ['https://10.99.0.81:2379'],
    text: 'https://10.99.0.81:2379',
    base: 'userEtcd',
  },
  'spec.etcd.external.caFile': {
    value: 'other CERTIFICATE',
    text: 'other CERTIFICATE',
    base: 'userEtcd',
  },
  'spec.etcd.external.certFile': {
    value: 'other CERTIFICATE',
    text: 'other CERTIFICATE',
    base: 'userEtcd',
  },
  'spec.etcd.external.keyFile': {
    value: 'other PRIVATE KEY',
    text: 'other PRIVATE KEY',
    base: 'userEtcd',
  },
  'spec.etcd.external.prefix': { value: '/demo', text: '/demo', base: 'userEtcd' },
  'spec.controlPlane.extraArgs.apiServer': { value: { 'event-ttl': '2h' }, text: 'event-ttl' },
  'spec.controlPlane.extraArgs.controllerManager': {
    value: { 'concurrent-gc-syncs': '7' },
    text: 'concurrent-gc-syncs',
  },
  'spec.controlPlane.extraArgs.scheduler': {
    value: { 'http2-max-streams-per-connection': '77' },
    text: 'http2-max-streams',
  },
  'spec.controlPlane.hosted.cluster': { value: 'host-2.yaml', text: '10.99.0.31', base: 'hosted' },
  'spec.controlPlane.hosted.replicas': { value: 1, text: '"replicas":1', base: 'hosted' },
  'spec.controlPlane.hosted.service.type': {
    value: 'LoadBalancer',
    text: '"type":"LoadBalancer"',
    base: 'hosted',
    with: { 'spec.controlPlane.hosted.service.address': '10.99.0.201' },
  },
  'spec.controlPlane.hosted.service.port': { value: 30_777, text: '30777', base: 'hosted' },
  'spec.controlPlane.hosted.service.address': {
    value: '10.99.0.202',
    text: '10.99.0.202',
    base: 'hosted',
    with: { 'spec.controlPlane.hosted.service.type': 'LoadBalancer' },
  },
  'spec.kubelet.config': { value: { maxPods: 177 }, text: 'maxPods: 177' },
  'spec.kubelet.extraArgs': {
    value: { 'runtime-cgroups': '/own' },
    text: '--runtime-cgroups=/own',
  },
  'spec.machines[].kubelet.config': { value: { maxPods: 178 }, text: 'maxPods: 178' },
  'spec.machines[].kubelet.extraArgs': {
    value: { 'provider-id': 'own://w-1' },
    text: '--provider-id=own://w-1',
  },
  'spec.machines[].labels': { value: { tier: 'db' }, text: '"tier":"db"' },
  'spec.machines[].taints': {
    value: ['dedicated=db:NoSchedule'],
    text: '{"key":"dedicated","value":"db","effect":"NoSchedule"}',
  },
  'spec.cloudProvider': { value: 'external', text: '--cloud-provider=external' },
  'spec.kubeProxy.enabled': { value: false, text: 'proxy:\n  disabled: true' },
  'spec.kubeProxy.config': {
    value: { metricsBindAddress: '0.0.0.0:10249' },
    text: 'metricsBindAddress: 0.0.0.0:10249',
  },
  'spec.dns.enabled': { value: false, text: '  disabled: true' },
  'spec.dns.stubDomains': {
    value: { 'corp.example': ['10.99.0.253'] },
    text: 'forward corp.example 10.99.0.253',
  },
  'spec.dns.upstreams': { value: ['10.99.0.252:5353'], text: 'forward . 10.99.0.252:5353' },
  'spec.dns.resources.requests': { value: { cpu: '77m' }, text: '"requests":{"cpu":"77m"}' },
  'spec.dns.resources.limits': { value: { memory: '333Mi' }, text: '"limits":{"memory":"333Mi"}' },
  'spec.dns.replicas': { value: 3, text: '"replicas":3' },
  'spec.loadBalancer.addressPool': {
    value: ['10.99.0.220-10.99.0.229'],
    text: '10.99.0.220-10.99.0.229',
  },
  'spec.backup': { value: false, text: 'EVERY_HOURS="6"', removes: true },
  'spec.backup.folder': { value: '/srv/copies', text: '/srv/copies' },
  'spec.backup.everyHours': { value: 13, text: 'EVERY_HOURS="13"' },
  'spec.backup.keep': { value: 77, text: 'KEEP="77"' },
  'spec.backup.recipients': { value: ['age1xyz'], text: 'age1xyz' },
  'spec.backup.credentialsFile': {
    value: 'credentials',
    text: 'user = "my-id:my-key"',
    with: { 'spec.backup.folder': 's3://backups' },
  },
  'spec.proxy.url': {
    value: 'http://wall.example:3128',
    text: 'HTTPS_PROXY=http://wall.example:3128',
  },
  'spec.proxy.username': {
    value: 'puller',
    text: '//puller:',
    with: withProxy({ password: { file: 'credentials' } }),
  },
  'spec.proxy.password': {
    value: { file: 'credentials' },
    text: 'my-key@',
    with: withProxy({ username: 'me' }),
  },
  'spec.proxy.password.env': {
    value: 'PROXY_PASSWORD',
    text: 'from%2Fenv',
    with: withProxy({ username: 'me' }),
  },
  'spec.proxy.password.file': {
    value: 'credentials',
    text: 'my-key@',
    with: withProxy({ username: 'me' }),
  },
  'spec.proxy.noProxy': { value: ['.near.example'], text: ',.near.example', with: withProxy({}) },
  'spec.proxy.apiServer': { value: true, text: 'name: HTTPS_PROXY', with: withProxy({}) },
  'spec.firewall.ports[].port': { value: 8443, text: 'tcp:8443:cluster', with: withPort() },
  'spec.firewall.ports[].protocol': { value: 'udp', text: 'udp:53:cluster', with: withPort() },
  'spec.firewall.ports[].from': {
    value: ['10.1.0.0/16'],
    text: 'tcp:53:10.1.0.0/16',
    with: withPort(),
  },
  'spec.firewall.ports[].roles': {
    value: ['worker'],
    text: 'MORE_PORTS="tcp:53:cluster"\nPODS',
    with: withPort(),
  },
  'spec.fastFailover': { value: true, text: 'Environment=WINDOW_SECONDS=3' },
  'spec.metrics.enabled': {
    value: true,
    text: '--listen-metrics-urls=http://127.0.0.1:2381,http://10.99.0.11:2381',
  },
  'spec.metrics.statsPage.user': {
    value: 'viewer',
    text: 'stats-user\nviewer',
    with: withStatsPage(),
  },
  'spec.metrics.statsPage.password': {
    value: { file: 'credentials' },
    text: '\nLOGIN=',
    with: { 'spec.metrics.enabled': true },
  },
  'spec.metrics.statsPage.password.env': {
    value: 'PATH',
    text: '\nLOGIN=',
    with: { 'spec.metrics.enabled': true },
  },
  'spec.metrics.statsPage.password.file': {
    value: 'credentials',
    text: '\nLOGIN=',
    with: { 'spec.metrics.enabled': true },
  },
  'spec.keep.unverifiedKubelets': {
    value: true,
    text: 'kubelet-certificate-authority',
    removes: true,
  },
  'spec.keep.kubeProxy.mode': {
    value: 'ipvs',
    text: 'mode: ipvs',
    with: { 'spec.keep.kubeProxy.image': 'my/proxy:v1' },
  },
  'spec.keep.kubeProxy.image': {
    value: 'my/proxy:v1',
    text: '"image":"my/proxy:v1"',
    with: { 'spec.keep.kubeProxy.mode': 'ipvs' },
  },
  'spec.keep.etcdImage': { value: 'my/etcd:3.6.999-0', text: 'image: my/etcd:3.6.999-0' },
  'spec.keep.overlappingSubnets': {
    value: true,
    text: '10.96.0.0/12',
    with: {
      'spec.network.serviceSubnet': '10.96.0.0/12',
      'spec.keep.kubeProxy': { mode: 'iptables', image: 'my/proxy:v1' },
      'spec.loadBalancer': undefined,
    },
  },
  'spec.keep.apiOnAllAddresses': {
    value: true,
    text: '--bind-address=0.0.0.0',
    with: { 'spec.endpoint.port': 8443 },
  },
  'spec.keep.podsBypassBalancer': { value: true, text: 'endpoint-reconciler-type', removes: true },
  'spec.keep.corefile': { value: true, text: 'lameduck 5s', removes: true },
  'spec.machines[].keep.kubelet': {
    value: '/opt/kubelet',
    text: 'ExecStart=/opt/kubelet ',
    with: withKeptKubelet(),
  },
  'spec.machines[].keep.cgroupDriver': {
    value: 'cgroupfs',
    text: 'cgroupDriver: cgroupfs',
    with: withKeptKubelet(),
  },
  'spec.machines[].keep.kubeletVersion': {
    value: 'v1.33.4',
    text: 'maxContainerRestartPeriod',
    removes: true,
    with: withKeptKubelet(),
  },
  'spec.machines[].keep.serverTLSBootstrap': {
    value: true,
    text: 'serverTLSBootstrap: true',
    with: withKeptKubelet(),
  },
  'spec.machines[].keep.apiOnAllAddresses': {
    value: true,
    text: '--bind-address=0.0.0.0',
    with: {
      'spec.machines': machines('m', '10.99.0.1', ['control-plane', 'etcd', 'balancer']),
      'spec.endpoint.port': 8443,
      ...withKeptKubelet(),
    },
  },
  ...buildSshEffects('spec.ssh'),
  'spec.machines[].name': { value: 'omega', text: 'omega' },
  'spec.machines[].address': { value: '10.99.0.99', text: '"10.99.0.99"]' },
  'spec.machines[].zone': { value: 'attic', text: '"topology.kubernetes.io/zone":"attic"' },
  'spec.machines[].roles': { value: ['worker', 'balancer'], text: 'unicast_src_ip 10.99.0.21' },
  'spec.machines[].ssh.address': { value: 'gate', text: '"gate"]' },
  ...buildSshEffects('spec.machines[].ssh'),
}

/** Sets a field. `[]` is the first item of a list. */
const setField = (file: Fields, path: string, value: unknown): void => {
  const keys = path.replaceAll('[]', '.0').split('.')
  const last = keys.pop() as string
  let parent = file
  for (const key of keys) {
    if (typeof parent[key] !== 'object') parent[key] = {}
    parent = parent[key] as Fields
  }

  parent[last] = value
}

/** Runs the steps that declare objects, and returns the objects. The cluster is empty. */
const collectDeclaredObjects = async (ctx: StepContext): Promise<unknown[]> => {
  const objects: unknown[] = []
  const client = {
    apply: async (object: unknown) => void objects.push(object),
    find: async (path: string) =>
      path.startsWith('/api/v1/nodes/') ? { metadata: {} } : undefined,
    create: async () => undefined,
    list: async () => ({ items: [] }),
    getObjectPath: async () => '/',
  } as unknown as KubernetesClient

  const fakeContext = {
    ...ctx,
    api: async () => client,
    host: { cluster: { name: 'host' }, api: async () => client },
  } as unknown as StepContext

  for (const step of [
    declareNodes,
    applyNetworkPlugin,
    declareObjects,
    ...(ctx.cluster.hosted ? [declareHosted] : []),
  ]) {
    await step.run(fakeContext, '')
  }

  return objects
}

/**
 * Everything that machines and API servers receive for a cluster file, and the commands that
 * connect to the machines.
 */
const renderOutcome = async (text: string): Promise<string> => {
  const { cluster, problems } = loadCluster(text, join(dir, 'cluster.yaml'))
  if (!cluster) throw new Error(JSON.stringify(problems))

  const timing = getTiming(cluster)
  const fleet = createSshFleet(cluster)
  const files = cluster.machines.flatMap((machine) =>
    machineFiles(cluster, machine, timing, { lab: false, iface: 'eth0' }),
  )

  for (const machine of cluster.machines) {
    files.push(...(await loadPartFiles(cluster, machine, { dir, readOnly: true })))
  }

  const [firstMachine] = cluster.machines
  const secrets =
    cluster.etcd.external && firstMachine ? await pki.filesFor(cluster, firstMachine) : []
  const ctx = {
    cluster,
    timing,
    hostedSecrets: () => pki.hostedSecrets(cluster),
  } as unknown as StepContext

  return [
    ...[...files, ...secrets, ...(await backupServerFiles(cluster))].map(
      ({ path, content }) => `${path}\n${content}`,
    ),
    ...files.map(({ filled }) => filled?.content()),
    ...(await collectDeclaredObjects(ctx)).map((object) => JSON.stringify(object)),
    ...cluster.machines.map(({ name }) =>
      JSON.stringify((fleet.machine(name) as SshMachine).argv()),
    ),
  ].join('\n')
}

const outcomeCache = new Map<string, Promise<string>>()

const isInOutcome = async (text: string, file: Fields): Promise<boolean> => {
  const outcome =
    outcomeCache.get(renderClusterFile(file)) ?? renderOutcome(renderClusterFile(file))
  outcomeCache.set(renderClusterFile(file), outcome)
  return (await outcome).includes(text)
}

describe('every field of the cluster file has an effect', () => {
  beforeAll(() => void vi.stubEnv('PROXY_PASSWORD', 'from/env'))
  afterAll(() => void vi.unstubAllEnvs())

  it('and an entry in this test', () => {
    const leafPaths = fieldTable()
      .filter(
        ({ path, type }) => type !== 'mapping' && type !== 'list of mappings' && path.includes('.'),
      )
      .map((field) => field.path)
      // These need an API server: test/features/addons/steps/sets.real.test.ts and
      // test/features/addons/steps/charts.real.test.ts.
      .filter((path) => !path.startsWith('spec.addons.'))
      // These select binaries: test/bundle/component-versions.test.ts.
      .filter((path) => !/^spec\.componentVersions\.(containerd|runc)$/.test(path))
      // This orders the steps: test/plan/rollout.test.ts.
      .filter((path) => !path.startsWith('spec.rollout.'))
      // These need containerd: test/steps/registries.real.test.ts.
      .filter((path) => !path.startsWith('spec.registries.'))

    const isMapping = (path: string): boolean =>
      fieldTable().some(
        (field) =>
          field.path === path &&
          field.type === 'mapping' &&
          !leafPaths.some((otherPath) => otherPath.startsWith(`${path}.`)),
      )

    const mappingPaths = Object.keys(effects).filter(
      (path) => path.includes('.extraArgs.') || isMapping(path),
    )

    // Only a lab shows this effect: test/machines/lab/debian-13.test.ts.
    const labOnlyPaths = ['spec.lab.os']
    expect([...Object.keys(effects), ...labOnlyPaths].sort()).toEqual(
      [...leafPaths, ...mappingPaths].sort(),
    )
  })

  it.each(Object.entries(effects))(
    '%s',
    async (path, { value, text, removes = false, base = 'plain', with: fields = {} }) => {
      const baseFile = structuredClone(bases[base]) as Fields
      if (path === 'spec.network.plugin') setField(baseFile, path, 'none')

      const changedFile = structuredClone(baseFile)
      for (const [otherPath, otherValue] of Object.entries(fields)) {
        setField(changedFile, otherPath, otherValue)
      }
      setField(changedFile, path, value)

      expect({
        with: await isInOutcome(text, changedFile),
        without: await isInOutcome(text, baseFile),
      }).toEqual({
        with: !removes,
        without: removes,
      })
    },
  )
})

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { parse } from 'yaml'
import { loadCluster } from '../../../../src/config/load.js'
import { describeCluster } from '../../../../src/features/takeover/adopt/cluster-file.js'
import { corefileSettings } from '../../../../src/features/takeover/adopt/corefile.js'
import { findInstallerObstacles } from '../../../../src/features/takeover/adopt/prerequisites.js'
import type { Discovery } from '../../../../src/model/discovery.js'
import { sample } from '../../../doctor/support/samples.js'
import { bareHost, discoveredProcess, kubeadmCluster } from './support/kubeadm-cluster.js'

let root: string

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'quorate-adopt-'))
})

afterEach(() => rmSync(root, { recursive: true, force: true }))

const draftClusterFile = (discovery: Discovery, options = {}) =>
  describeCluster(discovery, {
    name: 'kubernetes',
    directories: { plain: join(root, 'files'), secret: join(root, 'secret') },
    ...options,
  })

/** Generates the cluster file, and verifies that it is valid. */
const adopt = (discovery: Discovery, options = {}) => {
  const { text, files, obstacles, notes } = draftClusterFile(discovery, options)
  expect([...findInstallerObstacles(discovery), ...obstacles]).toEqual([])

  for (const { path, text } of files) {
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, text)
  }

  const { problems } = loadCluster(text, join(root, 'cluster.yaml'))
  expect(problems.filter(({ severity }) => severity === 'error')).toEqual([])

  return {
    spec: parse(text).spec,
    text,
    notes: notes.join('\n'),
    read: (path: string) => readFileSync(join(root, path), 'utf8'),
  }
}

const listRefusals = (discovery: Discovery): string[] =>
  draftClusterFile(discovery).obstacles.map(({ machine = '-', what }) => `${machine}: ${what}`)

const conntrack = { maxPerCore: 32_768, min: 131_072 }
const keep = { kubelet: '/usr/bin/kubelet', cgroupDriver: 'systemd' }

describe('the cluster file for a kubeadm cluster', () => {
  it("has none of kubeadm's defaults, and says how one control plane becomes three", () => {
    const { spec, text, notes } = adopt(kubeadmCluster().discovery)

    expect(spec).toEqual({
      kubernetesVersion: 'v1.34.3',
      endpoint: { address: '10.99.0.21', port: 6443 },
      balancer: 'node-local',
      timing: 'standard',
      network: {
        podSubnet: '10.244.0.0/16',
        serviceSubnet: '10.96.0.0/12',
        machineSubnet: '10.99.0.0/24',
        dnsDomain: 'cluster.local',
        plugin: 'none',
      },
      dns: { replicas: 2 },
      keep: {
        kubeProxy: { mode: 'iptables', image: 'registry.k8s.io/kube-proxy:v1.34.3' },
        overlappingSubnets: true,
        apiOnAllAddresses: true,
      },
      kubeProxy: { config: { conntrack } },
      ssh: { user: 'root' },
      machines: [
        { name: 'cp-1', address: '10.99.0.21', roles: ['control-plane', 'etcd'], keep },
        { name: 'w-1', address: '10.99.0.31', roles: ['worker'], keep },
      ],
    })
    expect(notes).toMatch(/^10\.96\.0\.0\/12 overlaps .*$/)
    expect(text).toContain('# Clients reach the API at one machine')
  })

  it('has the flags that were added, changed, repeated and removed by hand', () => {
    const cluster = kubeadmCluster(3)
    cluster.addFlags(
      'kube-apiserver',
      '--event-ttl',
      '2h',
      '--profiling=false',
      '--service-account-issuer=https://old.example',
      '--service-node-port-range=20000-22767',
    )

    cluster.replaceFlag(
      'kube-apiserver',
      'enable-admission-plugins',
      'NodeRestriction,AlwaysPullImages',
    )
    cluster.replaceFlag('kube-scheduler', 'bind-address')
    cluster.replaceFlag('kube-controller-manager', 'allocate-node-cidrs')
    cluster.addFlags('etcd', '--quota-backend-bytes=8589934592', '--initial-cluster-state=existing')

    const { spec, read } = adopt(cluster.discovery, { name: 'shop' })

    expect(spec.controlPlane.extraArgs).toEqual({
      apiServer: {
        'event-ttl': '2h',
        profiling: 'false',
        'enable-admission-plugins': 'NodeRestriction,AlwaysPullImages',
        'service-account-issuer': 'https://kubernetes.default.svc.cluster.local',
      },
      controllerManager: { 'cluster-name': 'kubernetes', 'allocate-node-cidrs': 'false' },
      scheduler: { 'bind-address': '0.0.0.0' },
    })
    expect(parse(read(spec.controlPlane.patches[0]))).toMatchObject([
      { op: 'add', value: '--service-account-issuer=https://old.example' },
    ])
    expect(spec.etcd).toEqual({ extraArgs: { 'quota-backend-bytes': '8589934592' } })
    expect(spec.network.nodePortRange).toBe('20000-22767')
  })

  it('has what runs after years of changes, and names what disagrees', () => {
    const cluster = kubeadmCluster(3)
    for (const n of [1, 2, 3]) {
      cluster.replaceFlag(
        'etcd',
        'listen-metrics-urls',
        `http://127.0.0.1:2381,http://10.99.0.2${n}:2381`,
        `cp-${n}`,
      )
    }

    cluster.node('w-1').status.nodeInfo.kubeletVersion = 'v1.34.1'
    cluster.node('cp-2').status.addresses = [{ type: 'InternalIP', address: '10.0.2.15' }]
    cluster.discovery.api.configMaps['kubeadm-config'].ClusterConfiguration +=
      '\ncontrolPlaneEndpoint: 10.99.0.11:6443\n'

    const { spec, notes } = adopt(cluster.discovery)

    expect([spec.metrics, spec.etcd ?? {}, spec.endpoint.address]).toEqual([
      { enabled: true },
      {},
      '10.99.0.21',
    ])
    expect(notes).toContain('cp-2 gets the InternalIP 10.99.0.22, instead of 10.0.2.15')
    expect(notes).toContain(
      'controlPlaneEndpoint 10.99.0.11:6443, but the cluster uses 10.99.0.21:6443',
    )
  })

  it('copies the files that flags name, and keeps secrets apart', () => {
    const cluster = kubeadmCluster(3)
    const policy = 'apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Metadata}]\n'
    const secret = btoa('k'.repeat(32))
    const resources = [
      { resources: ['secrets'], providers: [{ aescbc: { keys: [{ name: 'one', secret }] } }] },
    ]

    cluster.addFile('/srv/audit.yaml', policy)
    cluster.addFile(
      '/etc/kubernetes/pki/enc.yaml',
      JSON.stringify({
        apiVersion: 'apiserver.config.k8s.io/v1',
        kind: 'EncryptionConfiguration',
        resources,
      }),
    )

    cluster.addFile(
      '/etc/admission/all.yaml',
      'kind: AdmissionConfiguration\nplugins:\n- name: EventRateLimit\n  path: limits.yaml\n',
    )
    cluster.mount('kube-apiserver', 'policy', '/srv/audit.yaml', '/policy.yaml')
    cluster.mount('kube-apiserver', 'log', '/var/log/audit')
    cluster.mount('kube-apiserver', 'admission', '/etc/admission')

    cluster.addFlags(
      'kube-apiserver',
      '--audit-policy-file=/policy.yaml',
      '--audit-log-path=/var/log/audit/api.log',
    )

    cluster.addFlags(
      'kube-apiserver',
      '--encryption-provider-config=/etc/kubernetes/pki/enc.yaml',
      '--admission-control-config-file=/etc/admission/all.yaml',
    )

    const { spec, text, notes, read } = adopt(cluster.discovery)
    const { files, extraArgs, patches } = spec.controlPlane
    expect(files.apiServer).toEqual({
      'audit-policy-file': 'files/audit-policy.yaml',
      'encryption-provider-config': join(root, 'secret/encryption-provider-config.yaml'),
    })
    expect(read('files/audit-policy.yaml')).toBe(policy)
    expect(read('secret/encryption-provider-config.yaml')).toContain(secret)
    expect(text).not.toContain(secret)
    // A copy would not find limits.yaml.
    expect(extraArgs.apiServer).toEqual({
      'audit-log-path': '/var/log/audit/api.log',
      'audit-log-maxbackup': '0',
      'admission-control-config-file': '/etc/admission/all.yaml',
    })
    expect(parse(read(patches[0])).spec.volumes).toEqual([
      { name: 'admission', hostPath: { path: '/etc/admission' } },
    ])
    expect(notes).toContain('kube-apiserver uses /etc/admission')
  })

  it('has a patch with the rest of a static pod', () => {
    const cluster = kubeadmCluster()
    const [env, sidecar] = [[{ name: 'GOGC', value: '50' }], { name: 'kms', image: 'kms:1' }]
    cluster.editPod('kube-apiserver', (container, spec) => {
      Object.assign(container, { env, resources: { requests: { cpu: '250m', memory: '1Gi' } } })
      container.livenessProbe.failureThreshold = 20
      spec.containers.push(sidecar)
    })

    const { spec, read } = adopt(cluster.discovery)
    const apiServerPatch = {
      name: 'kube-apiserver',
      env,
      resources: { requests: { memory: '1Gi' } },
      livenessProbe: { failureThreshold: 20 },
    }

    expect(parse(read(spec.controlPlane.patches[0]))).toEqual({
      spec: { containers: [apiServerPatch, sidecar] },
    })
  })

  it('has the settings of nodes: for all, and for one', () => {
    const cluster = kubeadmCluster()
    cluster.editKubelet({
      maxPods: 150,
      evictionHard: { 'memory.available': '1Gi' },
      nodeStatusUpdateFrequency: '4s',
    })

    cluster.editKubelet({ cpuManagerPolicy: 'static', serverTLSBootstrap: true }, 'w-1')
    cluster
      .host('w-1')
      .live.processes[0].argv.push('--v=4', '--node-ip=10.99.0.31', '--node-labels=tier=front')

    cluster
      .host('w-1')
      .files.push({ path: '/etc/containerd/certs.d/docker.io/hosts.toml', text: '' })
    Object.assign(cluster.node('w-1').metadata.labels, {
      tier: 'front',
      'topology.kubernetes.io/zone': 'b',
      'feature.node.kubernetes.io/avx': 'true',
    })

    cluster
      .node('w-1')
      .spec.taints.push(
        { key: 'gpu', value: 'yes', effect: 'NoSchedule' },
        { key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' },
      )
    cluster.node('cp-1').spec.taints = []

    const { spec, notes } = adopt(cluster.discovery)
    expect(spec.kubelet).toEqual({
      config: {
        maxPods: 150,
        evictionHard: { 'memory.available': '1Gi' },
        mergeDefaultEvictionSettings: false,
      },
    })
    expect(spec.machines[0].roles).toEqual(['control-plane', 'etcd', 'worker'])

    const { name, address, roles, ...worker } = spec.machines[1]
    expect(worker).toEqual({
      zone: 'b',
      labels: { tier: 'front' },
      taints: ['gpu=yes:NoSchedule'],
      kubelet: { config: { cpuManagerPolicy: 'static' }, extraArgs: { v: '4' } },
      keep: { ...keep, serverTLSBootstrap: true },
    })
    expect(notes).toMatch(/registries docker\.io.*nodeStatusUpdateFrequency/s)
  })

  it('has the settings of kube-proxy and CoreDNS', () => {
    const cluster = kubeadmCluster()
    cluster.editProxy((config) =>
      Object.assign(config, {
        mode: 'ipvs',
        ipvs: { ...config.ipvs, strictARP: true },
        iptables: { localhostNodePorts: false },
      }),
    )

    const { coredns } = cluster.discovery.api.configMaps
    const defaultCorefile = coredns.Corefile
    coredns.Corefile = `${defaultCorefile.replace('/etc/resolv.conf', '10.0.0.1 10.0.0.2')}corp.example:53 {\n errors\n cache 30\n forward . 10.1.0.1\n}\n`

    const { spec } = adopt(cluster.discovery)
    expect(spec.kubeProxy).toEqual({
      config: { conntrack, ipvs: { strictARP: true }, iptables: { localhostNodePorts: false } },
    })
    expect(spec.keep).toEqual({
      kubeProxy: expect.objectContaining({ mode: 'ipvs' }),
      overlappingSubnets: true,
      apiOnAllAddresses: true,
    })
    expect(spec.dns).toEqual({
      replicas: 2,
      upstreams: ['10.0.0.1', '10.0.0.2'],
      stubDomains: { 'corp.example': ['10.1.0.1'] },
    })

    for (const customCorefile of [
      defaultCorefile.replace('ready', 'ready\n log'),
      defaultCorefile.replace('ttl 30', 'ttl 5'),
      `${defaultCorefile}a:53 {\n whoami\n}`,
    ]) {
      expect(corefileSettings(customCorefile, 'cluster.local')).toBeUndefined()
    }

    coredns.Corefile = defaultCorefile.replace('loop', '')
    cluster.discovery.api.daemonSets = []
    expect(adopt(cluster.discovery).spec).toMatchObject({
      kubeProxy: { enabled: false },
      keep: { corefile: true },
    })
  })

  it("leaves the user's etcd and load balancer as they are", () => {
    const cluster = kubeadmCluster(2)
    for (const host of cluster.discovery.hosts) {
      host.files = host.files.filter(({ path }) => !path.endsWith('/etcd.yaml'))
    }

    cluster.replaceFlag(
      'kube-apiserver',
      'etcd-servers',
      'https://10.99.0.41:2379,https://10.99.0.42:2379',
    )

    cluster.addFlags('kube-apiserver', '--etcd-prefix=/shop')
    const pem = (label: string) => `-----BEGIN ${label}-----\nAAAA\n-----END ${label}-----\n`
    for (const name of ['etcd/ca.crt', 'apiserver-etcd-client.crt']) {
      cluster.addFile(`/etc/kubernetes/pki/${name}`, pem('CERTIFICATE'))
    }
    cluster.addFile('/etc/kubernetes/pki/apiserver-etcd-client.key', pem('RSA PRIVATE KEY'))
    cluster.discovery.endpoint = { host: 'api.example.org', address: '10.99.0.10', port: 443 }

    cluster
      .host('cp-2')
      .live.certificates[0].names.push('api.example.org', 'old.example.org', '192.0.2.7')

    const { spec } = adopt(cluster.discovery)
    expect(spec.endpoint).toEqual({
      name: 'api.example.org',
      address: '10.99.0.10',
      port: 443,
      extraNames: ['192.0.2.7', 'old.example.org'],
    })
    expect(spec).toMatchObject({
      balancer: 'external',
      etcd: { external: { prefix: '/shop', keyFile: join(root, 'secret/etcd-client.key') } },
    })
    expect(spec.machines[0].roles).toEqual(['control-plane'])
    expect(spec.keep.podsBypassBalancer).toBe(true)

    cluster.host('w-1').live.resolved['api.example.org'] = ['10.99.0.10', '10.99.0.9']
    expect(adopt(cluster.discovery).spec.endpoint).not.toHaveProperty('address')
  })

  it.each([
    [
      'further files',
      ({ volumes }) => volumes[0].configMap.items.push({ key: 'hosts', path: 'hosts' }),
    ],
    [
      'further plugins',
      ({ containers }) => Object.assign(containers[0], { image: 'example.org/our-dns:1' }),
    ],
    [
      'PodDisruptionBudget dns',
      (_, api) =>
        api.disruptionBudgets.push({
          metadata: { name: 'dns' },
          spec: { selector: { matchLabels: { 'k8s-app': 'kube-dns' } } },
        }),
    ],
  ])('leaves a CoreDNS with %s to its owner', (reason, change) => {
    const { discovery } = kubeadmCluster()
    discovery.api.configMaps.coredns.Corefile += 'a:53 {\n whoami\n}'
    discovery.api.disruptionBudgets = []
    expect(adopt(discovery).spec.dns).toEqual({ replicas: 2 })

    change(discovery.api.deployments[0].spec.template.spec, discovery.api)
    expect(adopt(discovery)).toMatchObject({
      spec: { dns: { enabled: false } },
      notes: expect.stringContaining(reason),
    })
  })

  it('lets control planes serve applications as before', () => {
    const cluster = kubeadmCluster(3)
    cluster.node('cp-2').spec.taints[0].effect = 'PreferNoSchedule'

    expect(
      adopt(cluster.discovery).spec.machines.map(({ roles }) => roles.includes('worker')),
    ).toEqual([false, true, false, true])
  })

  it("has no shutdown grace period that contradicts the user's", () => {
    const cluster = kubeadmCluster()
    cluster.editKubelet({ shutdownGracePeriod: '5s' })

    expect(adopt(cluster.discovery).spec.kubelet.config).toEqual({
      shutdownGracePeriod: '5s',
      shutdownGracePeriodCriticalPods: '0s',
    })
  })

  it('does not give kube-proxy another pod subnet', () => {
    const cluster = kubeadmCluster()
    cluster.editProxy((config) => Object.assign(config, { clusterCIDR: '172.20.0.0/16' }))

    expect(listRefusals(cluster.discovery)).toEqual([
      expect.stringContaining('clusterCIDR 172.20.0.0/16'),
    ])
  })

  it('keeps the minor version 3.7 of etcd, and refuses a later one', () => {
    const cluster = kubeadmCluster()
    cluster.discovery.etcd[0].version = '3.7.0'

    const { spec } = adopt(cluster.discovery)
    expect([spec.etcd, spec.keep.etcdImage]).toEqual([{ version: '3.7' }, undefined])

    cluster.discovery.etcd[0].version = '3.8.0'
    expect(listRefusals(cluster.discovery)).toEqual([
      'cp-1: it runs etcd 3.8.0, and quorate operates etcd up to 3.7',
    ])
  })

  it('keeps the image of an etcd that is newer than that of quorate', () => {
    const cluster = kubeadmCluster()
    cluster.discovery.etcd[0].version = '3.6.999'

    expect(adopt(cluster.discovery).spec.keep.etcdImage).toBe('registry.k8s.io/etcd:3.6.5-0')
  })
})

describe('load balancers with keepalived', () => {
  const withBalancers = (names: string[], extraSections = '') => {
    const { discovery } = kubeadmCluster(3)
    discovery.endpoint = { host: '10.99.0.10', address: '10.99.0.10', port: 6443 }

    const haproxy = `defaults\n mode tcp\nlisten api\n bind *:6443\n server cp-1 10.99.0.21:6443 check\n server cp-2 10.99.0.22:6443 check\n${extraSections}`
    const keepalived =
      'vrrp_instance api {\n interface eth0\n virtual_router_id 51\n virtual_ipaddress {\n 10.99.0.10\n }\n}\n'

    for (const [i, name] of names.entries()) {
      const host = bareHost(name, `10.99.0.${11 + i}`)
      host.files.push(
        { path: '/etc/haproxy/haproxy.cfg', text: haproxy },
        { path: '/etc/keepalived/keepalived.conf', text: keepalived },
      )

      host.live.processes.push(
        ...['haproxy', 'keepalived'].map((component) =>
          discoveredProcess(component, [], {
            unit: `${component}.service`,
            executable: `/usr/sbin/${component}`,
            configs: [host.files[component === 'haproxy' ? 0 : 1].path],
          }),
        ),
      )

      if (i === 0) host.live.addresses.eth0.push('10.99.0.10/32')
      discovery.hosts.push(host)
    }

    return discovery
  }

  it('become machines, with their router ID', () => {
    const { spec } = adopt(withBalancers(['lb-1', 'lb-2']))
    expect(spec).toMatchObject({ balancer: 'haproxy-keepalived', virtualRouterId: 51 })
    expect(spec.machines[0]).toEqual({ name: 'lb-1', address: '10.99.0.11', roles: ['balancer'] })
  })

  it.each([
    ['10.99.0.20/30', true],
    ['10.99.0.0/24', undefined],
    ['172.16.0.0/12', undefined],
  ])('get the requests of pods unless a NetworkPolicy for %s would drop them', (cidr, bypasses) => {
    const discovery = withBalancers(['lb-1', 'lb-2'])
    const egress = [
      { to: [{ ipBlock: { cidr } }], ports: [{ port: 6443 }] },
      { ports: [{ port: 53 }] },
    ]

    discovery.api.networkPolicies = [
      { metadata: { name: 'api', namespace: 'shop' }, spec: { egress } },
    ]

    expect(adopt(discovery).spec.keep.podsBypassBalancer).toBe(bypasses)
  })

  it.each([
    [{ spec: { egress: [{ toEntities: ['remote-node'] }] } }, true],
    [{ specs: [{ ingress: [] }, { egress: [] }] }, true],
    [{ spec: { ingress: [{ action: 'Allow' }] } }, undefined],
  ])(
    'get no requests of pods if a policy of the network plugin has rules for egress: %j',
    (policy, bypasses) => {
      const discovery = withBalancers(['lb-1', 'lb-2'])
      discovery.api.pluginPolicies = [{ metadata: { name: 'api' }, ...policy }]

      expect(adopt(discovery).spec.keep.podsBypassBalancer).toBe(bypasses)
    },
  )

  it('are refused if others may exist, or if they serve something else, unless they stay', () => {
    expect(listRefusals(withBalancers(['lb-1']))).toEqual([
      '-: further load balancers than lb-1 may share the virtual IP',
    ])

    const sharedBalancers = withBalancers(
      ['lb-1', 'lb-2'],
      'listen shop\n bind *:80\n server w-1 10.99.0.31:30080\n',
    )

    expect(listRefusals(sharedBalancers)).toEqual([
      expect.stringMatching(/^lb-1: haproxy also serves/),
      expect.stringMatching(/^lb-2: haproxy also serves/),
    ])

    const { spec } = adopt(sharedBalancers, { keepBalancers: true })
    expect([spec.balancer, spec.machines.length]).toEqual(['external', 4])
  })
})

describe('a cluster with Pacemaker', () => {
  const withPacemaker = (...edits: string[]) => {
    const { discovery } = kubeadmCluster(3)
    discovery.endpoint = { host: '10.99.0.10', address: '10.99.0.10', port: 6443 }
    for (const { files, live } of discovery.hosts.slice(0, 3)) {
      files.push(sample('pacemaker/cib.xml', '192.0.2.10', '10.99.0.10', ...edits))
      live.processes.push(discoveredProcess('pacemaker'))
    }

    return discovery
  }

  it('keeps it as an external load balancer', () => {
    const { spec, notes } = adopt(withPacemaker())
    expect(spec.balancer).toBe('external')
    expect(notes).toContain('Pacemaker stays yours')
  })

  it('is refused if Pacemaker runs a component that quorate restarts', () => {
    expect(
      listRefusals(
        withPacemaker(
          'class="ocf" provider="site" type="haproxy"',
          'class="systemd" type="kubelet"',
        ),
      ),
    ).toEqual(
      [1, 2, 3].map(
        (n) => `cp-${n}: Pacemaker starts and stops its kubelet, which quorate has to restart`,
      ),
    )
  })
})

describe('what a cluster file cannot express', () => {
  it('is named all at once, without secrets', () => {
    const cluster = kubeadmCluster(3)
    cluster.node('w-1').status.nodeInfo = {
      kubeletVersion: 'v1.30.5',
      containerRuntimeVersion: 'cri-o://1.33.0',
    }
    cluster.host('cp-3').live.digests['/etc/kubernetes/pki/sa.pub'] = 'other'
    cluster.replaceFlag('kube-apiserver', 'secure-port', '8443', 'cp-1')
    cluster.replaceFlag('kube-scheduler', 'v', '5', 'cp-2')
    cluster.replaceFlag('etcd', 'data-dir', '/data', 'cp-3')

    cluster.editPod(
      'kube-controller-manager',
      (container) =>
        Object.assign(container, {
          env: [{ name: 'HTTPS_PROXY', value: 'http://me:hunter2@proxy' }],
        }),
      'cp-1',
    )

    cluster.editKubelet({ tlsCertFile: '/etc/ssl/node.crt' }, 'w-1')
    cluster.discovery.etcd[1].version = '3.5.9'
    cluster.discovery.api.deployments[0].spec.template.spec.nodeSelector = { dns: 'yes' }
    cluster.host('cp-1').live.certificates.push({
      path: '/etc/kubernetes/pki/etcd/server.crt',
      names: ['cp-1', '::1', 'etcd.example'],
    })
    cluster.replaceFlag('kube-apiserver', 'etcd-prefix', '/other', 'cp-3')
    cluster.discovery.api.configMaps['kubeadm-config'].ClusterConfiguration +=
      'featureGates: { RootlessControlPlane: true }'

    const reasons = listRefusals(cluster.discovery)
    for (const expected of [
      /^w-1: .*CRI-O/,
      /^w-1: .*v1\.30\.5/,
      /^cp-3: sa\.pub/,
      /^cp-1: .*--secure-port=8443/,
      /^cp-2: kube-scheduler differs from that on cp-1 in --v/,
      /^cp-3: .*--data-dir=\/data/,
      /^cp-1: .*secret in the variable HTTPS_PROXY/,
      /^w-1: .*tlsCertFile/,
      /^cp-2: .*etcd 3\.5\.9/,
      /coredns has other nodeSelector/,
      /^cp-1: .*valid for etcd\.example,/,
      /^cp-3: .*under \/other/,
      /RootlessControlPlane/,
    ]) {
      expect(reasons).toContainEqual(expect.stringMatching(expected))
    }

    expect(reasons.join()).not.toContain('hunter2')
  })

  it('includes other architectures, old systems, and a user-managed etcd that quorate would replace', () => {
    const cluster = kubeadmCluster()
    Object.assign(cluster.host('w-1').live, { os: 'ubuntu 20.04', processor: 'riscv64' })

    const controlPlane = cluster.host('cp-1')
    controlPlane.files = controlPlane.files.filter(({ path }) => !path.endsWith('/etcd.yaml'))
    controlPlane.live.processes.unshift(
      discoveredProcess('etcd', [], { unit: 'etcd.service', executable: '/usr/local/bin/etcd' }),
    )
    controlPlane.live.digests['/etc/kubernetes/pki/etcd/peer.crt'] = 'digest'

    expect(listRefusals(cluster.discovery).join('\n')).toMatch(
      /ubuntu 20\.04.*riscv64.*etcd is in \/usr\/local\/bin.*etcd has its certificates/s,
    )
  })

  it('includes other versions, IPv6 and unknown pod subnets', () => {
    const cluster = kubeadmCluster()
    cluster.discovery.api.version = 'v1.30.4'
    cluster.replaceFlag('kube-apiserver', 'service-cluster-ip-range', '10.96.0.0/12,fd00::/112')
    cluster.replaceFlag('kube-controller-manager', 'cluster-cidr')
    cluster.discovery.api.configMaps['kubeadm-config'].ClusterConfiguration = 'networking: {}'
    cluster.editProxy((config) => Object.assign(config, { clusterCIDR: '' }))

    expect(listRefusals(cluster.discovery).join('\n')).toMatch(
      /Kubernetes v1\.30\.4.*no component specifies the podSubnet.*fd00::/s,
    )
  })

  it.each([
    ['k3s', discoveredProcess('k3s')],
    ['RKE2', discoveredProcess('kubelet', [], { executable: '/var/lib/rancher/rke2/bin/kubelet' })],
    ['Kubespray', discoveredProcess('kubelet', ['--config=/etc/kubernetes/kubelet-config.yaml'])],
    ['binaries', discoveredProcess('kube-apiserver', [], { unit: 'kube-apiserver.service' })],
  ])('includes a cluster installed with %s, by name', (name, process) => {
    const host = bareHost('one', '10.99.0.21')
    host.live.processes.push(process)

    expect(findInstallerObstacles({ hosts: [host], unexamined: [] } as Discovery)).toEqual([
      { what: expect.stringContaining(name), next: expect.any(String) },
    ])
  })
})

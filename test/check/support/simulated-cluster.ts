import { createServer, type Server } from 'node:https'
import { type AddressInfo, connect, type Socket } from 'node:net'
import type { TlsIdentity } from '../../../src/client/transport.js'
import type { Fleet } from '../../../src/machine/fleet.js'
import type { Machine } from '../../../src/machine/machine.js'
import { type Cluster, controlPlanes, etcdMachines } from '../../../src/model/cluster.js'
import type { Observed } from '../../../src/model/observed.js'
import { problemError } from '../../../src/model/problem.js'
import { listInstalledObjects } from '../../../src/observe/damaged-objects.js'
import type { Live } from '../../../src/observe/live.js'
import { TestCa } from '../../client/support/certificates.js'
import { answerConnectionTest, isConnectionTest } from '../../support/pod-connections.js'
import { healthyLive, healthyObserved } from './healthy.js'

const toDecimalId = (hex: string): string => BigInt(`0x${hex}`).toString()

/**
 * Simulates a cluster on loopback with real TLS and HTTP. The responses come from `observed` and
 * `live`, which a test can change at any time. `down` contains addresses and machine names that
 * reject connections, `unresponsive` those that accept them without responding.
 */
export class SimulatedCluster {
  observed: Observed
  live: Live
  readonly down = new Set<string>()
  readonly unresponsive = new Set<string>()
  readonly asked: string[] = []
  readonly #hosts = new Map<number, string>()
  readonly #sockets = new Set<Socket>()
  #port = 0
  #server: Server | undefined
  admin: TlsIdentity = { ca: '' }
  /** Certificates on each node, as guest/observe/certificates.sh prints them. */
  #certificateFiles = ''

  private constructor(readonly cluster: Cluster) {
    this.observed = healthyObserved(cluster)
    this.live = healthyLive(cluster)
  }

  static async start(cluster: Cluster): Promise<SimulatedCluster> {
    const world = new SimulatedCluster(cluster)
    const ca = await TestCa.make(3650)
    const addresses = [
      cluster.endpoint.address,
      ...cluster.machines.map((machine) => machine.address),
    ]
    const leaf = await ca.leaf('everyone', { dns: ['kubernetes'], ip: addresses })

    world.admin = await ca.identity('admin')
    world.#certificateFiles = `file /etc/kubernetes/pki/ca.crt\n${ca.ca}\nfile /etc/kubernetes/pki/apiserver.crt\n${leaf.cert}\n`

    const server = createServer(
      { ...leaf, ca: ca.ca, requestCert: true, rejectUnauthorized: true },
      (request, response) => {
        const parts: Buffer[] = []
        request.on('data', (part: Buffer) => parts.push(part))
        request.on('end', () => {
          const host = world.#hosts.get(request.socket.remotePort ?? 0) ?? ''
          if (world.unresponsive.has(host)) return

          const [status, body] = world.#respond(
            host,
            request.url ?? '/',
            Buffer.concat(parts).toString(),
          )

          response.writeHead(status, { 'content-type': 'application/json' })
          response.end(typeof body === 'string' ? body : JSON.stringify(body))
        })
      },
    )

    server.on('connection', (socket: Socket) => {
      world.#sockets.add(socket)
      socket.on('error', () => {})
      socket.on('close', () => world.#sockets.delete(socket))
    })

    world.#server = server
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    world.#port = (server.address() as AddressInfo).port
    return world
  }

  stop(): void {
    this.#server?.close()
    for (const socket of this.#sockets) socket.destroy()
  }

  /** Closes open connections, like a process that exits. */
  takeDown(...names: string[]): void {
    for (const name of names) this.down.add(name)
    for (const socket of this.#sockets) {
      if (this.down.has(this.#hosts.get(socket.remotePort ?? 0) ?? '')) socket.destroy()
    }
  }

  get fleet(): Fleet {
    return {
      isLab: true,
      close: async () => {},
      machine: (name) => this.#machine(name),
      dial: (host) =>
        new Promise((resolve, reject) => {
          this.asked.push(`dial ${host}`)
          if (this.down.has(host)) {
            return reject(
              problemError('machine-port-unreachable', { reason: 'connection refused' }),
            )
          }

          const socket = connect(this.#port, '127.0.0.1')
          socket.once('error', reject)
          socket.once('connect', () => {
            this.#hosts.set(socket.localPort ?? 0, host)
            socket.removeAllListeners('error')
            resolve(socket)
          })
        }),
    }
  }

  #machine(name: string): Machine {
    const facts = () => this.observed.machines.find((machine) => machine.machine === name)
    return {
      name,
      address: this.cluster.machines.find((machine) => machine.name === name)?.address ?? '',
      sh: async (script: string) => {
        if (isConnectionTest(script) && !this.down.has(name)) {
          this.asked.push(`probe ${name}`)
          const stdout = answerConnectionTest(script, (host) => this.#connect(name, host))
          return { exit: 0, stdout, stderr: '', ms: 1 }
        }

        const isBalancer = script.includes('show stat')
        const isServices = script.startsWith('# guest/observe/services.pl')
        this.asked.push(`${isBalancer ? 'balancer' : isServices ? 'services' : 'machine'} ${name}`)
        if (this.down.has(name)) {
          throw problemError('machine-port-unreachable', { reason: 'no route to host' })
        }
        if (script.startsWith('# guest/observe/arp-query.pl')) {
          const stdout = this.live.poolAddresses?.[0]?.responds ? '02:00:00:00:00:01\n' : ''
          return { exit: 0, stdout, stderr: '', ms: 1 }
        }
        if (script.startsWith('# guest/observe/certificates.sh')) {
          return { exit: 0, stdout: this.#certificateFiles, stderr: '', ms: 1 }
        }
        if (script.includes('# guest/observe/startup.pl')) {
          return { exit: 0, stdout: startupOutput, stderr: '', ms: 1 }
        }
        if (script.startsWith('# guest/observe/components.sh')) {
          return { exit: 0, stdout: 'end\n', stderr: '', ms: 1 }
        }
        if (isServices) {
          const services = this.live.nodeServices?.find(({ node }) => node === name)
          return {
            exit: 0,
            stdout: `proxy ${services?.proxy}\nservice ${services?.service}\ndns ${services?.dns}\n`,
            stderr: '',
            ms: 1,
          }
        }

        const stdout = isBalancer
          ? this.#balancer(name)
          : renderMachineOutput(facts()?.clockSkewMs ?? 0, facts()?.diskFreeBytes ?? 0)
        return { exit: 0, stdout, stderr: '', ms: 1 }
      },
    } as unknown as Machine
  }

  #balancer(name: string): string {
    const balancer = this.observed.balancers.find((candidate) => candidate.machine === name)
    const rows = (balancer?.backends ?? []).map(
      (backend) =>
        `${backend.backend},${backend.server},${backend.status},2,${backend.checkStatus},`,
    )
    const ip = this.observed.virtualIpHolders.includes(name)
      ? [{ family: 'inet', local: this.cluster.endpoint.address, prefixlen: 24 }]
      : []

    return [
      `unit ${balancer?.running ? 'active' : 'inactive'}`,
      `keepalived ${balancer?.standby === 'ready' ? 'active' : 'failed'}`,
      `ip ${JSON.stringify([{ ifname: 'host0', addr_info: ip }])}`,
      `config ${balancer?.configSum}  -`,
      'stat',
      '# pxname,svname,status,type,check_status,',
      ...rows,
      '',
    ].join('\n')
  }

  #respond(host: string, url: string, body: string): [number, unknown] {
    const { pathname, searchParams } = new URL(url, 'https://x')
    this.asked.push(`${host} ${pathname}`)
    if (pathname.startsWith('/v3/')) return this.#etcd(host, pathname, body)

    const machine = this.cluster.machines.find((candidate) => candidate.address === host)?.name
    const server = this.observed.apiServers.find((candidate) => candidate.machine === machine)
    if (pathname === '/readyz') {
      const ready =
        host === this.cluster.endpoint.address ? this.observed.endpoint?.ready : server?.ready
      return ready
        ? [200, 'ok']
        : [
            500,
            (server?.failed ?? ['etcd'])
              .map((name) => `[-]${name} failed: reason withheld\n`)
              .join(''),
          ]
    }

    if (pathname === '/version') {
      return [200, { gitVersion: server?.version ?? this.cluster.kubernetesVersion }]
    }
    if (server && !server.ready) {
      return [500, { code: 500, reason: 'InternalError', message: 'not ready' }]
    }

    const items = this.#objects(pathname)
    if (items) return [200, { items, metadata: { resourceVersion: '1' } }]

    const [, pod] = /\/pods\/([^:]+):8080\/proxy\//.exec(pathname) ?? []
    if (pod) return [200, pod]
    if (searchParams.has('dryRun') || pathname.endsWith('/subjectaccessreviews')) {
      return [201, { status: { allowed: true } }]
    }
    const object = listInstalledObjects(this.cluster).find(
      ({ kind, metadata }) =>
        pathname.includes(`/${kind.toLowerCase()}`) &&
        pathname.endsWith(`s/${encodeURIComponent(metadata.name)}`) &&
        (!/Role$/.test(kind) || !pathname.includes('bindings/')),
    )
    if (object) return [200, object]

    return [404, { code: 404, reason: 'NotFound', message: pathname }]
  }

  #objects(path: string): unknown[] | undefined {
    const { nodes, pods, leases } = this.observed
    if (path === '/api/v1/nodes') {
      return nodes.map((node) => ({
        metadata: {
          name: node.name,
          labels: node.zone ? { 'topology.kubernetes.io/zone': node.zone } : {},
        },
        spec: { podCIDR: node.podCidr },
        status: {
          conditions: [
            { type: 'Ready', status: node.ready ? 'True' : 'False', reason: node.reason },
          ],
          nodeInfo: { kubeletVersion: node.kubeletVersion },
        },
      }))
    }

    const [, namespace] = /^\/api\/v1\/namespaces\/([^/]+)\/pods$/.exec(path) ?? []
    if (namespace) {
      return pods
        .filter((pod) => pod.namespace === namespace)
        .map((pod) => ({
          metadata: { name: pod.name, uid: pod.name, namespace: pod.namespace, labels: pod.labels },
          spec: { nodeName: pod.node, containers: pod.images.map((image) => ({ image })) },
          status: {
            phase: pod.phase,
            podIP: pod.ip,
            conditions: [
              { type: 'Ready', status: pod.ready ? 'True' : 'False', reason: pod.reason },
            ],
          },
        }))
    }

    if (path.endsWith('/leases')) {
      return leases.map((lease) => ({
        metadata: { name: lease.name },
        spec: {
          holderIdentity: lease.holder,
          leaseDurationSeconds: lease.durationMs / 1000,
          renewTime: new Date(Date.now() - lease.renewAgeMs).toISOString(),
        },
      }))
    }

    if (path.endsWith('/apiservices') || path.endsWith('/v1/networkpolicies')) return []
    if (path.endsWith('/endpointslices')) {
      return [{ endpoints: [{ addresses: this.live.apiAddresses ?? [] }] }]
    }
    if (path.endsWith('/poddisruptionbudgets')) {
      return (this.live.budgets ?? []).map((budget) => ({
        metadata: { name: budget.name },
        spec: { selector: { matchLabels: budget.matchLabels } },
      }))
    }

    const [used] = this.live.poolAddresses ?? []
    const shop = { name: 'shop', namespace: 'default' }
    if (path === '/api/v1/services' && used) {
      return [{ metadata: shop, status: { loadBalancer: { ingress: [{ ip: used.address }] } } }]
    }
    if (path.endsWith('/servicel2statuses')) {
      const status = { node: used?.announcer, serviceName: 'shop', serviceNamespace: 'default' }
      return [{ metadata: {}, status }]
    }

    return undefined
  }

  #connect(node: string, host: string): string | Error {
    const targetKind =
      host === 'kubernetes.default' ? 'name' : host === 'probe.quorate-system' ? 'service' : 'pod'
    const probeResult = this.live.probes?.find(
      (probe) => probe.node === node && probe.targetKind === targetKind,
    )
    if (!probeResult?.ok) return new Error(probeResult?.detail ?? 'timed out')
    if (targetKind === 'name') return 'Client sent an HTTP request to an HTTPS server.'

    const pod = this.observed.pods.find((candidate) =>
      targetKind === 'pod'
        ? candidate.ip === host
        : candidate.node === node && candidate.name.startsWith('probe-'),
    )
    return pod?.name ?? ''
  }

  #etcd(host: string, path: string, body: string): [number, unknown] {
    const machine = etcdMachines(this.cluster).find((candidate) => candidate.address === host)?.name
    const facts = this.observed.etcd.find((member) => member.machine === machine)
    if (!facts) return [503, { code: 14, message: 'etcdserver: not here' }]

    const header = {
      cluster_id: '193',
      member_id: toDecimalId(facts.memberId ?? '0'),
      revision: String(facts.revision),
    }

    if (path.endsWith('/status')) {
      const { leaderId, raftTerm, raftIndex, dbSizeBytes, dbSizeInUseBytes, dbQuotaBytes } = facts
      return [
        200,
        {
          header,
          version: facts.version,
          ...(leaderId ? { leader: toDecimalId(leaderId) } : {}),
          raftTerm: String(raftTerm),
          raftIndex: String(raftIndex),
          dbSize: String(dbSizeBytes),
          dbSizeInUse: String(dbSizeInUseBytes),
          dbSizeQuota: String(dbQuotaBytes),
          isLearner: facts.isLearner,
          errors: (facts.alarms ?? []).map(
            (alarm) => `memberID:${toDecimalId(alarm.memberId)} alarm:${alarm.alarm} `,
          ),
        },
      ]
    }

    if (path.endsWith('/member/list')) {
      return [
        200,
        {
          header,
          members: facts.members?.map((member) => ({
            ID: toDecimalId(member.id),
            name: member.name,
            peerURLs: member.peerUrls,
            clientURLs: member.clientUrls,
            isLearner: member.isLearner,
          })),
        },
      ]
    }

    if (path.endsWith('/hashkv')) {
      const { revision } = JSON.parse(body) as { revision: number }
      return [
        200,
        {
          header,
          hash: Number.parseInt(facts.hash ?? '0', 16),
          compact_revision: String(facts.compactRevision),
          hash_revision: String(revision),
        },
      ]
    }

    return [404, { code: 12, message: path }]
  }

  /** Rejects new connections to all control planes and to the API endpoint. */
  takeDownControlPlane(): void {
    for (const machine of controlPlanes(this.cluster)) this.down.add(machine.address)
    this.down.add(this.cluster.endpoint.address)
  }
}

const base64 = (text: string): string => Buffer.from(text).toString('base64')

const startupOutput = `${['etcd', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler']
  .map((name) => {
    const manifest = JSON.stringify({
      spec: { containers: [{ image: name, command: [name, `--name=${name}`] }] },
    })
    return `manifest ${base64(manifest)} /etc/kubernetes/manifests/${name}.yaml\nprocess ${base64(`${name}\0--name=${name}\0`)}\n`
  })
  .join('')}end\n`

const renderMachineOutput = (skewMs: number, diskFreeBytes: number): string => {
  const clock = `clock ${(BigInt(Date.now() + skewMs) * 1_000_000n).toString()}`
  return [
    clock,
    'hostname x',
    'kernel 6.1',
    'os Debian',
    'cpus 2',
    'memory 1000',
    `disk ${diskFreeBytes}`,
    'ip []',
    clock,
    '',
  ].join('\n')
}

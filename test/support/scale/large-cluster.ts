import { execFileSync } from 'node:child_process'
import { setMaxListeners } from 'node:events'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parse, stringify } from 'yaml'
import { mapWithConcurrency } from '../../../src/base/concurrency.js'
import { KubernetesClient } from '../../../src/client/kubernetes.js'
import { type Lab, openLab } from '../../../src/lab/lab.js'
import { buildNsenterPrefix } from '../../../src/lab/network.js'
import { Slots } from '../../../src/machine/slots.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { packageFile, packageProgram } from '../../../src/package.js'
import { identityPath } from '../../../src/render/identity.js'
import { labImage, labState, machinesOnly } from '../lab/lab-state.js'
import { type CommandExit, type RunOptions, spawnCommand } from '../lab/quorate.js'
import { Host } from './host.js'
import { Informer } from './informer.js'
import { Kubelet } from './kubelet.js'
import { LabSockets } from './lab-sockets.js'
import { openNodePorts } from './node-ports.js'
import { startSshServer } from './ssh-server.js'
import { Witness } from './witness.js'
import {
  type Application,
  buildNamespaces,
  buildWorkloads,
  getAllocatableMilliCpu,
  image,
  listApplications,
} from './workloads.js'

export interface LargeClusterOptions {
  name: string
  workers: number
  podsPerWorker: number
  kubernetesVersion: string
}

/** What the process of quorate has used, without its children. */
export interface Usage {
  cpuMs: number
  peakBytes: number
  apiBytes: number
}

const controlPlane = {
  name: 'cp-1',
  address: '10.99.0.11',
  zone: 'a',
  roles: ['control-plane', 'etcd', 'balancer'],
}

const firstWorkerOctet = 21
const zones = ['a', 'b', 'c']
const hourMs = 3_600_000

/** With their default of 20 to 50 requests a second, the controllers would set the pace. */
const fastClient = { 'kube-api-qps': '500', 'kube-api-burst': '500' }

/**
 * Existing hosts to quorate: a real control plane on a lab machine, and simulated workers. quorate
 * runs unchanged in a process of its own, but with bin/ssh on its PATH.
 */
export class LargeCluster {
  readonly hosts: Host[]
  readonly applications: Application[]
  /** Failures of the simulation, such as a script that it does not know. */
  readonly errors = new Set<string>()
  readonly file: string

  client: KubernetesClient
  pods: Informer
  nodes: Informer
  witness: Witness

  private readonly state: ReturnType<typeof labState>
  private readonly lab: Lab
  private readonly stopped = new AbortController()

  /** Call `stop` even if `start` throws. */
  constructor(private readonly options: LargeClusterOptions) {
    const { name, workers, podsPerWorker } = options

    this.applications = listApplications(workers, podsPerWorker)
    this.hosts = Array.from(
      { length: workers },
      (_, i) => new Host(`w-${i + 1}`, `10.99.0.${firstWorkerOctet + i}`, zones[i % zones.length]),
    )

    this.state = labState(name)
    this.file = this.getPath('cluster.yaml')
    this.lab = openLab(
      { ...machinesOnly(name, 0, '10.99.0.0/24'), machines: [controlPlane] },
      this.state.root,
    )
    setMaxListeners(0, this.stopped.signal)
  }

  /** Returns when all applications are ready. */
  async start(): Promise<void> {
    await this.bootControlPlane()
    await this.apply([])

    // quorate runs no preflight checks on a host that already belongs to the cluster.
    const identity = await this.lab.fleet.machine(controlPlane.name).read(identityPath)
    for (const host of this.hosts) {
      host.write(identityPath, identity)
      host.images.add(image)
    }

    await this.simulateWorkers()
    await this.apply(this.hosts)

    const create = (object) => this.client.create(object, { deadlineMs: 60_000 })
    await mapWithConcurrency(buildNamespaces(this.applications), 4, create)
    await mapWithConcurrency(buildWorkloads(this.applications), 4, create)
    await this.waitForApplications()
    this.witness.reset()
  }

  async stop(): Promise<void> {
    this.stopped.abort()
    await this.lab.fleet.close()
    await this.state.clean()
  }

  /** Runs quorate, and kills it if the signal aborts. */
  async run(
    args: readonly string[],
    { signal, ...options }: Pick<RunOptions, 'onEvent'> & { signal?: AbortSignal } = {},
  ): Promise<CommandExit & { usage?: Usage }> {
    const program = packageProgram('cli/main')
    const recorder = packageFile('test/support/scale/record-usage.mjs')
    const env = {
      PATH: `${packageFile('test/support/scale/bin')}:${process.env.PATH}`,
      REAL_SSH: execFileSync('sh', ['-c', 'command -v ssh'], { encoding: 'utf8' }).trim(),
      REAL_HOST: controlPlane.address,
      SIMULATION_SOCKET: this.getPath('workers.sock'),
      USAGE_FILE: this.getPath('usage.json'),
    }

    rmSync(env.USAGE_FILE, { force: true })
    const { pid, ended } = spawnCommand(
      [process.execPath, '--import', recorder, program, ...args],
      {
        state: this.getPath('operator'),
        cwd: this.state.root,
        prefix: buildNsenterPrefix(this.lab.paths),
        env,
        limitMs: hourMs,
        ...options,
      },
    )

    const kill = () => process.kill(pid, 'SIGKILL')
    signal?.addEventListener('abort', kill)
    const result = await ended
    signal?.removeEventListener('abort', kill)
    this.log(args, result)

    if (!existsSync(env.USAGE_FILE)) return result
    return { ...result, usage: JSON.parse(readFileSync(env.USAGE_FILE, 'utf8')) }
  }

  /** Like `run`, but throws if quorate or the simulation has failed. */
  async ok(...args: Parameters<LargeCluster['run']>): ReturnType<LargeCluster['run']> {
    const result = await this.run(...args)
    if (result.exit === 0 && this.errors.size === 0) return result

    const output = [result.out.slice(-4000), result.err.slice(-6000), ...this.errors].join('\n')
    throw new Error(`quorate ${args[0].join(' ')} ended with ${result.exit}\n${output}`)
  }

  /** Throws if no further application becomes ready for two minutes. */
  async waitForApplications(): Promise<void> {
    let [fewest, progressMs] = [Number.POSITIVE_INFINITY, 0]

    for (let names = this.witness.listIncomplete(); names.length > 0; ) {
      if (names.length < fewest) [fewest, progressMs] = [names.length, performance.now()]
      if (performance.now() - progressMs > 120_000) {
        throw new Error([`not ready: ${names.join(', ')}`, ...this.errors].join('\n'))
      }

      await sleep(500)
      names = this.witness.listIncomplete()
    }
  }

  /** Keeps the output of every command in the directory that QUORATE_SCALE_LOGS names. */
  private log(args: readonly string[], { exit, ms, out, err }: CommandExit): void {
    const directory = process.env.QUORATE_SCALE_LOGS
    if (!directory) return

    const usageFile = this.getPath('usage.json')
    const usage = existsSync(usageFile) ? readFileSync(usageFile, 'utf8') : ''
    const summary = `${args.join(' ')}: exit ${exit} after ${Math.round(ms)} ms ${usage}`
    const name = `${new Date().toISOString().slice(11, 19)}-${args[0]}.log`

    mkdirSync(directory, { recursive: true })
    writeFileSync(join(directory, name), [summary, ...this.errors, err, out].join('\n'))
  }

  private getPath(name: string): string {
    return join(this.state.root, name)
  }

  private readonly onError = (error: unknown): void => {
    if (!this.stopped.signal.aborted) this.errors.add(String(error))
  }

  private async bootControlPlane(): Promise<void> {
    const { lab, stopped } = this
    const empty = this.getPath('empty')
    mkdirSync(empty)
    const bare = { ...(await labImage()), layer: empty, containerd: empty, digest: 'nothing' }

    await lab.prepare(undefined, { pulls: false })
    await lab.boot(controlPlane.name, bare)

    // A container that reboots just exits.
    const restart = async (): Promise<void> => {
      for (;;) {
        await sleep(1000, undefined, { signal: stopped.signal })
        if (!(await lab.isRunning(controlPlane.name))) await lab.boot(controlPlane.name, bare)
      }
    }
    restart().catch(this.onError)
  }

  private async apply(hosts: readonly Host[]): Promise<void> {
    const { name, kubernetesVersion } = this.options
    const { identity, knownHosts } = this.lab.paths
    const workers = hosts.map(({ name, address, zone }) => ({
      name,
      address,
      zone,
      roles: ['worker'],
    }))

    const spec = {
      kubernetesVersion,
      endpoint: { address: '10.99.0.10' },
      // The control plane shares its CPUs with everything else, so it gets the most patient timing.
      timing: 'wide-area',
      ssh: { user: 'root', identityFile: identity, knownHostsFile: knownHosts },
      addons: { networkPolicies: false },
      controlPlane: { extraArgs: { controllerManager: fastClient, scheduler: { ...fastClient } } },
      machines: [controlPlane, ...workers],
    }

    const document = {
      apiVersion: 'quorate.dev/v1alpha1',
      kind: 'Cluster',
      metadata: { name },
      spec,
    }
    writeFileSync(this.file, stringify(document))
    await this.ok(['apply', this.file])
  }

  private openClient(sockets: LabSockets): KubernetesClient {
    const { kubeconfig } = getStateDir(this.options.name, 'hosts', this.getPath('operator'))
    const { clusters, users } = parse(readFileSync(kubeconfig, 'utf8'))
    const decode = (base64: string): string => Buffer.from(base64, 'base64').toString()

    return new KubernetesClient({
      host: controlPlane.address,
      port: 6443,
      dial: (host, port) => sockets.connect(host, port),
      tls: {
        ca: decode(clusters[0].cluster['certificate-authority-data']),
        cert: decode(users[0].user['client-certificate-data']),
        key: decode(users[0].user['client-key-data']),
      },
    })
  }

  private async simulateWorkers(): Promise<void> {
    const { hosts, onError, options } = this
    const { signal } = this.stopped
    const { namespace, bridge } = this.lab.paths

    const input = hosts.map(({ address }) => `address add ${address}/32 dev ${bridge}\n`).join('')
    execFileSync('ip', ['-n', namespace, '-batch', '-'], { input })

    const sockets = new LabSockets(buildNsenterPrefix(this.lab.paths))
    const client = this.openClient(sockets)
    const sshServer = startSshServer(this.getPath('workers.sock'), hosts, onError)
    signal.addEventListener('abort', () => {
      for (const resource of [client, sockets, sshServer]) resource.close()
    })

    this.client = client
    this.pods = new Informer(client, '/api/v1/pods')
    this.nodes = new Informer(client, '/api/v1/nodes')
    this.witness = new Witness(this.applications, hosts, this.pods, this.nodes)

    const probe = await client.get('/api/v1/namespaces/quorate-system/services/probe')
    const surroundings = {
      client,
      signal,
      onError,
      slots: new Slots(16),
      allocatableMilliCpu: getAllocatableMilliCpu(options.workers, options.podsPerWorker),
      onPodStart: await openNodePorts(sockets, hosts, this.pods, probe.spec.clusterIP, signal),
    }
    const kubelets = new Map(hosts.map((host) => [host.name, new Kubelet(host, surroundings)]))

    this.nodes.on('change', (node) => kubelets.get(node?.metadata.name)?.onNodeChange(node))
    this.pods.on('change', (pod, previous) =>
      kubelets.get((pod ?? previous).spec.nodeName)?.onPodChange(pod, previous),
    )

    for (const informer of [this.pods, this.nodes]) informer.run(signal).catch(onError)
    for (const kubelet of kubelets.values()) kubelet.renewLease().catch(onError)
  }
}

import { type ChildProcess, spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { existsSync } from 'node:fs'
import {
  appendFile,
  chmod,
  mkdir,
  mkdtemp,
  open,
  readFile,
  rm,
  symlink,
  writeFile,
} from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { createEmptySnapshot } from '../../../src/bundle/empty-etcd.js'
import { EtcdClient } from '../../../src/client/etcd.js'
import { getTiming } from '../../../src/config/timing.js'
import type { FaultSpec } from '../../../src/drill/faults/fault.js'
import { renderFaultFiles } from '../../../src/drill/faults/inject/fault-files.js'
import type { CommandResult, Machine } from '../../../src/machine/machine.js'
import { runProcess } from '../../../src/machine/process.js'
import type { Cluster, MachineSpec } from '../../../src/model/cluster.js'
import { renderEtcdConfig } from '../../../src/render/etcd.js'
import type { StepContext } from '../../../src/steps/context.js'
import { etcdWalPath, initialiseEtcd } from '../../../src/steps/etcd.js'
import { TestCa } from '../../client/support/certificates.js'
import { loopbackDial } from '../../client/support/dial.js'
import { demo } from '../../support/demo.js'

/** Each run has its own network, because members always use the same ports. */
const network = `127.${1 + randomInt(254)}.${randomInt(255)}`
const address = (number: number): string => `${network}.${number}`

export const loopbackHost = (number: number): MachineSpec => ({
  name: `m${number}`,
  address: address(number),
  roles: ['etcd'],
})

/**
 * Replaces systemd-run: starts a unit in the background and restarts it. `systemctl stop` kills it.
 */
const systemdRun = `#!/bin/sh
for one in "$@"; do
  case $one in --unit=*) unit=\${one#--unit=}; shift ;; --*) shift ;; *) break ;; esac
done
setsid sh -c 'until "$@"; do sleep 0.2; done' sh "$@" > "$UNITS/$unit.log" 2>&1 < /dev/null &
echo $! > "$UNITS/$unit"
`

const systemctl = `#!/bin/sh
for unit in "$@"; do :; done
[ "$1" != start ] || exec systemd-run --unit="$unit" etcd --config-file="$ETCD_CONFIG"
[ "$1" = stop ] && [ -e "$UNITS/$unit" ] || exit 0
kill -s KILL -- "-$(cat "$UNITS/$unit")" || exit 1
rm "$UNITS/$unit"
sleep 0.2
`

/**
 * Hosts on loopback, each with its own address and directories. The etcd steps run their real
 * scripts and binaries on them. Paths are below one directory, and units are background processes.
 * `stop` removes everything.
 */
export class HostCluster {
  cluster: Cluster
  served = false
  dataLost = new Set<string>()
  readonly clients = new Map<string, EtcdClient>()
  readonly #members = new Map<string, ChildProcess>()
  readonly #files = new Map<string, Record<string, string>>()

  private constructor(
    readonly directory: string,
    readonly binDir: string,
    readonly authority: TestCa,
  ) {
    this.cluster = { ...demo, machines: [] }
  }

  static async make(binary: string, ...numbers: number[]): Promise<HostCluster> {
    const directory = await mkdtemp(join(tmpdir(), 'quorate-hosts-'))
    const hosts = new HostCluster(directory, dirname(binary), await TestCa.make())
    await Promise.all(['bin', 'pki', 'units'].map((name) => mkdir(join(directory, name))))
    for (const name of ['etcd', 'etcdctl', 'etcdutl']) {
      await symlink(join(hosts.binDir, name), join(directory, 'bin', name))
    }
    for (const [name, text] of Object.entries({ 'systemd-run': systemdRun, systemctl })) {
      await writeFile(join(directory, 'bin', name), text)
      await chmod(join(directory, 'bin', name), 0o755)
    }

    const { cert, key } = await hosts.authority.leaf('etcd', {
      ip: ['127.0.0.1', ...[1, 2, 3, 4, 5].map(address)],
    })

    const files = {
      'ca.crt': hosts.authority.ca,
      'server.crt': cert,
      'server.key': key,
      'peer.crt': cert,
      'peer.key': key,
      'healthcheck-client.crt': cert,
      'healthcheck-client.key': key,
    }

    for (const [name, text] of Object.entries(files)) {
      await writeFile(join(directory, 'pki', name), text)
    }
    await createEmptySnapshot(join(directory, 'empty.db'), hosts.binDir)
    await hosts.name(...numbers)

    return hosts
  }

  /** Sets the machines of the cluster file. */
  async name(...numbers: number[]): Promise<void> {
    this.cluster = { ...this.cluster, machines: numbers.map(loopbackHost) }
    const tls = await this.authority.identity('tester')
    for (const { name, address: host } of this.cluster.machines) {
      if (!this.clients.has(name)) {
        this.clients.set(name, new EtcdClient({ host, port: 2379, tls, dial: loopbackDial() }))
      }
    }
  }

  client(name: string): EtcdClient {
    const client = this.clients.get(name)
    if (!client) throw new Error(`no client of ${name}`)
    return client
  }

  /** Converts a path on the host to the path on this computer. */
  path(name: string, path: string): string {
    return path.replace('/var/lib/etcd', join(this.directory, name, 'etcd'))
  }

  #localise(host: MachineSpec, text: string): string {
    return text
      .replaceAll('/var/lib/etcd', join(this.directory, host.name, 'etcd'))
      .replaceAll('/etc/kubernetes/pki/etcd', join(this.directory, 'pki'))
      .replaceAll('/usr/local/share/quorate/empty-etcd.db', join(this.directory, 'empty.db'))
      .replaceAll('http://127.0.0.1:2381', `http://${host.address}:2381`)
      .replaceAll(',https://127.0.0.1:2379', '')
      .replaceAll('=https://127.0.0.1:2379', `=https://${host.address}:2379`)
  }

  get #environment(): string[] {
    return [
      `PATH=${join(this.directory, 'bin')}:${process.env.PATH}`,
      `UNITS=${join(this.directory, 'units')}`,
    ]
  }

  #machine(host: MachineSpec): Machine {
    const env = this.#environment
    return {
      name: host.name,
      address: host.address,
      sh: async (text, options) => {
        const result = await runProcess(['env', ...env, 'sh', '-s'], {
          ...options,
          stdin: this.#localise(host, text),
        })

        return {
          ...result,
          stdout: result.stdout.replaceAll(this.path(host.name, '/var/lib/etcd'), '/var/lib/etcd'),
        }
      },
      read: async (path) => this.#files.get(host.name)?.[path],
      write: async (files) => {
        const hostFiles = this.#files.get(host.name) ?? {}
        for (const { path, content } of files) hostFiles[path] = String(content)
        this.#files.set(host.name, hostFiles)
        return files.map((file) => file.path)
      },
    } as Machine
  }

  get ctx(): StepContext {
    const machinesByName = new Map(this.cluster.machines.map((machine) => [machine.name, machine]))
    return {
      cluster: this.cluster,
      timing: getTiming(this.cluster),
      dataLost: this.dataLost,
      // Every host that was ever in the cluster file has a client.
      knownAddresses: new Set(
        [...this.clients.values()].map(({ endpoint }) => endpoint.replace(/:2379$/, '')),
      ),
      etcd: [...machinesByName.keys()].map((machine) => ({
        machine,
        client: this.client(machine),
      })),
      fleet: {
        machine: (name: string) => this.#machine(machinesByName.get(name) ?? loopbackHost(0)),
      },
      facts: async (name: string) => {
        const { sha256 } = await import('../../../src/base/sha256.js')
        const files = Object.fromEntries(
          Object.entries(this.#files.get(name) ?? {}).map(([path, text]) => [path, sha256(text)]),
        )

        return {
          files: {
            ...files,
            ...(existsSync(this.path(name, etcdWalPath)) ? { [etcdWalPath]: 'present' } : {}),
          },
        }
      },
      updateCachedFacts: () => undefined,
      invalidateCache: () => undefined,
      inService: async () => this.served,
    } as unknown as StepContext
  }

  /** Starts the member of a host with the configuration of its unit. */
  async start(name: string): Promise<void> {
    const host = this.cluster.machines.find((machine) => machine.name === name)
    if (!host) throw new Error(`no host ${name}`)

    const config = join(this.directory, name, 'etcd.yaml')
    await mkdir(dirname(config), { recursive: true })
    await writeFile(
      config,
      this.#localise(host, renderEtcdConfig(this.cluster, host, getTiming(this.cluster))),
    )

    const log = await open(join(this.directory, name, 'log'), 'a')
    this.#members.set(
      name,
      spawn(join(this.binDir, 'etcd'), ['--config-file', config], {
        stdio: ['ignore', log.fd, log.fd],
      }),
    )

    await log.close()
  }

  /**
   * Runs one action of a fault on a host, like its own timer: without an operator. `functions`
   * replace those of the scripts.
   */
  async runFault(
    spec: FaultSpec,
    name: string,
    action: string,
    functions = '',
  ): Promise<CommandResult> {
    const machine = this.cluster.machines.find((candidate) => candidate.name === name)
    if (!machine) throw new Error(`no host ${name}`)

    const directory = join(this.directory, name, 'fault')
    await mkdir(directory, { recursive: true })

    const { files } = renderFaultFiles(spec.title, spec.mechanism, {
      cluster: this.cluster,
      machine,
      victims: [machine],
      id: 'x',
    })

    for (const { path, content } of files) {
      await writeFile(join(directory, basename(path)), this.#localise(machine, String(content)))
    }

    // All hosts share the processes and ports of this computer.
    const stubs = `pids() { [ "$1" != etcd ] || pgrep -f '^[^ ]*etcd --config-file[= ]${join(this.directory, name)}/'; }
ss() { command ss "$@" | grep -F '${machine.address}:'; }
${functions}
`
    await appendFile(join(directory, 'functions.sh'), stubs)

    const env = [...this.#environment, `ETCD_CONFIG=${join(this.directory, name, 'etcd.yaml')}`]
    return runProcess(['env', '-C', directory, ...env, 'sh', 'fault.sh', action], {
      timeoutMs: 100_000,
      allowFailure: true,
    })
  }

  async end(name: string, signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
    const child = this.#members.get(name)
    this.#members.delete(name)
    if (!child || child.exitCode !== null || child.signalCode !== null) return

    const exited = new Promise((resolve) => child.once('exit', resolve))
    child.kill(signal)
    await exited
  }

  /** Initialises and starts all hosts, like the steps of a new cluster. */
  async begin(): Promise<void> {
    const names = this.cluster.machines.map((machine) => machine.name)
    await Promise.all(names.map((name) => initialiseEtcd.run(this.ctx, name)))
    await Promise.all(names.map((name) => this.start(name)))
    await Promise.all(names.map((name) => this.ready(name)))
    this.served = true
  }

  async ready(name: string): Promise<void> {
    for (let attempt = 0; attempt < 900; attempt++) {
      const status = await this.client(name)
        .status({ deadlineMs: 1000 })
        .catch(() => undefined)
      if (status && status.leaderId !== '0') return

      await sleep(100)
    }

    const log = await readFile(join(this.directory, name, 'log'), 'utf8')
    throw new Error(`${name} does not serve:\n${log.slice(-1500)}`)
  }

  /** Raises an alarm for a member, as etcd itself does. */
  async raiseAlarm(name: string, alarm: 'CORRUPT'): Promise<void> {
    const { memberId } = await this.client(name).status()
    const pki = (file: string): string => join(this.directory, 'pki', file)
    const credentials = [
      '--cacert',
      pki('ca.crt'),
      '--cert',
      pki('server.crt'),
      '--key',
      pki('server.key'),
    ]

    const body = JSON.stringify({
      action: 'ACTIVATE',
      memberID: BigInt(`0x${memberId}`).toString(),
      alarm,
    })

    await runProcess([
      'curl',
      '-sSf',
      ...credentials,
      '-d',
      body,
      `https://${this.client(name).endpoint}/v3/maintenance/alarm`,
    ])
  }

  async wipe(name: string): Promise<void> {
    await rm(join(this.directory, name, 'etcd'), { recursive: true, force: true })
  }

  async leader(): Promise<string> {
    for (let attempt = 0; attempt < 100; attempt++) {
      for (const [name, client] of this.clients) {
        const status = await client.status({ deadlineMs: 1000 }).catch(() => undefined)
        if (status && status.leaderId === status.memberId) return name
      }

      await sleep(100)
    }

    throw new Error('no leader')
  }

  async stop(): Promise<void> {
    for (const client of this.clients.values()) client.close()
    await Promise.all([...this.#members.keys()].map((name) => this.end(name)))
    for (const unit of ['quorate-etcd-join', 'etcd.service']) {
      await runProcess(['env', ...this.#environment, 'systemctl', 'stop', unit], {
        allowFailure: true,
      })
    }

    await rm(this.directory, { recursive: true, force: true })
  }
}

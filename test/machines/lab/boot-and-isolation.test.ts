import { spawn } from 'node:child_process'
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type Server } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { LabImage } from '../../../src/lab/image.js'
import { type Lab, listLabs, openLab } from '../../../src/lab/lab.js'
import { readNamespaceId } from '../../../src/lab/namespace-processes.js'
import { containerName, labPaths } from '../../../src/lab/paths.js'
import { removeLab } from '../../../src/lab/remove.js'
import { runProcess } from '../../../src/machine/process.js'
import type { Cluster } from '../../../src/model/cluster.js'
import type { ProblemError } from '../../../src/model/problem.js'
import { catchProblemError } from '../../machine/support/contract.js'
import { labImage, labState, machinesOnly } from '../../support/lab/lab-state.js'
import {
  findLabLeftovers,
  findProcessesByCommandLine,
  hostAddresses,
  hostNetwork,
} from '../../support/lab/traces.js'

const three = machinesOnly('t-three', 3)
const twin = machinesOnly('t-twin', 1)
const killed = machinesOnly('t-killed', 2, '10.97.6.0/24')
const foreign = machinesOnly('t-foreign', 1, '10.97.7.0/24')
const removed = machinesOnly('t-removed', 2, '10.97.9.0/24')
const broken = machinesOnly('t-broken', 1, '10.97.8.0/24')
const allClusters = [three, twin, killed, foreign, removed, broken]

let state: ReturnType<typeof labState>
let image: LabImage

const up = async (cluster: Cluster): Promise<Lab> => {
  const lab = openLab(cluster, state.root)
  await lab.prepare()
  await Promise.all(cluster.machines.map((machine) => lab.boot(machine.name, image)))
  return lab
}

const countLaunchers = (cluster: Cluster, machine: string): number =>
  findProcessesByCommandLine(`--machine=${containerName(cluster.name, machine)}`).length

beforeAll(async () => {
  state = labState(...allClusters.map((cluster) => cluster.name))
  image = await labImage()
})

afterAll(() => state?.clean())

describe('three machines', () => {
  let lab: Lab
  let before: string
  beforeAll(async () => {
    before = hostNetwork()
    lab = await up(three)
  })

  it('are reachable by name over SSH, each with its own host key', async () => {
    const results = await Promise.all(
      three.machines.map((machine) =>
        lab.fleet.machine(machine.name).sh('hostname; cat /etc/ssh/ssh_host_ed25519_key.pub'),
      ),
    )

    expect(results.map((result) => result.stdout.split('\n')[0])).toEqual(['m-1', 'm-2', 'm-3'])
    expect(new Set(results.map((result) => result.stdout.split('\n')[1])).size).toBe(3)
  })

  it("run systemd and resolve each other's names", async () => {
    const { stdout } = await lab.fleet
      .machine('m-1')
      .sh(
        'cat /proc/1/comm; for m in m-1 m-2 m-3; do getent hosts $m; done; ssh-keyscan -T 2 m-3 2>/dev/null | wc -l',
      )

    expect(stdout.replace(/ +/g, ' ')).toMatch(
      /^systemd\n10\.97\.5\.11 m-1\n10\.97\.5\.12 m-2\n10\.97\.5\.13 m-3\n[1-9]/,
    )
  })

  it('cannot reach this computer or the outside, and their name server rejects them at once', async () => {
    const onLoopback: Server = createServer((socket) => socket.end('leaked')).listen(0, '127.0.0.1')
    const port = await new Promise((resolve) =>
      onLoopback.once('listening', () => resolve((onLoopback.address() as { port: number }).port)),
    )

    // 198.51.100.1 belongs to no one (RFC 5737). Each connection must be rejected: a timeout would
    // make clients hang.
    const targets = [
      '198.51.100.1/80',
      `127.0.0.1/${port}`,
      '10.97.5.254/22',
      ...hostAddresses().map((address) => `${address}/22`),
    ]

    const connectScript = targets
      .map(
        (target) => `timeout 5 bash -c ': < /dev/tcp/${target}' 2>/dev/null; echo "$? ${target}"`,
      )
      .join('\n')
    const machine = lab.fleet.machine('m-2')
    const { stdout } = await machine.sh(connectScript)

    onLoopback.close()
    expect(stdout).toBe(targets.map((target) => `1 ${target}\n`).join(''))
    expect((await machine.sh('ping -c 1 -W 1 198.51.100.1', { allowFailure: true })).exit).not.toBe(
      0,
    )

    // With these options, an unresponsive name server would exceed the command's timeout.
    const lookUp = 'RES_OPTIONS="timeout:30 attempts:5" getent hosts quorate.invalid'
    expect((await machine.sh(lookUp, { allowFailure: true, timeoutMs: 25_000 })).exit).not.toBe(0)

    const routes = await runProcess(['ip', '-n', lab.paths.namespace, 'route'])
    expect(routes.stdout.trim()).toMatch(/^10\.97\.5\.0\/24 dev br0 .*$/)

    const links = await runProcess(['ip', '-n', lab.paths.namespace, '-br', 'link'])
    expect(
      links.stdout
        .split('\n')
        .filter((line) => line && !/^(lo|br0|vb-q[0-9a-f]+@if\d+) /.test(line)),
    ).toEqual([])
  })

  it('do not change the network of this computer', () => {
    expect(hostNetwork()).toBe(before)
  })

  it('do not change the kernel settings of this computer', async () => {
    const path = '/proc/sys/kernel/panic'
    const seconds = readFileSync(path, 'utf8')
    const machine = lab.fleet.machine('m-1')
    const { stdout } = await machine.sh(`echo 77 >${path}; cat ${path}`)
    const after = readFileSync(path, 'utf8')
    if (after !== seconds) writeFileSync(path, seconds)

    expect([stdout, after]).toEqual(['77\n', seconds])
    expect((await machine.sh('/lib/systemd/systemd-sysctl --cat-config')).stdout).not.toMatch(
      /^-?(kernel|fs|vm)\./m,
    )
  })

  it('are reachable through the relay, whose port forwards to the endpoint', async () => {
    const port = (await lab.relayPort()) ?? 0
    expect(port).toBeGreaterThan(0)
    expect(await readFromPort(port)).toBe('')

    const machine = lab.fleet.machine('m-3')
    const { address } = three.endpoint
    await machine.write([{ path: '/root/answer.pl', content: serverScript }])
    await machine.sh(
      `ip addr add ${address}/32 dev host0; systemd-run --quiet --unit=t-answer perl /root/answer.pl ${three.endpoint.port}`,
    )

    const endMs = performance.now() + 60_000
    let output = ''
    while (output === '' && performance.now() < endMs) output = await readFromPort(port)
    // The server closes the connection right after writing. No data may be lost.
    expect(output.length).toBe(3_000_003)

    const socket = await lab.fleet.dial(address, three.endpoint.port, { timeoutMs: 30_000 })
    socket.destroy()
    await machine.sh('systemctl stop t-answer')

    const refused = await catchProblemError(
      lab.fleet.dial(address, three.endpoint.port, { timeoutMs: 30_000 }),
    )
    expect(refused.problem).toMatchObject({ code: 'Q3010', data: { reason: 'connection refused' } })
    expect(
      (await catchProblemError(lab.fleet.dial('10.97.5.77', 1, { timeoutMs: 300 }))).problem.code,
    ).toBe('Q3010')
    await expect(
      lab.fleet.dial('10.97.5.77', 1, { timeoutMs: 9000, signal: AbortSignal.timeout(200) }),
    ).rejects.toThrow(/timeout/)
  })

  it('keep running, with their connections, when the lab is opened again', async () => {
    const readBootIds = (): Promise<string[]> =>
      Promise.all(
        three.machines.map(
          async (machine) =>
            (
              await lab.fleet
                .machine(machine.name)
                .sh('cat /proc/sys/kernel/random/boot_id /proc/1/stat; echo $SSH_CONNECTION')
            ).stdout,
        ),
      )

    const first = await readBootIds()
    await lab.fleet.close()

    const relay = await lab.relayPort()
    lab = await up(three)
    expect((await readBootIds()).map((text) => text.split('\n').at(-2))).toEqual(
      first.map((text) => text.split('\n').at(-2)),
    )
    expect(await lab.relayPort()).toBe(relay)
    expect(three.machines.map((machine) => countLaunchers(three, machine.name))).toEqual([1, 1, 1])
  })

  it('are not affected by another lab with the same addresses', async () => {
    const other = await up(twin)
    const names = await Promise.all(
      [other, lab].map(
        async (currentLab) =>
          (await currentLab.fleet.machine('m-1').sh('hostname; cat /etc/machine-id')).stdout,
      ),
    )

    expect(names[0]).not.toBe(names[1])
    expect(await listLabs(state.root)).toEqual(['t-three', 't-twin'])
    expect(await removeLab(twin.name, state.root)).toEqual(['m-1'])
    expect((await lab.fleet.machine('m-1').sh('hostname; cat /etc/machine-id')).stdout).toBe(
      names[1],
    )
  })

  it('keep their disk after a power loss, and the old connection is replaced', async () => {
    const machine = lab.fleet.machine('m-2')
    await machine.sh('echo kept > /root/kept; sync')
    await lab.powerOff('m-2')
    expect(await lab.isRunning('m-2')).toBe(false)

    await lab.boot('m-2', image)
    expect((await machine.sh('cat /root/kept')).stdout).toBe('kept\n')
  })

  it('are started only once, even if their recorded process id is lost', async () => {
    rmSync(lab.paths.machine('m-3').pid)
    await lab.boot('m-3', image)
    expect(countLaunchers(three, 'm-3')).toBe(1)
    expect((await lab.fleet.machine('m-3').sh('hostname')).stdout).toBe('m-3\n')
  })

  it('are removed completely, including a frozen one', async () => {
    const namespace = await readNamespaceId(`/run/netns/${lab.paths.namespace}`)
    expect(findLabLeftovers(three.name, state.root, namespace)).not.toEqual([])

    await lab.freeze('m-1')
    expect(await removeLab(three.name, state.root)).toEqual(['m-1', 'm-2', 'm-3'])

    await lab.fleet.close()
    expect(findLabLeftovers(three.name, state.root, namespace)).toEqual([])
    expect(hostNetwork()).toBe(before)
    expect(await removeLab(three.name, state.root)).toEqual([])
  })
})

describe('the removal of a lab', () => {
  it('unmounts what newer versions of systemd-nspawn mount', async () => {
    const lab = await up(twin)
    const mountPoint = `/run/systemd/nspawn/unix-export/${containerName(twin.name, 'm-1')}`
    await runProcess([
      'sh',
      '-c',
      `mkdir -p ${mountPoint}; mountpoint -q ${mountPoint} || mount -t tmpfs tmpfs ${mountPoint}`,
    ])

    expect(await removeLab(twin.name, state.root)).toEqual(['m-1'])

    await lab.fleet.close()
    expect(findLabLeftovers(twin.name, state.root)).toEqual([])
  })

  it('removes all other parts if one cannot be removed, and that one the next time', async () => {
    const lab = await up(removed)
    await lab.fleet.close()

    const immutableFile = join(lab.paths.machine('m-1').upper, 'held')
    await runProcess(['sh', '-c', `touch ${immutableFile}; chattr +i ${immutableFile}`])

    const error = await removeLab(removed.name, state.root).catch(
      (thrown: AggregateError) => thrown,
    )
    expect(
      (error as AggregateError).errors.map((cause: ProblemError) => cause.problem),
    ).toMatchObject([{ code: 'Q3511', data: { cluster: removed.name, what: 'machine m-1' } }])
    expect(existsSync(lab.paths.machine('m-2').dir)).toBe(false)
    expect(existsSync(`/run/netns/${lab.paths.namespace}`)).toBe(false)

    await runProcess(['chattr', '-i', immutableFile])
    expect(await removeLab(removed.name, state.root)).toEqual(['m-1'])
    expect(findLabLeftovers(removed.name, state.root)).toEqual([])
  })
})

describe('a lab whose process is killed', () => {
  /**
   * Boots in a separate process, which is killed after this many milliseconds or when it prints
   * this word.
   */
  const bootAndKill = (after: number | string): Promise<string> =>
    new Promise((resolve) => {
      const script = fileURLToPath(new URL('../../support/lab/boot-child.mjs', import.meta.url))
      const child = spawn(
        process.execPath,
        [script, JSON.stringify(killed), JSON.stringify(image), state.root],
        {
          stdio: ['ignore', 'pipe', 'inherit'],
        },
      )

      let output = ''
      child.stdout.on('data', (chunk: Buffer) => {
        output += chunk.toString('utf8')
        if (output.includes(typeof after === 'string' ? after : 'begins')) {
          setTimeout(() => child.kill('SIGKILL'), typeof after === 'number' ? after : 0)
        }
      })

      child.once('exit', () => resolve(output))
    })

  it.each([5, 60, 'prepared', 250])('is completed by the next call, after %s', async (after) => {
    const output = await bootAndKill(after)
    expect(output).not.toContain('booted')

    const lab = await up(killed)
    const names = await Promise.all(
      killed.machines.map((machine) =>
        lab.fleet.machine(machine.name).sh('hostname; systemctl is-active ssh'),
      ),
    )

    expect(names.map((name) => name.stdout)).toEqual(['m-1\nactive\n', 'm-2\nactive\n'])
    expect(killed.machines.map((machine) => countLaunchers(killed, machine.name))).toEqual([1, 1])

    await lab.fleet.close()
    const namespace = await readNamespaceId(`/run/netns/${lab.paths.namespace}`)
    await removeLab(killed.name, state.root)
    expect(findLabLeftovers(killed.name, state.root, namespace)).toEqual([])
  })

  it('is removed completely without completing it first', async () => {
    await bootAndKill(200)
    const namespace = await readNamespaceId(
      `/run/netns/${labPaths(state.root, killed.name).namespace}`,
    )
    await removeLab(killed.name, state.root)
    await sleep(500)

    expect(findLabLeftovers(killed.name, state.root, namespace)).toEqual([])
  })
})

describe('errors', () => {
  it('a namespace that belongs to something else is reported and not changed', async () => {
    const { namespace } = labPaths(state.root, foreign.name)
    await runProcess(['ip', 'netns', 'add', namespace])
    try {
      const lab = openLab(foreign, state.root)
      expect((await catchProblemError(lab.prepare())).problem).toMatchObject({
        code: 'Q3504',
        data: { namespace },
      })

      await removeLab(foreign.name, state.root)
      expect(await readNamespaceId(`/run/netns/${namespace}`)).toBeDefined()
    } finally {
      await runProcess(['ip', 'netns', 'delete', namespace])
    }

    expect(findLabLeftovers(foreign.name, state.root)).toEqual([])
  })

  it('a subnet that this computer uses itself is reported, and nothing is changed', async () => {
    const lab = openLab(machinesOnly('t-foreign', 1, '127.0.0.0/24'), state.root)
    expect((await catchProblemError(lab.prepare())).problem).toMatchObject({
      code: 'Q3506',
      data: { subnet: '127.0.0.0/24', interface: 'lo' },
    })
    expect(findLabLeftovers('t-foreign', state.root)).toEqual([])
  })

  it('an image that does not boot is reported with the console output', async () => {
    const lab = openLab(broken, state.root)
    await lab.prepare()

    const empty = join(state.root, 'empty')
    await runProcess(['mkdir', '-p', `${empty}/etc`, `${empty}/usr`, `${empty}/containerd`])

    const { problem } = await catchProblemError(
      lab.boot('m-1', {
        rootfs: empty,
        layer: image.layer,
        containerd: `${empty}/containerd`,
        digest: 'x',
      }),
    )

    expect(problem).toMatchObject({ code: 'Q3503', machine: 'm-1' })
    expect(String(problem.data.console)).not.toBe('')

    await removeLab(broken.name, state.root)
    expect(findLabLeftovers(broken.name, state.root)).toEqual([])
  })
})

/** A server that sends a lot of data and closes the connection. */
const serverScript = `use IO::Socket::INET;
my $s = IO::Socket::INET->new(LocalPort => $ARGV[0], Listen => 5, ReuseAddr => 1) or die;
while (my $c = $s->accept) { print $c "x" x 3000000, "end"; close $c }
`

/** All data from a port of 127.0.0.1 until the connection is closed. */
const readFromPort = async (port: number): Promise<string> => {
  const { connect } = await import('node:net')
  return await new Promise((resolve) => {
    const chunks: Buffer[] = []
    const socket = connect(port, '127.0.0.1')
    socket.on('data', (chunk: Buffer) => chunks.push(chunk))
    socket.on('error', () => undefined)
    socket.on('close', () => resolve(Buffer.concat(chunks).toString('latin1')))
  })
}

import { existsSync } from 'node:fs'
import { copyFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { openLab } from '../../../src/lab/lab.js'
import { buildNsenterPrefix } from '../../../src/lab/network.js'
import type { MachineSpec, Role } from '../../../src/model/cluster.js'
import { machinesOnly } from '../lab/lab-state.js'
import type { Habits } from './habits.js'
import { ensureMachineImages, ensureSudoPackage } from './machine-images.js'
import type { Release } from './releases.js'

export const virtualIp = '10.99.0.10'

export interface Host extends MachineSpec {
  kind: 'node' | 'spare' | 'balancer'
}

const host = (name: string, lastOctet: number, kind: Host['kind'], role: Role): Host => ({
  name,
  address: `10.99.0.${lastOctet}`,
  kind,
  roles: [role],
})

const controlPlane = (n: number, kind: Host['kind'] = 'node'): Host =>
  host(`cp-${n}`, 20 + n, kind, 'control-plane')

const balancer = (n: number): Host => host(`lb-${n}`, 10 + n, 'balancer', 'balancer')
const worker = host('w-1', 31, 'node', 'worker')

/** `single` and `pair` have no balancer and no endpoint. Spare hosts are not in the cluster. */
export const shapes = {
  three: [balancer(1), balancer(2), controlPlane(1), controlPlane(2), controlPlane(3), worker],
  single: [controlPlane(1), controlPlane(2, 'spare'), controlPlane(3, 'spare'), worker],
  colocated: [controlPlane(1), controlPlane(2), controlPlane(3), worker],
  pair: [controlPlane(1), worker],
}

export type Shape = keyof typeof shapes

/** Lab machines that stand for somebody's hosts. Nothing runs before `boot`. */
export const openHosts = (
  shape: Shape,
  release: Release,
  name: string,
  stateRoot: string,
  habits: Habits = {},
) => {
  const hosts = shapes[shape]
  const lab = openLab({ ...machinesOnly(name, 0, '10.99.0.0/24'), machines: hosts }, stateRoot)
  const [sshConfig, hostsFile] = [join(lab.paths.dir, 'ssh_config'), join(lab.paths.dir, 'hosts')]

  const sh = async (machine: string, script: string): Promise<string> =>
    (await lab.fleet.machine(machine).sh(`set -e\n${script}`, { timeoutMs: 300_000 })).stdout

  const boot = async (): Promise<void> => {
    const images = await ensureMachineImages(release, habits)
    await lab.prepare(undefined, { pulls: false })

    const aliases = hosts
      .map((host) => `Host ${host.name}\n  HostKeyAlias ${host.address}\n`)
      .join('')
    const login = `User ${habits.user ?? 'root'}\n  IdentityFile ${lab.paths.identity}\n  UserKnownHostsFile ${lab.paths.knownHosts}`
    await writeFile(sshConfig, `${aliases}Host *\n  ${login}\n  KexAlgorithms curve25519-sha256\n`)
    await writeFile(
      hostsFile,
      `127.0.0.1 localhost\n${hosts.map((host) => `${host.address} ${host.name}\n`).join('')}`,
    )

    await Promise.all(
      hosts.map(async (host) => {
        const isNew = !existsSync(lab.paths.machine(host.name).written)
        await lab.boot(host.name, images[host.kind])

        // A lab records its bundle in /var/lib/quorate, which a user's host would not have.
        if (!isNew) return

        await sh(host.name, 'rm -r /var/lib/quorate')
        await addUser(host.name)
      }),
    )
  }

  /** Replaces a host with a plain Debian one. */
  const reinstall = async (machine: string): Promise<void> => {
    await lab.remove(machine)
    await lab.boot(machine, (await ensureMachineImages(release, habits)).spare)
    await sh(machine, 'rm -r /var/lib/quorate')
    await addUser(machine)
  }

  const addUser = async (machine: string): Promise<void> => {
    const { user } = habits
    if (!user) return

    await copyFile(
      await ensureSudoPackage(),
      join(lab.paths.machine(machine).root, 'root/sudo.deb'),
    )
    await sh(
      machine,
      `dpkg -i /root/sudo.deb; useradd -m -p '*' -s /bin/bash ${user}; echo '${user} ALL=(ALL) NOPASSWD:ALL' > /etc/sudoers.d/${user}
install -D -o ${user} -m 600 /root/.ssh/authorized_keys /home/${user}/.ssh/authorized_keys`,
    )
  }

  /** A container that reboots just exits. This starts it again while `work` runs. */
  const withRestarts = async <T>(work: Promise<T>): Promise<T> => {
    const images = await ensureMachineImages(release, habits)
    const completion = work.then(Boolean, Boolean).then(() => true)
    while (!(await Promise.race([completion, sleep(500, false)]))) {
      for (const { name, kind } of hosts) {
        if (!(await lab.isRunning(name))) await lab.boot(name, images[kind])
      }
    }

    return work
  }

  const mounts =
    'mount --bind "$1" /etc/ssh/ssh_config && mount --bind "$2" /etc/hosts && shift 2 && exec "$@"'
  return {
    shape,
    release,
    hosts,
    lab,
    habits,
    boot,
    reinstall,
    withRestarts,
    sh,
    /** Runs the user's kubectl on cp-1. `args` is shell text. */
    kubectl: (args: string): Promise<string> =>
      sh('cp-1', `kubectl --kubeconfig /root/.kube/config ${args}`),
    /**
     * The prefix that runs a command as if on the user's computer: in the network of the hosts,
     * where `ssh cp-1` works.
     */
    prefix: [
      ...buildNsenterPrefix(lab.paths),
      'unshare',
      '--mount',
      'sh',
      '-c',
      mounts,
      'sh',
      sshConfig,
      hostsFile,
    ],
  }
}

export type Hosts = ReturnType<typeof openHosts>

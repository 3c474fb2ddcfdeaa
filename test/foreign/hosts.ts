import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { openLab } from '../../src/lab/lab.js'
import { inNamespace } from '../../src/lab/network.js'
import type { MachineSpec, Role } from '../../src/model/cluster.js'
import { machinesOnly } from '../lab/support.js'
import { machineImages } from './programs.js'
import type { Release } from './releases.js'

export const virtualIp = '10.99.0.10'

export interface Host extends MachineSpec {
  kind: 'node' | 'spare' | 'balancer'
}

const host = (name: string, last: number, kind: Host['kind'], role: Role): Host => ({
  name,
  address: `10.99.0.${last}`,
  kind,
  roles: [role],
})
const controlPlane = (n: number, kind: Host['kind'] = 'node'): Host => host(`cp-${n}`, 20 + n, kind, 'control-plane')
const balancer = (n: number): Host => host(`lb-${n}`, 10 + n, 'balancer', 'balancer')
const worker = host('w-1', 31, 'node', 'worker')

/** `single` and `pair` have no balancer and no endpoint. Spare hosts are not in the cluster. */
export const shapes = {
  three: [balancer(1), balancer(2), controlPlane(1), controlPlane(2), controlPlane(3), worker],
  single: [controlPlane(1), controlPlane(2, 'spare'), controlPlane(3, 'spare'), worker],
  pair: [controlPlane(1), worker],
}
export type Shape = keyof typeof shapes

/** Lab machines that stand for somebody's hosts. Nothing runs before `boot`. */
export const openHosts = (shape: Shape, release: Release, name: string, stateRoot: string) => {
  const hosts = shapes[shape]
  const lab = openLab({ ...machinesOnly(name, 0, '10.99.0.0/24'), machines: hosts }, stateRoot)
  const [sshConfig, names] = [join(lab.paths.dir, 'ssh_config'), join(lab.paths.dir, 'hosts')]

  const sh = async (machine: string, script: string): Promise<string> =>
    (await lab.fleet.machine(machine).sh(`set -e\n${script}`, { timeoutMs: 300_000 })).stdout

  const boot = async (): Promise<void> => {
    const images = await machineImages(release)
    await lab.prepare(undefined, { pulls: false })
    const aliases = hosts.map((one) => `Host ${one.name}\n  HostKeyAlias ${one.address}\n`).join('')
    const login = `User root\n  IdentityFile ${lab.paths.identity}\n  UserKnownHostsFile ${lab.paths.knownHosts}`
    await writeFile(sshConfig, `${aliases}Host *\n  ${login}\n  KexAlgorithms curve25519-sha256\n`)
    await writeFile(names, `127.0.0.1 localhost\n${hosts.map((one) => `${one.address} ${one.name}\n`).join('')}`)
    await Promise.all(
      hosts.map(async (one) => {
        const isNew = !existsSync(lab.paths.machine(one.name).written)
        await lab.boot(one.name, images[one.kind])
        // A lab notes its bundle there.
        if (isNew) await sh(one.name, 'rm -r /var/lib/quorate')
      }),
    )
  }

  const mounts = 'mount --bind "$1" /etc/ssh/ssh_config && mount --bind "$2" /etc/hosts && shift 2 && exec "$@"'
  return {
    shape,
    release,
    hosts,
    lab,
    boot,
    sh,
    /** Runs the owner's kubectl on cp-1. `words` is shell text. */
    kubectl: (words: string): Promise<string> => sh('cp-1', `kubectl --kubeconfig /root/.kube/config ${words}`),
    /** Words before a command that runs as on the owner's computer: in the network of the hosts, where `ssh cp-1` works. */
    prefix: [...inNamespace(lab.paths), 'unshare', '--mount', 'sh', '-c', mounts, 'sh', sshConfig, names],
  }
}

export type Hosts = ReturnType<typeof openHosts>

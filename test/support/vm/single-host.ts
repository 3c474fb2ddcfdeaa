import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect } from 'vitest'
import { stringify } from 'yaml'
import { runProcess } from '../../../src/machine/process.js'
import { quorate } from '../lab/quorate.js'
import type { Kernel } from './kernel.js'
import { hostTiming, startMachine, type VirtualMachine } from './machine.js'
import { createVmNetwork, inNetwork, removeNetwork } from './network.js'

const address = '10.99.0.21'
export const kubectl = 'kubectl --kubeconfig /etc/kubernetes/admin.conf'

/**
 * A script that connects a new machine to 10.99.0.0/24, lets root log in with a key, and prints its
 * host key.
 */
export const renderHostSetup = (
  name: string,
  address: string,
  publicKeyFile: string,
): string => `set -e
hostnamectl set-hostname ${name}; echo '127.0.1.1 ${name}' >>/etc/hosts
card=$(basename "$(dirname "$(grep -l '^52:54' /sys/class/net/*/address)")")
for unit in systemd-resolved haproxy keepalived nginx docker.socket docker containerd; do
  if systemctl cat $unit >/dev/null 2>&1; then systemctl disable --now $unit 2>/dev/null; fi
done
rm -f /etc/resolv.conf; echo 'nameserver 10.99.0.254' >/etc/resolv.conf
ip link set "$card" up; ip addr add ${address}/24 dev "$card"; ip route add default via 10.99.0.254
install -d -m 700 /root/.ssh; echo '${readFileSync(publicKeyFile, 'utf8').trim()}' >/root/.ssh/authorized_keys
cat /etc/ssh/ssh_host_ed25519_key.pub`

/**
 * Starts one virtual machine for the tests of a group, and builds the bundle with an optional part.
 * `fields` are those of its machine in the file.
 */
export const singleHost = (kernel: Kernel, part: string, fields: object = {}) => {
  const cwd = mkdtempSync(join(tmpdir(), 'quorate-vm-host-'))
  const [file, state] = [join(cwd, 'cluster.yaml'), join(cwd, 'state')]
  let machine: VirtualMachine

  const run = async (specFields: object, command: string, ...args: string[]) => {
    const spec = {
      endpoint: { address: '10.99.0.10' },
      ssh: { user: 'root', identityFile: 'key', knownHostsFile: 'known_hosts' },
      timing: hostTiming,
      machines: [
        {
          name: 'cp-1',
          address,
          roles: ['control-plane', 'etcd', 'balancer', 'worker'],
          ...fields,
        },
      ],
      ...specFields,
    }

    writeFileSync(
      file,
      stringify({
        apiVersion: 'quorate.dev/v1alpha1',
        kind: 'Cluster',
        metadata: { name: 'single' },
        spec,
      }),
    )

    const argv = [
      command,
      file,
      '--plain',
      ...(command === 'apply' ? ['--source', 'modules'] : []),
      ...args,
    ]

    const { exit, out, err } = await quorate(argv, { state, cwd, prefix: inNetwork }).ended
    console.log(`$ quorate ${command} ${args.join(' ')}\n${out}${err}`)
    return { exit, output: out + err }
  }

  const sh = async (script: string): Promise<string> => {
    const { exit, output } = await machine.sh(script)
    expect(exit, `${script}\n${output}`).toBe(0)
    return output.trim()
  }

  // The network of the machine has no route to a Go proxy or to Debian, so the bundle is built
  // outside of it.
  beforeAll(async () => {
    const build = ['bundle', 'build', '--with', part, '--source', 'modules', '--plain']
    const { exit, out, err } = await quorate(build, { state, cwd, limitMs: 1_800_000 }).ended
    expect(exit, out + err).toBe(0)
  }, 1_800_000)

  beforeAll(async () => {
    createVmNetwork('10.99.0.254/24', 1, kernel)
    await runProcess(['ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', join(cwd, 'key')])
    machine = await startMachine(kernel, { use: 'host', card: 1 })

    const hostKey = await sh(renderHostSetup('cp-1', address, join(cwd, 'key.pub')))
    writeFileSync(join(cwd, 'known_hosts'), `${address} ${hostKey}\n`)
  }, 900_000)

  afterAll(async () => {
    await machine?.remove()
    removeNetwork()
    rmSync(cwd, { recursive: true, force: true })
  })

  return { run, sh }
}

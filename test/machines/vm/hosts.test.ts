import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { runProcess } from '../../../src/machine/process.js'
import { packageFile } from '../../../src/package.js'
import { quorate } from '../../support/lab/quorate.js'
import { security } from '../../support/vm/image.js'
import { findKernel } from '../../support/vm/kernel.js'
import { denials, hostTiming, startMachine, type VirtualMachine } from '../../support/vm/machine.js'
import { createVmNetwork, inNetwork, removeNetwork } from '../../support/vm/network.js'

const kernel = findKernel()

/** The services that the user already runs on the hosts. */
const inService = `set -e
echo 'hello from the owner' >/var/www/html/index.html
cat >/etc/containerd/config.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri".registry.mirrors."docker.io"]
  endpoint = ["https://mirror.example"]
END
systemctl restart containerd nginx
fallocate -l 64M /swap; chmod 600 /swap; mkswap /swap; swapon /swap
echo '/swap none swap sw 0 0' >>/etc/fstab
echo 'net.ipv4.tcp_retries2 = 12' >/etc/sysctl.d/90-owner.conf; sysctl -qp /etc/sysctl.d/90-owner.conf`

/**
 * A container that serves port 8080. Docker uses the containerd of the host. Docker 20 needs a
 * restart after a firewall has started.
 */
const container = `systemctl restart docker
tar -C / -c bin/busybox | docker import - owner:1 >/dev/null
docker run -d --restart=always -p 8080:80 owner:1 /bin/busybox sh -c 'echo "hello from a container" >/index.html; exec /bin/busybox httpd -f -p 80 -h /'`

const restartContainers = 'docker restart $(docker ps --quiet)'

/** Both allow only SSH and web pages. */
const firewalls = {
  // The kernel of these machines has no iptables for IPv6.
  ufw: 'sed -i s/IPV6=yes/IPV6=no/ /etc/default/ufw; ufw allow 22/tcp; ufw allow 80/tcp; ufw --force enable',
  firewalld:
    'systemctl enable --now firewalld; firewall-cmd --permanent --add-service=http; firewall-cmd --reload',
}

/**
 * Two ways to configure a network: as Ubuntu does, with netplan and the local resolver of systemd,
 * and by hand. `$card` is the network card, `$address` its address.
 */
const networks = {
  netplan: `cat >/etc/netplan/50-owner.yaml <<END
network:
  version: 2
  ethernets:
    owner:
      match: { macaddress: "$(cat "/sys/class/net/$card/address")" }
      addresses: [ $address ]
      routes: [{ to: default, via: 10.99.0.254 }]
      nameservers: { addresses: [ 10.99.0.254 ] }
END
chmod 600 /etc/netplan/50-owner.yaml
netplan apply
until ip -4 route | grep -q default; do sleep 1; done`,
  plain: `systemctl disable --now systemd-resolved; rm /etc/resolv.conf; echo 'nameserver 10.99.0.254' >/etc/resolv.conf
ip link set "$card" up; ip addr add "$address" dev "$card"; ip route add default via 10.99.0.254`,
}

/** What must be the same after the cluster has left. */
const hostStateScript = `find /etc /usr/local /opt /var/www -xdev -type f -exec sha256sum {} + | sort -k2
nft -s list ruleset; ip -4 route; sysctl net.ipv4.tcp_retries2 net.ipv4.ip_forward; swapon --show --noheadings; ls /sys/class/net | grep -c veth; docker ps --quiet
systemctl is-active containerd nginx haproxy keepalived; containerd --version; curl -s http://127.0.0.1/`

/**
 * Real hosts in all that quorate can see: their own kernel, systemd as the first process, cgroup
 * v2, and only SSH as a way in.
 */
// quorate runs outside of them in real time, so emulated hosts would miss its deadlines.
describe.skipIf(!kernel || kernel.kind === 'emulated')('hosts with a kernel of their own', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'quorate-vm-hosts-'))
  const file = join(cwd, 'cluster.yaml')
  const hosts = [
    { name: 'cp-1', address: '10.99.0.21', firewall: firewalls.ufw, network: networks.netplan },
    { name: 'w-1', address: '10.99.0.31', firewall: firewalls.firewalld, network: networks.plain },
  ]
  const before: string[] = []
  const machines: VirtualMachine[] = []

  const run = async (...args: string[]): Promise<string> => {
    const { exit, out, err } = await quorate(args, {
      state: join(cwd, 'state'),
      cwd,
      prefix: inNetwork,
      limitMs: 900_000,
    }).ended

    console.log(`$ quorate ${args.join(' ')}\n${out}${err}`)
    expect(exit, args.join(' ')).toBe(0)

    return out + err
  }

  const sh = async (machine: VirtualMachine, script: string): Promise<string> => {
    const { exit, output } = await machine.sh(script)
    expect(exit, `${script}\n${output}`).toBe(0)
    return output
  }

  /** Asserts that the hosts still serve their existing web pages. */
  const expectPagesServed = async (): Promise<void> => {
    for (const { address } of hosts) {
      const read = async (port: number): Promise<string> =>
        (await runProcess([...inNetwork, 'curl', '-s', '-m', '5', `http://${address}:${port}/`]))
          .stdout

      expect([await read(80), await read(8080)], address).toEqual([
        'hello from the owner\n',
        'hello from a container\n',
      ])
    }
  }

  /** Returns the requests for these pages that failed while the work ran. */
  const collectFailuresDuring = async (work: () => Promise<unknown>): Promise<string[]> => {
    const urls = hosts.flatMap(({ address }) => [`http://${address}/`, `http://${address}:8080/`])
    const loop = `while sleep 0.5; do for url in "$@"; do curl -s -m 5 "$url" | grep -q hello || echo "$(date +%T) $url" >&2; done; done`
    const stop = new AbortController()
    const lines: string[] = []

    const polling = runProcess([...inNetwork, 'sh', '-c', loop, 'sh', ...urls], {
      signal: stop.signal,
      timeoutMs: 900_000,
      onLine: (line) => lines.push(line),
    }).catch(() => undefined)

    await work().finally(() => stop.abort())
    await polling
    return lines
  }

  beforeAll(async () => {
    if (!kernel) return

    createVmNetwork('10.99.0.254/24', hosts.length, kernel)
    await runProcess(['ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', join(cwd, 'key')])

    const key = readFileSync(join(cwd, 'key.pub'), 'utf8')
    const knownHosts: string[] = []
    for (const [i, { name, address, firewall, network }] of hosts.entries()) {
      const machine = await startMachine(kernel, { use: 'host', card: i + 1 })
      machines.push(machine)

      const setupScript = `set -e
hostnamectl set-hostname ${name}; echo '127.0.1.1 ${name}' >>/etc/hosts
card=$(basename "$(dirname "$(grep -l '^52:54' /sys/class/net/*/address)")")
address=${address}/24
{ ${network}
} >/dev/null 2>&1
# Debian starts both with a configuration of its own when they are installed. quorate does not change those, and asks for this.
systemctl disable --now haproxy.service keepalived.service 2>/dev/null
install -d -m 700 /root/.ssh; echo '${key.trim()}' >/root/.ssh/authorized_keys
cat /etc/ssh/ssh_host_ed25519_key.pub`

      knownHosts.push(`${address} ${await sh(machine, setupScript)}`)
      await sh(machine, inService)
      await sh(machine, firewall)
      await sh(machine, container)
    }

    writeFileSync(join(cwd, 'known_hosts'), knownHosts.join(''))
    const single = readFileSync(packageFile('examples/single.yaml'), 'utf8')
    const ssh = '{ user: root, identityFile: key, knownHostsFile: known_hosts }'
    writeFileSync(
      file,
      single.replace('  machines:\n', `  timing: ${hostTiming}\n  ssh: ${ssh}\n  machines:\n`),
    )
  }, 900_000)

  afterAll(async () => {
    for (const machine of machines) await machine.remove()
    removeNetwork()
    rmSync(cwd, { recursive: true, force: true })
  })

  it('are inspected first, and the command for a firewall that quorate cannot change is shown', async () => {
    const { exit, out, err } = await quorate(['preflight', file, '--plain'], {
      state: join(cwd, 'state'),
      cwd,
      prefix: inNetwork,
    }).ended

    expect(exit, out + err).not.toBe(0)

    const [command = ''] = /firewall-cmd .*/.exec(out + err) ?? []
    expect((out + err).match(/error Q\d+/g), out + err).toEqual(['error Q4223'])

    const [, w1] = machines
    if (w1) await sh(w1, command)
    await run('preflight', file, '--plain')
    for (const machine of machines) before.push(await sh(machine, hostStateScript))
  })

  it('become a cluster', async () => {
    const failures = await collectFailuresDuring(async () =>
      expect(await run('apply', file, '--plain')).toMatch(/(\d+) of \1 necessary checks pass/),
    )
    expect(failures).toEqual([])

    // Docker works with the containerd of the cluster.
    const [, w1] = machines
    if (w1) await sh(w1, restartContainers)
    await expectPagesServed()
  }, 900_000)

  it('confine pods with their security module, which denies nothing else', async () => {
    const [cp1] = machines
    const label = cp1 && (await sh(cp1, 'cat /proc/$(pgrep -xo kube-apiserver)/attr/current'))
    if (security === 'apparmor') expect(label).toBe('cri-containerd.apparmor.d (enforce)\n')
    for (const machine of machines) expect(await sh(machine, denials)).toBe('')
  })

  it('are not changed by a second apply, also after netplan has configured the network again', async () => {
    const [cp1] = machines
    if (cp1) await sh(cp1, 'netplan apply; sleep 3')
    expect(await run('apply', file, '--plain')).toMatch(/nothing to do/)
  })

  it('are free again after the cluster has left', async () => {
    const failures = await collectFailuresDuring(async () =>
      // Debian's containerd cannot take over a container that started with the one of the cluster.
      expect(await run('leave', file, '--yes', 'single', '--plain')).toContain(
        'Docker containers restart, because your containerd cannot take them over: 1 on w-1.',
      ),
    )

    expect(failures.filter((line) => !line.endsWith('http://10.99.0.31:8080/'))).toEqual([])

    const traces = `pidof kubelet etcd haproxy keepalived; ip netns; ip -br link | grep cni; ip -4 route show proto 114
systemctl list-units --all --plain --no-legend --failed 'quorate*'; ls -d /etc/kubernetes /var/lib/kubelet /var/lib/etcd /etc/quorate 2>/dev/null; true`
    for (const machine of machines) expect(await sh(machine, traces)).toBe('')
    for (const [i, machine] of machines.entries()) {
      expect(await sh(machine, hostStateScript)).toBe(before[i])
    }

    await expectPagesServed()
    for (const machine of machines) await sh(machine, restartContainers)
    await expectPagesServed()
  })
})

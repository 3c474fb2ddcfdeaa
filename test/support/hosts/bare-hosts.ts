import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll } from 'vitest'
import { openLab } from '../../../src/lab/lab.js'
import { buildNsenterPrefix } from '../../../src/lab/network.js'
import { clusters } from '../lab/clusters.js'
import { labImage, labState, machinesOnly } from '../lab/lab-state.js'

const hostState = `find /etc /usr/local /opt /var/lib/etcd /var/lib/kubelet -xdev -type f -exec sha256sum {} + 2>/dev/null | sort -k2
nft list ruleset; ip -4 route; ip -4 -brief address | sed 's/@[^ ]* */ /'; ip -o link | wc -l
ss -Hltun | awk '{ print $5 }' | sort
pgrep -l 'kube|etcd|containerd|coredns|haproxy|keepalived' || true`

/**
 * Lab machines without Kubernetes, and an operator who reaches them over SSH as existing hosts.
 * Nothing runs before `boot`. They are removed at the end of the enclosing suite.
 */
export const openBareHosts = (name, machines) => {
  const { root, clean } = labState(name)
  const lab = openLab({ ...machinesOnly(name, 0, '10.99.0.0/24'), machines }, root)
  const operator = clusters()
  const prefix = buildNsenterPrefix(lab.paths)
  const ssh = {
    user: 'root',
    identityFile: lab.paths.identity,
    knownHostsFile: lab.paths.knownHosts,
  }
  const images = {}

  afterAll(async () => {
    await lab.fleet.close()
    await clean()
  })

  const run = (...args) => operator.run(args, { prefix })
  const ok = (...args) => operator.ok(args, { prefix })
  const sh = async (host, script) => (await lab.fleet.machine(host).sh(script)).stdout

  /** `roots` has the root file systems that differ from the lab's, by the name of the machine. */
  const boot = async (roots = {}) => {
    const empty = join(operator.cwd, 'empty')
    mkdirSync(empty, { recursive: true })
    const bare = { ...(await labImage()), layer: empty, containerd: empty, digest: 'nothing' }
    for (const machine of machines) {
      images[machine.name] = { ...bare, rootfs: roots[machine.name] ?? bare.rootfs }
    }

    await lab.prepare(undefined, { pulls: false })
    await Promise.all(machines.map((machine) => lab.boot(machine.name, images[machine.name])))
  }

  /** A container that reboots just exits. This starts it again while `work` runs. */
  const withRestarts = async (work, onBoot = async (_machine) => {}) => {
    const completion = work.then(Boolean, Boolean).then(() => true)
    while (!(await Promise.race([completion, sleep(500, false)]))) {
      for (const machine of machines) {
        if (await lab.isRunning(machine.name)) continue

        await lab.boot(machine.name, images[machine.name])
        await onBoot(machine)
      }
    }

    return work
  }

  return {
    lab,
    operator,
    prefix,
    ssh,
    boot,
    withRestarts,
    run,
    ok,
    sh,
    /** Writes a cluster file for these hosts, and returns its path. */
    file: (spec, fileName = name) => operator.file(name, { ssh, machines, ...spec }, fileName),
    kubectl: async (...args) => (await ok('kubectl', '--file', name, '--', ...args)).out,
    /** The files, rules, routes, interfaces and ports of each host, to compare with later ones. */
    readStates: () => Promise.all(machines.map((machine) => sh(machine.name, hostState))),
  }
}

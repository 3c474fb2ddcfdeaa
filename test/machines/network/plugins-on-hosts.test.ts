import { mkdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { openLab } from '../../../src/lab/lab.js'
import { buildNsenterPrefix } from '../../../src/lab/network.js'
import { clusters, machine } from '../../support/lab/clusters.js'
import { inOrder } from '../../support/lab/in-order.js'
import { labImage, labState, machinesOnly } from '../../support/lab/lab-state.js'
import { ensurePlugin } from '../../support/plugins/plugins.js'
import { findHelm } from '../../support/shop/helm.js'

/**
 * One plugin after the other on the same bare hosts, which have a firewall. Each node can hold the
 * virtual IP.
 */
const machines = [
  machine('cp-1', 21, ['control-plane', 'etcd', 'worker', 'balancer']),
  machine('w-1', 31, ['worker', 'balancer']),
]

const { root, clean } = labState('t-plugin-hosts')
const lab = openLab({ ...machinesOnly('t-plugin-hosts', 0, '10.99.0.0/24'), machines }, root)
const operator = clusters()
const ssh = { user: 'root', identityFile: lab.paths.identity, knownHostsFile: lab.paths.knownHosts }

const options = {
  prefix: buildNsenterPrefix(lab.paths),
  env: { PATH: `${dirname(await findHelm())}:${process.env.PATH}` },
  limitMs: 900_000,
}

const ok = (...args: string[]) => operator.ok(args, options)

const runOnHosts = (script: string): Promise<string[]> =>
  Promise.all(machines.map(async ({ name }) => (await lab.fleet.machine(name).sh(script)).stdout))

const firewall = `nft -f - <<END
table inet owner {
  chain input { type filter hook input priority 0; policy drop; iif lo accept; ct state established,related accept; tcp dport 22 accept; }
  chain forward { type filter hook forward priority 0; policy drop; }
}
END`

const hostState = `find /etc /usr/local /opt /var/lib/cni -xdev -type f -exec sha256sum {} + 2>/dev/null | sort -k2
nft list ruleset; ip -4 route; ip -4 rule; ip -brief link | cut -d' ' -f1; ss -Hltun | awk '{ print $5 }' | sort
grep cilium /proc/mounts; find /sys/fs/bpf /run/cilium /run/flannel -path '*cilium*' -o -path '*flannel*' 2>/dev/null
pgrep -l 'kube|cilium|flannel' || true`

let before: string[]

inOrder()

beforeAll(async () => {
  const empty = join(operator.cwd, 'empty')
  mkdirSync(empty)

  const bareImage = { ...(await labImage()), layer: empty, containerd: empty, digest: 'nothing' }
  await lab.prepare(undefined, { pulls: false })
  await Promise.all(machines.map((host) => lab.boot(host.name, bareImage)))

  // A host gets no image if its disk is nearly full, and that of this computer may be.
  await runOnHosts(
    `mkdir -p /var/lib/containerd; mount -t tmpfs -o size=6g images /var/lib/containerd\n${firewall}`,
  )
  before = await runOnHosts(hostState)
})

afterAll(async () => {
  await lab.fleet.close()
  await clean()
})

describe.each([await ensurePlugin('cilium'), await ensurePlugin('flannel')])(
  '$name',
  ({ name, spec, images }) => {
    const file = operator.file(name, { ...spec, ssh, machines })

    it('is installed by apply', async () => {
      for (const { archive, reference } of images) {
        await ok('image', 'load', '--file', file, archive, '--name', reference)
      }

      const { checks } = JSON.parse((await ok('apply', file, '-o', 'json')).out)
      await ok('check', file)
      expect(checks.map(({ id }) => id)).toContain('workload/names')
      expect(JSON.parse((await ok('apply', file, '-o', 'json')).out)).toMatchObject({ changed: 0 })
    })

    it('is removed by leave', async () => {
      await ok('leave', file, '--yes', name)
      expect(await runOnHosts(hostState)).toEqual(before)
    })
  },
)

import { expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { clusters, ids } from '../../support/lab/clusters.js'

const name = 't-debian-13'
const { write, ok, upTwice, kubectl, ssh, down } = clusters(name)
const text = renderInitialClusterFile({
  name,
  controlPlanes: 3,
  workers: 2,
  balancers: 2,
  zones: 3,
})
const file = write(name, text.replace(/^spec:\n/m, 'spec:\n  lab:\n    os: debian-13\n'))
const nodes = ['cp-1', 'cp-2', 'cp-3', 'w-1', 'w-2']

const expectServicesOn = async (node: string): Promise<void> => {
  const { out: address } = await kubectl(
    file,
    '-n',
    'quorate-system',
    'get',
    'service',
    'probe',
    '-o',
    'jsonpath={.spec.clusterIP}',
  )

  expect(
    await ssh(
      file,
      node,
      `curl -sSf -m 5 --retry 10 --retry-all-errors http://${address}/hostname`,
    ),
    node,
  ).toMatch(/^probe-/)
}

it('builds the default cluster on Debian 13', async () => {
  expect(ids(await upTwice(file))).toContain('workload/service')

  const { out } = await kubectl(
    file,
    'get',
    'nodes',
    '-o',
    'jsonpath={range .items[*]}{.status.nodeInfo.osImage}{"\\n"}{end}',
  )

  expect(out.trim().split('\n')).toEqual(nodes.map(() => 'Debian GNU/Linux 13 (trixie)'))
})

it('starts no load balancer on a worker, and applies no kernel setting of Debian to this computer', async () => {
  const unitStates = await ssh(
    file,
    'w-1',
    'systemctl is-enabled haproxy nginx keepalived nftables || true',
  )

  expect(unitStates).toBe('disabled\n'.repeat(4))

  const listUnmaskedFiles =
    'cd /usr/lib/sysctl.d; for name in *; do [ "$(readlink /etc/sysctl.d/$name)" = /dev/null ] || echo $name; done'
  expect(await ssh(file, 'w-1', listUnmaskedFiles)).toBe('')
})

// The nft in the kube-proxy image is older than that of Debian 13, and crashes on some sets that
// the newer one writes. The gate of an API server has a set.
it('reaches a Service from every node, also when kube-proxy starts after the gates', async () => {
  expect(await ssh(file, 'cp-1', 'nft list sets')).toMatch(/table inet quorate_api_gate \{\s+set /)
  for (const node of nodes) await expectServicesOn(node)

  await ok(['machine', 'reboot', 'cp-2', file])
  await expectServicesOn('cp-2')

  await down(name)
})

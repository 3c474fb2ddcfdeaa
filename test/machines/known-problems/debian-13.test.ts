import { expect, it } from 'vitest'
import { clusters, machine } from '../../support/lab/clusters.js'
import { waitOptions } from '../../support/lab/known-problems.js'

const name = 't-known-debian'
const lab = clusters(name)

const file = lab.file(name, {
  lab: { os: 'debian-13' },
  machines: [machine('cp-1', 21, ['control-plane', 'etcd', 'balancer', 'worker'])],
})

const ssh = (script: string): Promise<string> => lab.ssh(file, 'cp-1', script)

/** Loads the user's table with a set, and starts kube-proxy as after a reboot. */
const startWith = (declaration: string): Promise<string> =>
  ssh(`nft 'destroy table inet owner; add table inet owner; add set inet owner friends { ${declaration}; }; destroy table ip kube-proxy'
  kill $(pidof kube-proxy)`)

const queryService = () => ssh('curl -sk -m 2 https://10.96.0.1/livez || true')

it("kube-proxy fails beside a set that the host's nft has written with type, and works with typeof", async () => {
  await lab.ok(['up', file])
  await startWith('type ipv4_addr')
  await expect
    .poll(
      () => ssh('cat /var/log/pods/*kube-proxy*/*/*.log | cut -c 1-300 | tail -n 20'),
      waitOptions,
    )
    .toContain('segmentation fault')
  expect(await queryService()).toBe('')

  await startWith('typeof ip saddr')
  await expect.poll(queryService, waitOptions).toBe('ok')
})

import { join } from 'node:path'
import { expect, it } from 'vitest'
import { labPaths } from '../../../src/lab/paths.js'
import { clusters, machine, started } from '../../support/lab/clusters.js'
import { startBalancer } from '../../support/lab/external-services.js'

const name = 't-known-endpoint'
const lab = clusters(name)

it.each([
  [6443, ''],
  [8443, 'ok'],
])(
  'beside a load balancer with the port %d, an API server responds with %j on another address',
  async (port, response) => {
    const file = lab.file(name, {
      endpoint: { address: '10.99.0.10', port },
      keep: { apiOnAllAddresses: true },
      machines: [machine('cp-1', 21, ['control-plane', 'etcd', 'worker', 'balancer'])],
    })

    await lab.ok(['up', file])
    expect(await lab.ssh(file, 'cp-1', 'curl -sk -m 3 https://127.0.0.2:6443/livez || true')).toBe(
      response,
    )

    await lab.down(name)
  },
)

it('nodes use the address of a load balancer that also has a name, until the address leaves the file', async () => {
  const machines = [machine('cp-1', 21, ['control-plane', 'etcd']), machine('w-1', 31, ['worker'])]

  const fileWith = (overrides = {}): string =>
    lab.file(name, {
      balancer: 'external',
      endpoint: { name: 'api.shop.example', ...overrides },
      machines,
    })

  const file = fileWith({ address: '10.99.0.5' })
  const readKubeletServer = () =>
    lab.ssh(file, 'w-1', "sed -n 's/ *server: //p' /etc/kubernetes/kubelet.conf")
  await lab.killedAt(['up', file], started('control-plane/start'))
  startBalancer(labPaths(lab.state, name).namespace, join(lab.cwd, 'balancer.log'), '10.99.0.5', [
    '10.99.0.21',
  ])
  await lab.ok(['up', file])

  expect(await readKubeletServer()).toContain('10.99.0.5')

  await lab.ok(['up', fileWith()])
  expect(await readKubeletServer()).toContain('127.0.0.1')
})

import { expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { clusters } from '../../support/lab/clusters.js'

const name = 't-whole-dns'
const lab = clusters(name)

const file = lab.write(
  name,
  renderInitialClusterFile({ name, controlPlanes: 3, workers: 2, balancers: 2, zones: 3 }),
)

const listDnsPods = async (field) => {
  const { out } = await lab.kubectl(
    file,
    'get',
    'pods',
    '-A',
    '-l',
    'k8s-app=kube-dns',
    '-o',
    `jsonpath={.items[*].${field}}`,
  )

  return out.split(' ').sort()
}

it('DNS survives the loss of all control planes after a reboot has displaced a replica', async () => {
  await lab.ok(['up', file])
  await expect.poll(() => listDnsPods('spec.nodeName')).toEqual(['w-1', 'w-2'])

  const before = await listDnsPods('metadata.name')

  const { out, err } = await lab.ok(
    ['drill', file, '--only', 'worker-reboot,control-planes-lost', '-o', 'json'],
    { limitMs: 900_000 },
  )
  console.log(err)

  expect(JSON.parse(out).faults.slice(1, 3)).toMatchObject([
    { id: 'worker-reboot', verdict: 'pass' },
    { id: 'control-planes-lost', verdict: 'pass' },
  ])
  expect(await listDnsPods('metadata.name')).not.toEqual(before)
  expect(await listDnsPods('spec.nodeName')).toEqual(['w-1', 'w-2'])
})

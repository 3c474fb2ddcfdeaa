import { expect, it } from 'vitest'
import { clusters, machine } from '../../support/lab/clusters.js'

const name = 't-known-nodes'
const lab = clusters(name)

const machines = [
  machine('cp-1', 21, ['control-plane', 'etcd', 'balancer']),
  machine('w-1', 31, ['worker']),
  machine('w-2', 32, ['worker']),
]

it('plan accepts a Kubernetes patch version that does not exist, and the download fails', async () => {
  const file = lab.file(name, { machines, kubernetesVersion: 'v1.37.99' })
  await lab.ok(['plan', file])
  const { exit, err } = await lab.run(['up', file, '--source', 'releases'])
  expect([exit === 0, err]).toEqual([false, expect.stringMatching(/Q2\d{3}/)])
})

import { beforeAll, expect, it } from 'vitest'
import {
  expectServing,
  file,
  readRunningEtcdVersions,
  upgradeTo,
} from '../../support/kubeadm/day-two.js'
import { ownersCluster } from '../../support/kubeadm/owner.js'
import { getPastRelease, pastContainerd, unpinned } from '../../support/kubeadm/releases.js'
import { inOrder } from '../../support/lab/in-order.js'

/** The oldest cluster that quorate takes over, with a worker that was left out of two upgrades. */
const owner = ownersCluster('pair', 't-from-1-31', getPastRelease('1.31.4'), {
  containerd: pastContainerd,
  workerKubelet: '1.29.4',
})

inOrder()
beforeAll(owner.start)

it('is taken over without a restart of the application', async () => {
  await owner.ok('adopt', 'root@cp-1', '--name', 'shop')
  await owner.ok('apply', file)
  await owner.expectUndisturbed()
  await expectServing(owner)
})

it('names the next step of its upgrade, and warns that the pods under the old containerd stop', async () => {
  const { err } = await owner.run(['upgrade', file, '--to', unpinned.version])
  expect(err).toContain('quorate upgrade --to v1.32.')
  expect(await owner.ok('upgrade', file, '--dry-run', '--accept-loss', '-o', 'json')).toMatch(
    /does\s+not\s+take\s+over\s+the\s+containers\s+of\s+1\.7\.32/,
  )
})

it.each(['1.32.3', '1.33.4'])('is upgraded to %s with the same etcd', async (version) => {
  await upgradeTo(owner, getPastRelease(version))
  expect(await readRunningEtcdVersions(owner)).toEqual(['3.5'])
})

it('is upgraded to 1.34 with etcd 3.6', async () => {
  await upgradeTo(owner, unpinned)
  expect(await readRunningEtcdVersions(owner)).toEqual(['3.6'])
})

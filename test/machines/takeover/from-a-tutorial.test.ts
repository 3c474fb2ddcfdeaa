import { expect, it } from 'vitest'
import {
  readRunningEtcdVersions,
  testTakeoverAndDayTwo,
  upgradeTo,
} from '../../support/kubeadm/day-two.js'
import { ownersCluster } from '../../support/kubeadm/owner.js'
import { getPastRelease, pastContainerd, unpinned } from '../../support/kubeadm/releases.js'
import { ensurePlugin } from '../../support/plugins/plugins.js'

/** A cluster as the tutorials of 2025 build it. */
const owner = ownersCluster('colocated', 't-tutorial', getPastRelease('1.33.4'), {
  plugin: await ensurePlugin('flannel'),
  entry: 'services',
  containerd: pastContainerd,
  cgroupDriver: 'systemd',
  user: 'ubuntu',
})

testTakeoverAndDayTwo(owner)

it('keeps etcd 3.5 until its upgrade', async () => {
  expect(await readRunningEtcdVersions(owner)).toEqual(['3.5'])
  await upgradeTo(owner, unpinned)
  expect(await readRunningEtcdVersions(owner)).toEqual(['3.6'])
})

import { expect, it } from 'vitest'
import { readRunningEtcdVersions, testTakeoverAndDayTwo, upgradeTo } from '../foreign/day-two.js'
import { ownersCluster } from '../foreign/owner.js'
import { getPastRelease, unpinned } from '../foreign/releases.js'
import { ensurePlugin } from '../plugins/plugins.js'

/** A cluster as the tutorials of 2025 build it. */
const owner = ownersCluster('colocated', 't-tutorial', getPastRelease('1.33.4'), {
  plugin: await ensurePlugin('flannel'),
  entry: 'services',
  containerd: '1.7.32',
  cgroupDriver: 'systemd',
  user: 'ubuntu',
})

testTakeoverAndDayTwo(owner)

it('keeps etcd 3.5 until its upgrade', async () => {
  expect(await readRunningEtcdVersions(owner)).toEqual(['3.5'])
  await upgradeTo(owner, unpinned)
  expect(await readRunningEtcdVersions(owner)).toEqual(['3.6'])
})

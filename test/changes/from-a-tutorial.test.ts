import { expect, it } from 'vitest'
import { etcdVersionsOf, takeoverAndLife, upgradeTo } from '../foreign/life.js'
import { ownersCluster } from '../foreign/owner.js'
import { ofPast, unpinned } from '../foreign/releases.js'
import { pluginOf } from '../plugins/plugins.js'

/** A cluster as the tutorials of 2025 build it. */
const owner = ownersCluster('colocated', 't-tutorial', ofPast('1.33.4'), {
  plugin: await pluginOf('flannel'),
  entry: 'services',
  containerd: '1.7.32',
  cgroupDriver: 'systemd',
  user: 'ubuntu',
})

takeoverAndLife(owner)

it('keeps etcd 3.5 until its upgrade', async () => {
  expect(await etcdVersionsOf(owner)).toEqual(['3.5'])
  await upgradeTo(owner, unpinned)
  expect(await etcdVersionsOf(owner)).toEqual(['3.6'])
})

import { expect, it } from 'vitest'
import { testTakeoverAndDayTwo, upgradeTo } from '../../support/kubeadm/day-two.js'
import { ownersCluster } from '../../support/kubeadm/owner.js'
import { bundled } from '../../support/kubeadm/releases.js'
import { ensurePlugin } from '../../support/plugins/plugins.js'

/** Cilium without kube-proxy, and a virtual IP from static pods, which the user keeps managing. */
const owner = ownersCluster('colocated', 't-home-lab', bundled, {
  plugin: await ensurePlugin('cilium'),
  entry: 'static pods',
  cgroupDriver: 'systemd',
})

testTakeoverAndDayTwo(owner, ['reboot'])

it('gets the containerd and the kubelet of quorate, and keeps its static pods', async () => {
  await upgradeTo(owner, bundled)
  expect(await owner.kubectl('-n kube-system get pods -o name')).toMatch(
    /haproxy-cp-1.*keepalived-cp-1/s,
  )
  expect(await owner.kubectl('-n kube-system get daemonsets -o name')).not.toContain('kube-proxy')
})

import { it } from 'vitest'
import { readExampleSpec, setUpDrillLab } from '../../support/drill/drilled.js'

const drill = setUpDrillLab('t-whole-separate-etcd', readExampleSpec('separate-etcd'))

it('a cluster with separate etcd passes the faults that affect etcd', async () => {
  await drill(
    'etcd-leader-kill',
    'etcd-leader-freeze',
    'etcd-leader-stop',
    'etcd-follower-freeze',
    'control-plane-isolated',
    'etcd-pair-cut',
    'apiserver-etcd-cut',
    'etcd-disk-hang',
    'etcd-wiped',
    'control-plane-power',
    'control-plane-reboot',
    'control-plane-freeze',
  )
})

import { it } from 'vitest'
import { reachabilityFaults, readExampleSpec, setUpDrillLab } from '../../support/drill/drilled.js'

const drill = setUpDrillLab('t-whole-nginx', readExampleSpec('nginx'))

it('a cluster with nginx passes the faults that the proxy must notice or that target it', async () => {
  await drill(
    ...reachabilityFaults,
    'apiserver-kill',
    'apiserver-freeze',
    'apiserver-stop',
    'proxy-kill',
    'proxy-freeze',
    'proxy-stop',
    'control-plane-isolated',
    'apiserver-etcd-cut',
    'large-packets-lost',
    'etcd-disk-hang',
    'overload-lists',
    'control-plane-freeze',
  )
})

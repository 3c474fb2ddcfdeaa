import { it } from 'vitest'
import { readExampleSpec, setUpDrillLab } from '../../support/drill/drilled.js'

const drill = setUpDrillLab('t-whole-node-local', readExampleSpec('node-local'))

it('a cluster with a proxy on each node passes the faults that the proxies must notice', async () => {
  await drill(
    'etcd-leader-freeze',
    'apiserver-kill',
    'apiserver-freeze',
    'apiserver-stop',
    'control-plane-isolated',
    'apiserver-etcd-cut',
    'workers-cut',
    'large-packets-lost',
    'control-plane-power',
    'control-plane-freeze',
  )
})

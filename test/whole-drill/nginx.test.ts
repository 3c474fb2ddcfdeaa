import { it } from 'vitest'
import { drilledLab, exampleSpec, ofReach } from './drilled.js'

const drill = drilledLab('t-whole-nginx', exampleSpec('nginx'))

it('a cluster with nginx passes the faults that the proxy must notice or that target it', async () => {
  await drill(
    ...ofReach,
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

// An old, a new and a minimal host, which share a virtual IP.

import { expect, it } from 'vitest'
import { kinds, openLifeOnKinds } from '../../support/hosts/life-on-kinds.js'

const address = '10.99.0.10'
const roles = ['control-plane', 'etcd', 'worker', 'balancer']
const life = openLifeOnKinds('t-kinds-vip', roles, { endpoint: { address } })
const { kubectl, sh } = life.hosts

life.testInstallation()
life.testOperation()

it.each(kinds)('serves the virtual IP from the %s host', async (kind) => {
  const others = kinds.filter((other) => other !== kind)
  for (const other of others) await sh(other, 'systemctl stop keepalived')

  await expect.poll(() => sh(kind, 'ip -4 -o address')).toContain(` ${address}/`)
  await expect
    .poll(() => kubectl('get', '--raw', '/readyz', `--server=https://${address}:6443`))
    .toBe('ok')

  for (const other of others) await sh(other, 'systemctl start keepalived')
})

life.testFaultScripts(['proxy-kill', 'keepalived-stop', 'apiserver-freeze', 'control-plane-deaf'])
life.testFaultScripts(['control-plane-isolated'], ['new', 'minimal'])
life.testRemoval()

import { describe, it } from 'vitest'
import { drilledLab, exampleSpec, ofReach } from './drilled.js'

describe.each(['haproxy', 'nginx'])('%s and keepalived on the control planes', (proxy) => {
  const spec = exampleSpec('stacked')
  const machines = spec.machines
    .filter(({ roles }) => !roles.includes('balancer'))
    .map((machine) =>
      machine.roles.includes('etcd')
        ? { ...machine, roles: [...machine.roles, 'balancer'] }
        : machine,
    )

  const drill = drilledLab(`t-beside-${proxy}`, {
    ...spec,
    balancer: `${proxy}-keepalived`,
    machines,
  })

  it('pass the faults that cut a balancer off', async () => {
    await drill(...ofReach, 'control-plane-deaf', 'overload-processor')
  })
})

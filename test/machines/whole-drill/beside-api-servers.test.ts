import { describe, it } from 'vitest'
import { reachabilityFaults, readExampleSpec, setUpDrillLab } from '../../support/drill/drilled.js'

describe.each(['haproxy', 'nginx'])('%s and keepalived on the control planes', (proxy) => {
  const spec = readExampleSpec('stacked')
  const machines = spec.machines
    .filter(({ roles }) => !roles.includes('balancer'))
    .map((machine) =>
      machine.roles.includes('etcd')
        ? { ...machine, roles: [...machine.roles, 'balancer'] }
        : machine,
    )

  const drill = setUpDrillLab(`t-beside-${proxy}`, {
    ...spec,
    balancer: `${proxy}-keepalived`,
    machines,
  })

  it('pass the faults that cut a balancer off', async () => {
    await drill(...reachabilityFaults, 'control-plane-deaf', 'overload-processor')
  })
})

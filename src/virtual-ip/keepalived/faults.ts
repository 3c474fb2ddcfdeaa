import type { VipFaults } from '../faults.js'

const target = { component: 'keepalived', program: 'keepalived', unit: 'keepalived.service' }

export const faults: VipFaults = {
  processes: [
    {
      id: 'keepalived-kill',
      title: 'keepalived killed on the virtual IP holder',
      description: 'The machine keeps the address, while the other balancer also takes it.',
      how: 'kill',
      predicted: 'vrrp-killed',
      ...target,
    },
    {
      id: 'keepalived-freeze',
      title: 'keepalived frozen on the virtual IP holder',
      description: 'Two machines have the address until keepalived continues. Both serve requests.',
      how: 'freeze',
      predicted: 'vrrp-split',
      holders: 'two',
      ...target,
    },
    {
      id: 'keepalived-stop',
      title: 'keepalived stopped cleanly on the virtual IP holder',
      description: 'It releases the address with an advertisement of priority 0.',
      how: 'stop',
      predicted: 'vrrp-stopped',
      ...target,
    },
  ],
  traffic: [
    {
      id: 'vrrp-cut',
      title: 'VRRP advertisements between the balancers lost',
      description:
        'Only IP protocol 112. Each balancer assumes that the other is down, and both take the address.',
      between: 'all',
      packets: 'ip protocol 112',
      predicted: 'vrrp-split',
      holders: 'two',
    },
  ],
  quick: 'keepalived-stop',
  isExclusive: false,
  observedAs: 'keepalived',
}

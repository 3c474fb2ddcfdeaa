import { withRestart, withService, withVirtualIp } from '../conditions.js'
import type { FaultSpec } from '../fault.js'
import { keepalivedProgram, proxyProgram } from '../program.js'
import { component, proxyComponent } from '../what-is-lost.js'
import { programFault } from './program-fault.js'

const holder = { victim: 'virtual IP holder' as const, requires: withVirtualIp }
const proxy = { ...holder, program: proxyProgram, lost: proxyComponent, alsoRequires: [withRestart('proxy')] }
const vrrp = { ...holder, program: keepalivedProgram, lost: component('keepalived'), alsoRequires: [withRestart('keepalived')] }

/** Programs of the balancer that holds the virtual IP. */
export const balancerFaults: readonly FaultSpec[] = [
  programFault({
    id: 'proxy-kill',
    title: 'Proxy killed on the virtual IP holder',
    description: 'All connections through it are reset.',
    script: 'kill-process',
    predicted: 'proxy-killed',
    ...proxy,
  }),
  programFault({
    id: 'proxy-freeze',
    title: 'Proxy frozen on the virtual IP holder',
    description: 'The process still exists, so only a check that sends a request detects it.',
    script: 'freeze-process',
    predicted: 'proxy-frozen',
    ...proxy,
  }),
  programFault({
    id: 'proxy-stop',
    title: 'Proxy stopped cleanly on the virtual IP holder',
    description: 'It is not restarted, so the virtual IP has to move.',
    script: 'stop-unit',
    predicted: 'proxy-stopped',
    ...proxy,
    alsoRequires: [withService('proxy')],
  }),
  programFault({
    id: 'keepalived-kill',
    title: 'keepalived killed on the virtual IP holder',
    description: 'The machine keeps the address, while the other balancer also takes it.',
    script: 'kill-process',
    predicted: 'vrrp-killed',
    ...vrrp,
  }),
  programFault({
    id: 'keepalived-freeze',
    title: 'keepalived frozen on the virtual IP holder',
    description: 'Two machines have the address until keepalived continues. Both serve requests.',
    script: 'freeze-process',
    predicted: 'vrrp-killed',
    expects: { splitIsTheFault: true, claimSeen: 'virtual-ip/one-holder' },
    ...vrrp,
  }),
  programFault({
    id: 'keepalived-stop',
    title: 'keepalived stopped cleanly on the virtual IP holder',
    description: 'It releases the address with an advertisement of priority 0.',
    script: 'stop-unit',
    predicted: 'vrrp-stopped',
    ...vrrp,
    alsoRequires: [withService('keepalived')],
  }),
]

import { withMultipleApiServers } from '../conditions.js'
import { losesComponent } from '../failure-domains.js'
import type { FaultSpec } from '../fault.js'
import { locateControlPlaneProcess, targetProcesses } from '../target-process.js'
import { defineProcessFault } from './process-fault.js'

const apiServerDefaults = {
  program: locateControlPlaneProcess(targetProcesses.apiServer),
  lost: losesComponent('API server'),
  requires: withMultipleApiServers,
}

/**
 * Faults that kill, freeze or stop an API server, or the leading controller-manager or scheduler.
 */
export const controlPlaneFaults: readonly FaultSpec[] = [
  defineProcessFault({
    id: 'apiserver-kill',
    title: 'API server behind the endpoint killed',
    description:
      'The API server with the most connections through the endpoint. Its connections are reset.',
    victim: 'API server behind the endpoint',
    script: 'kill-process',
    predicted: 'api-server-killed',
    ...apiServerDefaults,
  }),
  defineProcessFault({
    id: 'apiserver-freeze',
    title: 'API server behind the endpoint frozen',
    description:
      'The kernel still accepts connections for it, so a check of the port does not detect it.',
    victim: 'API server behind the endpoint',
    script: 'freeze-process',
    predicted: 'api-server-frozen',
    expects: { also: { 'HTTP/2 with ping': 'unbounded' } },
    ...apiServerDefaults,
  }),
  defineProcessFault({
    id: 'apiserver-stop',
    title: 'API server behind the endpoint stopped cleanly',
    description: 'SIGTERM: /readyz fails first, and it keeps serving during the shutdown delay.',
    victim: 'API server behind the endpoint',
    script: 'kill-process',
    signal: 'TERM',
    predicted: 'api-server-stopped',
    ...apiServerDefaults,
    holdMs: 12_000,
  }),
  defineProcessFault({
    id: 'other-apiserver-kill',
    title: 'Another API server killed',
    description: 'An API server with fewer connections.',
    victim: 'another API server',
    script: 'kill-process',
    predicted: 'api-server-killed',
    ...apiServerDefaults,
  }),
  defineProcessFault({
    id: 'controller-manager-kill',
    title: 'Leading controller manager killed',
    description: 'Its lease has to expire before another one takes over.',
    victim: 'controller-manager leader',
    program: locateControlPlaneProcess(targetProcesses.controllerManager),
    script: 'kill-process',
    lost: losesComponent('controller-manager'),
    predicted: 'nothing',
    expects: { also: { 'controller-manager at work': 'controllers' } },
    requires: withMultipleApiServers,
  }),
  defineProcessFault({
    id: 'controller-manager-freeze',
    title: 'Leading controller manager frozen',
    description: 'When it continues, it must detect that it is no longer active.',
    victim: 'controller-manager leader',
    program: locateControlPlaneProcess(targetProcesses.controllerManager),
    script: 'freeze-process',
    lost: losesComponent('controller-manager'),
    predicted: 'nothing',
    expects: { also: { 'controller-manager at work': 'controllers' } },
    requires: withMultipleApiServers,
    holdMs: 12_000,
  }),
  defineProcessFault({
    id: 'scheduler-kill',
    title: 'Leading scheduler killed',
    description: 'Its lease has to expire before another one takes over.',
    victim: 'scheduler leader',
    program: locateControlPlaneProcess(targetProcesses.scheduler),
    script: 'kill-process',
    lost: losesComponent('scheduler'),
    predicted: 'nothing',
    expects: { also: { 'scheduler at work': 'leases' } },
    requires: withMultipleApiServers,
  }),
  defineProcessFault({
    id: 'scheduler-freeze',
    title: 'Leading scheduler frozen',
    description: 'When it continues, it must detect that it is no longer active.',
    victim: 'scheduler leader',
    program: locateControlPlaneProcess(targetProcesses.scheduler),
    script: 'freeze-process',
    lost: losesComponent('scheduler'),
    predicted: 'nothing',
    expects: { also: { 'scheduler at work': 'leases' } },
    requires: withMultipleApiServers,
    holdMs: 12_000,
  }),
]

import type { VirtualIpManager } from '../../../virtual-ip/manager.js'
import { managers } from '../../../virtual-ip/managers.js'
import { withAutomaticRestart, withSystemdService, withVirtualIp } from '../conditions.js'
import { losesProxy } from '../failure-domains.js'
import type { FaultSpec } from '../fault.js'
import { getProxyProcess, withObservedSupervisor } from '../target-process.js'
import { buildManagerFaultFields } from '../vip-manager.js'
import { defineProcessFault } from './process-fault.js'

const holderDefaults = { victim: 'virtual IP holder' as const, requires: withVirtualIp }

const proxyDefaults = {
  ...holderDefaults,
  program: getProxyProcess,
  lost: losesProxy,
  alsoRequires: [withAutomaticRestart('proxy')],
}

const scriptByAction = {
  kill: 'kill-process',
  freeze: 'freeze-process',
  stop: 'stop-unit',
} as const

/** Builds the faults for the processes of a virtual IP manager: keepalived or Pacemaker. */
const buildManagerProcessFaults = (manager: VirtualIpManager): FaultSpec[] =>
  manager.faults.processes.map((fault) => {
    const { id, title, description, predicted, how: action, component, program, unit } = fault
    const { observedAs } = manager.faults
    const buildCondition = action === 'stop' ? withSystemdService : withAutomaticRestart

    return defineProcessFault({
      id,
      title,
      description,
      predicted,
      victim: holderDefaults.victim,
      script: scriptByAction[action],
      program: ({ observed }, { name }) =>
        withObservedSupervisor(
          { program, unit, namespace: '' },
          observedAs && observed?.machines[name]?.[observedAs],
        ),
      // Stopping a unit also stops the units that depend on it, so the revert must start those too.
      parameters: () => ({
        later_units: manager.units.slice(manager.units.indexOf(unit) + 1).join(' '),
      }),
      lost: () => [{ kind: 'component', name: component }],
      ...buildManagerFaultFields(manager, fault),
      alsoRequires: observedAs ? [buildCondition(observedAs)] : [],
    })
  })

/** Faults that kill, freeze or stop a process on the balancer that holds the virtual IP. */
export const balancerFaults: readonly FaultSpec[] = [
  defineProcessFault({
    id: 'proxy-kill',
    title: 'Proxy killed on the virtual IP holder',
    description: 'All connections through it are reset.',
    script: 'kill-process',
    predicted: 'proxy-killed',
    ...proxyDefaults,
  }),
  defineProcessFault({
    id: 'proxy-freeze',
    title: 'Proxy frozen on the virtual IP holder',
    description: 'The process still exists, so only a check that sends a request detects it.',
    script: 'freeze-process',
    predicted: 'proxy-frozen',
    ...proxyDefaults,
  }),
  defineProcessFault({
    id: 'proxy-stop',
    title: 'Proxy stopped cleanly on the virtual IP holder',
    description: 'It is not restarted, so the virtual IP has to move.',
    script: 'stop-unit',
    predicted: 'proxy-stopped',
    ...proxyDefaults,
    alsoRequires: [withSystemdService('proxy')],
  }),
  ...managers.flatMap(buildManagerProcessFaults),
]

import type { VirtualIpManager } from '../../../virtual-ip/manager.js'
import { managers } from '../../../virtual-ip/managers.js'
import { ofManager } from '../by-manager.js'
import { withRestart, withService, withVirtualIp } from '../conditions.js'
import type { FaultSpec } from '../fault.js'
import { asFound, proxyProgram } from '../program.js'
import { proxyComponent } from '../what-is-lost.js'
import { programFault } from './program-fault.js'

const holder = { victim: 'virtual IP holder' as const, requires: withVirtualIp }

const proxy = {
  ...holder,
  program: proxyProgram,
  lost: proxyComponent,
  alsoRequires: [withRestart('proxy')],
}

const scripts = { kill: 'kill-process', freeze: 'freeze-process', stop: 'stop-unit' } as const

const programFaultsOf = (manager: VirtualIpManager): FaultSpec[] =>
  manager.faults.programs.map((fault) => {
    const { id, title, description, predicted, how, component, program, unit } = fault
    const { observedAs } = manager.faults
    return programFault({
      id,
      title,
      description,
      predicted,
      victim: holder.victim,
      script: scripts[how],
      program: ({ observed }, { name }) =>
        asFound(
          { program, unit, namespace: '' },
          observedAs && observed?.machines[name]?.[observedAs],
        ),
      // A unit that stops takes those with it that need it.
      parameters: () => ({
        later_units: manager.units.slice(manager.units.indexOf(unit) + 1).join(' '),
      }),
      lost: () => [{ kind: 'component', name: component }],
      ...ofManager(manager, fault),
      alsoRequires: observedAs
        ? [how === 'stop' ? withService(observedAs) : withRestart(observedAs)]
        : [],
    })
  })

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
  ...managers.flatMap(programFaultsOf),
]

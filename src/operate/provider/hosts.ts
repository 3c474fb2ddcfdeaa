import { fallBackTo } from '../../base/trace.js'
import type { Fleet } from '../../machine/fleet.js'
import type { Machine } from '../../machine/machine.js'
import type { MachineState, Provider } from './provider.js'

const queryMachineState = async (machine: Machine): Promise<MachineState> => {
  const result = await machine
    .exec(['cat', '/proc/uptime'], { timeoutMs: 10_000 })
    .catch(fallBackTo(undefined))
  if (!result) return { status: 'unreachable' }

  const uptimeSeconds = Number(result.stdout.split(' ')[0])
  return { status: 'running', ageMs: uptimeSeconds * 1000 }
}

/**
 * Existing hosts. quorate has only SSH access, so it can neither create them nor power them on or
 * off.
 */
export const createHostsProvider = (fleet: Fleet): Provider => ({
  applyCommand: 'apply',
  isLocal: false,
  faultAccess: {},
  isPoweredOff: async () => false,
  getMachineState: (machine) => queryMachineState(fleet.machine(machine)),
  getRelayPort: async () => undefined,
  getProbeAccess: () => ({}),
  prioritiseMeasurement: () => {},
})

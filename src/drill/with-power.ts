import type { KubernetesClient } from '../client/kubernetes.js'
import type { DrillEnvironment } from './environment.js'
import { PowerFault } from './faults/power/power-fault.js'
import { type PowerAccess, restoreRecordedMachines } from './faults/power/restore-power.js'
import { withWorkloadCheck } from './workload-check.js'

/**
 * Runs the power faults of an environment through the operator's switch. Without one, it only
 * reports the machines that an earlier drill has left off.
 */
export const withPower = (
  environment: DrillEnvironment,
  access: PowerAccess,
  client: KubernetesClient,
): DrillEnvironment => {
  const undoOpenFaults: DrillEnvironment['undoOpenFaults'] = async () => {
    const restored = await restoreRecordedMachines(access, environment.cluster.machines)
    const results = restored.map(({ machine, what, ok }) => ({ what: `${machine}: ${what}`, ok }))

    return [...results, ...(await environment.undoOpenFaults())]
  }

  const { powerSwitch } = access
  const checkedEnvironment = { ...withWorkloadCheck(environment, client), undoOpenFaults }
  if (!powerSwitch) return checkedEnvironment

  const open: DrillEnvironment['open'] = async (spec, victims, options) => {
    if (spec.mechanism.kind !== 'power') return environment.open(spec, victims, options)

    const names = victims.map(({ name }) => name)
    environment.markLost?.(names)
    return new PowerFault(access, powerSwitch, names, options.signal)
  }

  return { ...checkedEnvironment, hasPowerSwitch: true, open }
}

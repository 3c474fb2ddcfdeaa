import { maintenanceStages } from './maintenance-phases.js'
import type { Stage } from './phases.js'

/**
 * Phases that reboot machines of a running cluster, one after another. Each hands over its services
 * first.
 */
export const rebootStages = (machineNames: ReadonlySet<string>): Stage[] =>
  maintenanceStages('reboot', 'Reboot', 'reboots', (cluster) =>
    cluster.machines.filter((machine) => machineNames.has(machine.name)),
  )

import type { LabImage } from '../../../lab/image.js'
import { labStage } from '../../../plan/phases.js'
import type { StepWork } from '../../../steps/step.js'
import type { Contribution } from '../../change/contribution.js'
import type { Provider } from '../../provider/provider.js'

export interface MachineSource {
  provider: Provider
  /** The image of new machines. It is built only if a machine has to boot. */
  getImage: () => Promise<LabImage>
}

/**
 * Creates and starts the machines, if the provider can. That is a phase, so that the first machines
 * are installed while others still boot.
 */
export const bootMachines = ({ provider, getImage }: MachineSource): Contribution => {
  const { provisioner, power } = provider
  if (!provisioner || !power) return {}

  const boot: StepWork = {
    observe: async (_, machine) => {
      if (await power.isRunning(machine)) return { state: 'done' }
      return { state: 'todo', reason: 'does not run' }
    },
    run: async ({ signal }, machine) => provisioner.boot(machine, await getImage(), signal),
  }

  return { stages: [labStage], work: { 'lab/boot': boot }, isRunning: power.isRunning }
}

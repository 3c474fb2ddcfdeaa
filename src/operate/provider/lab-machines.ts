import type { LabImage } from '../../lab/image.js'
import type { Lab } from '../../lab/lab.js'
import { labStage } from '../../plan/phases.js'
import type { StepWork } from '../../steps/step.js'
import type { Contribution } from '../change/contribution.js'

export interface LabPart {
  lab: Lab
  image: () => Promise<LabImage>
}

/**
 * Creating a machine is a phase, so that the first machines are installed while others still boot.
 */
export const labMachines = (labPart: LabPart | undefined): Contribution => {
  if (!labPart) return {}

  const { lab, image } = labPart
  const boot: StepWork = {
    observe: async (_, machine) =>
      (await lab.isRunning(machine))
        ? { state: 'done' }
        : { state: 'todo', reason: 'does not run' },
    run: async ({ signal }, machine) => lab.boot(machine, await image(), signal),
  }

  return {
    stages: [labStage],
    work: { 'lab/boot': boot },
    isRunning: (machine) => lab.isRunning(machine),
  }
}

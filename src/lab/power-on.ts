import { readImage } from './image.js'
import type { Lab } from './lab.js'

/**
 * Starts an existing machine from the image with which it was created. Does nothing if it is
 * running.
 */
export const powerOn = async (lab: Lab, machine: string, signal?: AbortSignal): Promise<void> => {
  await lab.boot(machine, await readImage(lab.paths.machine(machine).dir), signal)
}

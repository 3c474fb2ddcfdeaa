import type { StepContext } from '../../../steps/context.js'
import { addonDefaults } from '../settings.js'

export const getAddonTimeoutSeconds = ({ cluster }: StepContext): number =>
  cluster.addons?.timeoutSeconds ?? addonDefaults.timeoutSeconds

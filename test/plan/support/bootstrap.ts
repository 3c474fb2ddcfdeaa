import { coreStages } from '../../../src/plan/phases.js'

export const bootstrap = Object.values(coreStages)

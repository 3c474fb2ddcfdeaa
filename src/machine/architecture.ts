import { toGoArch } from '../base/architecture.js'
import type { Machine } from './machine.js'

/** The architecture of a machine: amd64, arm64. */
export const queryArchitecture = async (machine: Machine): Promise<string> =>
  toGoArch((await machine.sh('uname -m', { timeoutMs: 30_000 })).stdout.trim())

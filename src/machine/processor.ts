import { processorName } from '../base/processor.js'
import type { Machine } from './machine.js'

/** The architecture of a machine: amd64, arm64. */
export const queryProcessor = async (machine: Machine): Promise<string> =>
  processorName((await machine.sh('uname -m', { timeoutMs: 30_000 })).stdout.trim())

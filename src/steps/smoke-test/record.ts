import type { PreviousFile } from '../edits/previous-files.js'
import { stampPath } from '../stamp.js'
import type { NodeBaseline } from './regressions.js'

/**
 * Stored on a machine from before a change until its smoke test has a result. Without it, the run
 * after a killed one would find the new files in place, and go on to the next node.
 */
export interface SmokeTestRecord {
  previous: PreviousFile[]
  baseline: NodeBaseline
}

/**
 * The record's path for each phase. On a control plane, the first phase configures containerd, and
 * the second the kubelet.
 */
export const configSmokeTestPaths = {
  'machines/configure': stampPath('trial-configure'),
  'control-plane/start': stampPath('trial-start'),
} as const

/** Stores the `NodeBaseline` from before new binaries, until their smoke test has passed. */
export const binarySmokeTestPath = stampPath('trial-programs')

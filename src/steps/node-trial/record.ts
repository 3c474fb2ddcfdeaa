import type { PreviousFile } from '../edits/previous-files.js'
import { stampPath } from '../stamp.js'
import type { NodeBaseline } from './effects.js'

/**
 * On a machine from before its change until the verdict. Without it, the run after a killed one
 * would find the new files in place, and go on to the next node.
 */
export interface OpenTrial {
  previous: PreviousFile[]
  baseline: NodeBaseline
}

/** By phase. On a control plane, the first configures containerd, and the second the kubelet. */
export const trialPaths = {
  'machines/configure': stampPath('trial-configure'),
  'control-plane/start': stampPath('trial-start'),
} as const

/** Has the `NodeBaseline` from before new programs, until their verdict. */
export const programsTrialPath = stampPath('trial-programs')

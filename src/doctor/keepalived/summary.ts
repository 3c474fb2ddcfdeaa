import type { Position } from '../finding.js'

/**
 * What a check tests. `process`: only whether a process runs or a port accepts connections.
 * `request`: whether something responds. `unknown`: the script is not given, or not understood.
 */
export type CheckKind = 'process' | 'request' | 'unknown'

/** A check that an instance really uses: those that keepalived ignores are left out. */
export interface VrrpCheck {
  kind: CheckKind
  intervalMs: number
  /** How long the check waits for a hanging proxy before it fails. */
  timeoutMs: number
  fall: number
  rise: number
  /** 0: a failure leads to the state FAULT. Otherwise it changes the priority. */
  weight: number
}

/** One `vrrp_instance`. A field is undefined if a placeholder hides it. */
export interface VrrpInstance {
  name: string
  at: Position
  /** Without prefix length. */
  addresses: string[]
  routerId: number | undefined
  version: 2 | 3
  advertMs: number
  priority: number | undefined
  preempts: boolean
  interface: string | undefined
  /** Empty with multicast. */
  peers: string[]
  checks: VrrpCheck[]
}

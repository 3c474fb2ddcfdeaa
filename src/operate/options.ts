import type { Emit } from '../model/event.js'
import type { Run } from '../run/journal.js'

/**
 * Options of every command: a function for events, and a signal that requests a stop at the next
 * safe point.
 */
export interface CommandOptions {
  emit: Emit
  signal: AbortSignal
}

/** What a change may do only if the operator says so. */
export interface Permissions {
  /** Replace files and objects that were edited by hand. The edited versions are set aside. */
  overwrite?: boolean | undefined
  /** Continue even if an application loses its last replica, a volume or an address. */
  acceptLoss?: boolean | undefined
}

/**
 * Options of commands that change a cluster. They use `listen` to copy the events of the run to the
 * cluster's journal.
 */
export interface ChangeOptions extends CommandOptions, Permissions, Pick<Run, 'listen'> {
  /** Change nothing, and throw the plan as DryRun. */
  dryRun?: boolean | undefined
}

export interface ProbeOptions {
  /**
   * URLs of applications that are measured, too: http://, https:// or tcp://, with the name of a
   * Service or an address.
   */
  probes?: readonly string[] | undefined
}

export interface PlanOptions extends CommandOptions, Permissions {
  /** Accept hosts with an operating system that was not tested. */
  allowUntestedOs?: boolean
  /**
   * Removed machines that no longer exist. Another host may have their address and refuse the
   * login.
   */
  gone?: readonly string[]
}

export interface ApplyOptions extends ChangeOptions, PlanOptions, ProbeOptions {
  /**
   * How to get the binaries if they are not cached: compile them from Go `modules`, or download
   * upstream `releases`.
   */
  source: 'modules' | 'releases' | 'auto'
  /** Remove hosts that are no longer in the file. */
  removeMachines?: boolean
}

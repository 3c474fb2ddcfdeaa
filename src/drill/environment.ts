import type { CheckResult } from '../model/check.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import type { Timing } from '../model/timing.js'
import type { FaultSpec } from './faults/fault.js'
import type { HostsNow } from './faults/on-hosts.js'
import type { Kernels } from './faults/table.js'
import type { FinalSource } from './final-state.js'
import type { MemberHash } from './history/types.js'
import type { ComputerFacts, Prediction } from './report/drill-report.js'

export type { FinalSource } from './final-state.js'

import type { ActiveFault, OpenOptions } from './faults/active-fault.js'
import type { Measurement, Sink } from './probes/measurement.js'
import type { Interval } from './probes/samples.js'

/**
 * Everything outside of src/drill that a drill uses. operate/commands/drill-environment.ts creates
 * the real one, tests create their own.
 */
export interface DrillEnvironment {
  cluster: Cluster
  timing: Timing
  computer: ComputerFacts
  kernels: Kernels
  /** Observes hosts for the choice of faults. Absent in a lab. */
  hostsNow?(): Promise<HostsNow>
  /** How long this computer was suspended so far. */
  suspendedMs(): number
  /** Machines that may hold the virtual IP. */
  mayHold: readonly string[]
  /** Starts the load clients. They write, so the API must be available. */
  measure(sink: Sink, signal: AbortSignal): Promise<Measurement>
  open(spec: FaultSpec, victims: readonly MachineSpec[], options: OpenOptions): Promise<ActiveFault>
  /**
   * Only in a lab: observes the virtual IP on a machine that will be frozen. Returns the function
   * that ends this.
   */
  watchFromOutside?(machine: string): Promise<() => Promise<Interval[]>>
  /** Prediction for the main class of clients, and limits for the other classes. */
  predict(spec: FaultSpec): { headline: Prediction; budgets: Record<string, number | null> }
  /** Evaluates the named checks once, or all checks when the cluster has calmed down. */
  check(only?: readonly string[]): Promise<CheckResult[]>
  /** Does not wait for the checks in `excused`. */
  waitForChecks(
    deadlineMs: number,
    signal: AbortSignal,
    excused?: ReadonlySet<string>,
  ): Promise<{ ok: boolean; results: CheckResult[] }>
  /** Moves replicas of CoreDNS back that a fault has displaced. Reports a failure as a warning. */
  restoreDns?(signal: AbortSignal): Promise<void>
  /** Sources that can list the stored keys under a prefix after a fault. */
  finalSources(prefix: string): FinalSource[]
  /**
   * Hashes of the stores of all etcd members at the same revision. Empty if they could not be
   * compared.
   */
  hashes(signal: AbortSignal): Promise<MemberHash[]>
  /** Reverts open faults on all machines. Returns a description of each, with its machine. */
  undoOpenFaults(): Promise<{ what: string; ok: boolean }[]>
}

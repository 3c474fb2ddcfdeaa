import type { ClusterObjects } from '../impact/objects.js'
import type { CheckResult } from '../model/check.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import type { Emit } from '../model/event.js'
import type { Timing } from '../model/timing.js'
import type { ActiveFault, OpenOptions } from './faults/active-fault.js'
import type { FaultSpec } from './faults/fault.js'
import type { HostsState } from './faults/host-safety.js'
import type { KernelReleases } from './faults/table.js'
import type { FinalStateSource } from './final-state.js'
import type { MemberHash } from './history/types.js'
import type { Measurement, MeasurementSink } from './probes/measurement.js'
import type { Interval } from './probes/samples.js'
import type { ClientLimit, ComputerFacts, Prediction, Untestable } from './report/drill-report.js'

export type { FinalStateSource } from './final-state.js'

/**
 * A drill's access to the cluster and to this computer. operate/commands/drill-environment.ts
 * creates it for SSH, and kubeconfig/environment.ts for a kubeconfig.
 */
export interface DrillEnvironment {
  cluster: Cluster
  timing: Timing
  /** The computer that runs quorate, and whether the cluster is a lab on it. */
  computer: ComputerFacts
  /** The machines' kernel releases. Faults that need a newer kernel are left out. */
  kernels: KernelReleases
  /** Reads the current host state, which determines the faults that can run. Absent in a lab. */
  readHostsState?(): Promise<HostsState>
  /** Whether the operator turns the machines off and on. */
  hasPowerSwitch?: boolean
  /** Only where others add and remove nodes: these must return from their fault, or be replaced. */
  markLost?(machines: readonly string[]): void
  /** There, between faults: adjusts the checks and the clients, and returns the present cluster. */
  followNodes?(emit: Emit): Promise<Cluster>
  /** What the drill cannot test with its access to the cluster. */
  notApplicable?: Untestable[]
  /** Replaces the calculated limit for the outage of an application. */
  applicationLimitMs?: number | undefined
  /** Whether the API rejects the credentials by now, so that failed requests mean nothing. */
  isLoginRejected?(): boolean
  /** The total time that this computer has spent suspended. */
  suspendedMs(): number
  /** Machines that may hold the virtual IP. */
  mayHold: readonly string[]
  /** Starts the load clients. They write, so the API must be available. */
  measure(sink: MeasurementSink, signal: AbortSignal): Promise<Measurement>
  /** Creates the handle that injects and reverts a fault. Changes nothing yet. */
  open(spec: FaultSpec, victims: readonly MachineSpec[], options: OpenOptions): Promise<ActiveFault>
  /**
   * Only in a lab: watches the virtual IP on a machine that will be frozen. Returns a function that
   * stops the watch.
   */
  watchFromOutside?(machine: string): Promise<() => Promise<Interval[]>>
  /** The predicted outages of the fault's main probe, and of some other probes. */
  predict(spec: FaultSpec): { headline: Prediction; budgets: Record<string, number | null> }
  /** The limit of every client while the fault affects these machines. */
  limitClients(spec: FaultSpec, victims: readonly MachineSpec[]): Record<string, ClientLimit>
  /** False if there is no such Node. Throws if the API fails. */
  isNodeReady(name: string, signal: AbortSignal): Promise<boolean>
  /** The objects that predict the effect of a loss. Omits the kinds that cannot be read. */
  readObjects(signal: AbortSignal): Promise<ClusterObjects>
  /** Runs the named checks once, or all checks after the cluster has settled. */
  check(only?: readonly string[]): Promise<CheckResult[]>
  /** Waits until all checks pass, except those in `tolerated`. */
  waitForChecks(
    deadlineMs: number,
    signal: AbortSignal,
    tolerated?: ReadonlySet<string>,
  ): Promise<{ ok: boolean; results: CheckResult[] }>
  /** Moves back the CoreDNS replicas that a fault displaced. Reports a failure as a warning. */
  restoreDns?(signal: AbortSignal): Promise<void>
  /** Sources that can list the stored keys under a prefix after a fault. */
  finalSources(prefix: string): FinalStateSource[]
  /** Each etcd member's store hash at a common revision. Empty if they could not be compared. */
  hashes(signal: AbortSignal): Promise<MemberHash[]>
  /** Reverts leftover faults on all machines. Returns a description of each, with its machine. */
  undoOpenFaults(): Promise<{ what: string; ok: boolean }[]>
}

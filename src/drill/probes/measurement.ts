import type { Load } from '../../model/event.js'
import type { Operation, WatchEvent } from '../history/types.js'
import type { Applications } from './application/applications.js'
import type { Roles } from './roles.js'
import type { Interval, Series } from './samples.js'

/** Receives the history records and the non-fatal errors of a running measurement. */
export interface MeasurementSink {
  operation: (operation: Operation) => void
  watchEvent: (event: WatchEvent) => void
  problem: (text: string) => void
}

/** The running measurement: all clients, and the holders of leases and addresses over time. */
export interface Measurement {
  readonly load: Load
  /** Absent without probes. `series` includes their requests. */
  readonly applications?: Pick<Applications, 'requireReady'>
  /** Starts a new set of keys. Resolves with their prefix. */
  beginSet(set: string): Promise<{ prefix: string }>
  /**
   * Ends the operations. Resolves with the watches that did not receive all events, although they
   * had this long to open.
   */
  endSet(openWithinMs: number): Promise<string[]>
  /** Cuts or restores the route from the clients outside the cluster to the endpoint. */
  cutPath(isCut: boolean): Promise<void>
  /**
   * If the external clients reach the cluster through one of its machines, moves them to a machine
   * that is not in this list.
   */
  avoid?(machines: readonly string[]): void
  series(fromMs: number, toMs: number): Series[]
  /**
   * `unseen`: when a machine may have had the virtual IP unnoticed. The period since its last
   * report ends now.
   */
  intervals(): {
    owners: Interval[]
    unseen: Interval[]
    leaders: { name: string; intervals: Interval[] }[]
  }
  roles(): Promise<Roles>
  /** Deletes records before this time. */
  forget(beforeMs: number): void
  /** Sources that cannot be observed now. */
  blind(): string[]
  /** Resolves with the reason when the measurement has ended. */
  readonly ended: Promise<string>
  stop(): Promise<void>
}

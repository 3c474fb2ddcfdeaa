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
  /** This computer or the cluster has no capacity for more than the lowest request rate. */
  readonly isAtLowestRate: boolean
  /** Set if the user's applications are probed (`--probe`). `series` includes their requests. */
  readonly applications?: Pick<Applications, 'requireReady'>
  /** Starts reading and writing a fresh set of ConfigMaps. Resolves with their name prefix. */
  beginSet(set: string): Promise<{ prefix: string }>
  /**
   * Stops reading and writing the set. Resolves with the names of the watchers that missed events.
   * A disconnected watcher gets `openWithinMs` to reconnect.
   */
  endSet(openWithinMs: number): Promise<string[]>
  /** Cuts or restores the route from the clients outside the cluster to the endpoint. */
  cutPath(isCut: boolean): Promise<void>
  /**
   * If the external clients reach the cluster through one of its machines, moves them to a machine
   * that is not in this list.
   */
  avoid?(machines: readonly string[]): void
  /** The results of the requests that were due in this period, by kind of client. */
  series(fromMs: number, toMs: number): Series[]
  /**
   * Which machine had which role when. `owners` are the virtual IP holders. `unseen` are sampling
   * gaps, in which a machine may have had it unnoticed, including the time since its last report.
   */
  intervals(): {
    owners: Interval[]
    unseen: Interval[]
    leaders: { name: string; intervals: Interval[] }[]
  }
  roles(): Promise<Roles>
  /** Deletes records before this time. */
  forget(beforeMs: number): void
  /** Describes the samplers that deliver no data now, such as "addresses of lb-1". */
  listUnresponsiveSamplers(): string[]
  /** Resolves with the reason when the measurement has ended. */
  readonly ended: Promise<string>
  stop(): Promise<void>
}

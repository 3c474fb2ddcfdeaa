// Tells whether a machine is running, without trusting its power switch.

import { randomUUID } from 'node:crypto'
import { monotonicMs } from '../../../base/clock.js'
import { discardError } from '../../../base/trace.js'
import { type RetryOptions, until } from '../../../base/until.js'
import { ApiError, type KubernetesClient } from '../../../client/kubernetes.js'
import {
  getNodeRenewIntervalMs,
  type Lease,
  nodeLeasesPath,
} from '../../../client/kubernetes-lease.js'
import type { Node } from '../../../client/kubernetes-node.js'
import { readBootId } from '../../../machine/boot-id.js'
import type { Fleet } from '../../../machine/fleet.js'
import type { PowerRecord } from './power-records.js'

export interface Heartbeat {
  /** Keeps changing while the machine runs. */
  id: string
  bootId: string
  /** Of the Node, if the heartbeat is its Lease. */
  uid?: string | undefined
  /** The longest time for which `id` stays the same on a running machine. */
  timeoutMs: number
}

export interface HeartbeatSource {
  /** Describes the evidence that a machine has stopped. */
  evidence: string
  /** Applies until a heartbeat has been read. */
  timeoutMs: number
  read(machine: string): Promise<Heartbeat | undefined>
}

const readTimeoutMs = 2000
const sshTimeoutMs = 6000

export const createSshHeartbeats = (fleet: Fleet): HeartbeatSource => ({
  evidence: 'SSH does not respond',
  timeoutMs: sshTimeoutMs,
  read: async (machine) => {
    const bootId = await readBootId(fleet.machine(machine), sshTimeoutMs - 1000)
    return bootId ? { id: randomUUID(), bootId, timeoutMs: sshTimeoutMs } : undefined
  },
})

/** Allows for a slow renewal, and for a failed request to read it. */
const leaseMarginMs = 6000

export const createLeaseHeartbeats = (
  getClient: () => Promise<KubernetesClient>,
): HeartbeatSource => ({
  evidence: 'the API shows no renewal of its Lease',
  timeoutMs: 10_000 + leaseMarginMs,
  read: async (machine) => {
    const client = await getClient()
    const options = { deadlineMs: readTimeoutMs }
    const lease = await client.get<Lease>(`${nodeLeasesPath}/${machine}`, options)
    const node = await client.get<Node>(`/api/v1/nodes/${machine}`, options)

    const id = lease.spec?.renewTime
    const bootId = node.status?.nodeInfo?.bootID
    const timeoutMs = getNodeRenewIntervalMs(lease) + leaseMarginMs
    return id && bootId ? { id, bootId, uid: node.metadata.uid, timeoutMs } : undefined
  },
})

/** `running` means with the previous boot ID. `unauthorized`: the login has expired. */
export type MachineState = 'running' | 'stopped' | 'rebooted' | 'unauthorized' | 'unknown'

/** Follows the heartbeats of one machine from the moment of its creation. */
export class HeartbeatWatch {
  lastBeatMs = monotonicMs()
  #last: Heartbeat | undefined
  #beatingSinceMs: number | undefined
  #authorizedMs = monotonicMs()

  constructor(
    private readonly source: HeartbeatSource,
    private readonly record: PowerRecord,
  ) {}

  get timeoutMs(): number {
    return (this.#last ?? this.source).timeoutMs
  }

  async poll(): Promise<MachineState> {
    const heartbeat = await this.#read()
    const nowMs = monotonicMs()
    if (nowMs - this.#authorizedMs > 2 * this.timeoutMs) return 'unauthorized'

    const { bootId } = this.record
    if (heartbeat && bootId && heartbeat.bootId !== bootId) return 'rebooted'
    if (heartbeat) this.#record(heartbeat, nowMs)
    if (nowMs - this.lastBeatMs > this.timeoutMs) return 'stopped'

    // One heartbeat is not enough: a kubelet can renew its Lease before it reports a new boot ID.
    const beatingMs = this.lastBeatMs - (this.#beatingSinceMs ?? this.lastBeatMs)
    return beatingMs >= this.timeoutMs ? 'running' : 'unknown'
  }

  /** Returns the first of these states, or the last state at the deadline. */
  waitFor(
    states: readonly MachineState[],
    options: Omit<RetryOptions, 'everyMs'>,
  ): Promise<MachineState> {
    let state: MachineState = 'unknown'

    const pollOnce = async (): Promise<MachineState | undefined> => {
      state = await this.poll()
      return states.includes(state) ? state : undefined
    }

    return until({ ...options, everyMs: this.timeoutMs / 20 }, pollOnce, () => state)
  }

  async #read(): Promise<Heartbeat | undefined> {
    let heartbeat: Heartbeat | undefined
    try {
      heartbeat = await this.source.read(this.record.machine)
    } catch (error) {
      discardError(error)
      if (error instanceof ApiError && error.status === 401) return undefined
    }

    this.#authorizedMs = monotonicMs()
    return heartbeat && this.#isOfReplacement(heartbeat) ? undefined : heartbeat
  }

  /** A cloud can give the name to a new machine. The same boot ID shows that it has not. */
  #isOfReplacement({ uid, bootId }: Heartbeat): boolean {
    const { machine, nodes } = this.record
    const node = nodes?.lost.find(({ name }) => name === machine)
    return node !== undefined && uid !== node.uid && bootId !== this.record.bootId
  }

  #record(heartbeat: Heartbeat, nowMs: number): void {
    // The age of the first heartbeat is unknown, so it does not count.
    const isNew = this.#last !== undefined && heartbeat.id !== this.#last.id
    this.#last = heartbeat
    if (!isNew) return

    const wasInterrupted = nowMs - this.lastBeatMs > this.timeoutMs
    if (wasInterrupted || this.#beatingSinceMs === undefined) this.#beatingSinceMs = nowMs
    this.lastBeatMs = nowMs
  }
}

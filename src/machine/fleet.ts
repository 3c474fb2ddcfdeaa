import type { Duplex } from 'node:stream'
import type { Machine } from './machine.js'

/**
 * All machines of one cluster and the access to their network. Never call net.connect directly,
 * because a lab's network is a separate namespace.
 */
export interface Fleet {
  machine(name: string): Machine
  /**
   * Opens a TCP connection to a machine's address, the virtual IP, or an external endpoint. Throws
   * machine-port-unreachable after timeoutMs.
   */
  dial(
    host: string,
    port: number,
    options: { timeoutMs: number; signal?: AbortSignal },
  ): Promise<Duplex>
  /**
   * True for a lab on this computer, false for existing hosts. On hosts, the user must confirm a
   * drill by typing the cluster name.
   */
  readonly isLab: boolean
  /**
   * Whether the hosts are reachable only through another host. Then other tools on this computer
   * cannot connect to them directly.
   */
  isBehindProxy?(): Promise<boolean>
  /**
   * Whether `dial` has found that connections must go through SSH. Known after its first
   * connection.
   */
  dialsThroughSsh?(): boolean
  /** Like `dial`, but the connection starts on this machine. */
  dialFrom?(machine: string, ...args: Parameters<Fleet['dial']>): Promise<Duplex>
  /**
   * Calls `check` before each later command and connection. It throws if this process must not
   * change the hosts any more.
   */
  guard?(check: () => void): void
  close(): Promise<void>
}

// The lifecycle hooks that a virtual IP manager (keepalived or Pacemaker) implements for `apply`,
// and the machine access that they get. src/steps/virtual-ip.ts calls them.

import type { Cluster } from '../model/cluster.js'
import type { MachineFacts } from '../model/observed.js'
import type { Timing } from '../model/timing.js'

/**
 * The operations that a virtual IP manager can run on a reachable machine. Each throws if it fails.
 */
export interface Host {
  name: string
  address: string
  /**
   * Runs a script of guest/, and returns its output. The parameters appear in no process list and
   * no error.
   */
  run(script: string, parameters?: Readonly<Record<string, string>>): Promise<string>
  /** Runs a short command. */
  sh(command: string): Promise<void>
  /**
   * Applies the same change to a managed file and to its recorded copy, so that a manual edit is
   * preserved and remains the only difference between the two.
   */
  amend(path: string, change: (text: string) => string): Promise<void>
}

/** A machine of the cluster file. */
export interface Balancer extends Host {
  facts: MachineFacts
  /** Whether `configure` has something to write. */
  isOutdated(): Promise<boolean>
  /** Writes `ownFiles` as the cluster file specifies them. */
  configure(): Promise<void>
}

/** What a manager can access during one step of a change. */
export interface VipContext {
  cluster: Cluster
  timing: Timing
  signal?: AbortSignal | undefined
  /** The services of the manager, in the order of their start. */
  units: readonly string[]
  /** The balancers of the cluster file that respond. */
  balancers(): Promise<Balancer[]>
  /** Any machine of the cluster, also one that leaves. Undefined if it does not respond. */
  hostAt(address: string): Promise<Host | undefined>
}

/**
 * Outstanding work. After an interruption, the function that returned the task returns a task for
 * the remainder.
 */
export interface Task {
  reason: string
  run(): Promise<void>
}

/**
 * How a manager starts, gets and loses balancers, and exchanges the virtual IP with another
 * manager.
 */
export interface VipChanges {
  /** Its main configuration file. */
  config: string
  /** Files that only these functions write, because they must change on all balancers together. */
  ownFiles: readonly string[]
  /** Whether it runs on a machine for this cluster, or would after a boot. */
  isOn(facts: MachineFacts): boolean
  /** The minimum number of existing balancers that must remain, so that new ones can join them. */
  minRemainingBalancers: number
  /** Prepares the existing balancers, before the files of any machine change. */
  introduce?: (context: VipContext) => Promise<Task | undefined>
  /** Stops the manager on machines that lose the balancer role, before any files change. */
  release(context: VipContext, previous: readonly Balancer[]): Promise<Task | undefined>
  /** Called before a machine that is being removed from the cluster stops. */
  leave?: (context: VipContext, host: Host) => Promise<void>
  /**
   * Starts the manager on one balancer, if that needs no change to the others. If undefined, its
   * units start together with the proxy.
   */
  start?: (context: VipContext, balancer: Balancer) => Promise<void>
  /** Returns the remaining work, once all balancers have their files and their proxy. */
  settle(context: VipContext): Promise<Task | undefined>
  /**
   * Takes over the virtual IP when the cluster switches to this manager. `stepAside` is the old
   * manager's. Returns the names of the balancers that now hold an address.
   */
  claim(context: VipContext, stepAside: (host: Host) => Promise<void>): Promise<string[]>
  /** Makes the old manager stop adding or removing addresses on this one machine. */
  stepAside(context: VipContext, host: Host): Promise<void>
  /**
   * Stops the manager permanently. The addresses stay on the machines in `keeping`, where the new
   * manager holds them.
   */
  retire(
    context: VipContext,
    balancers: readonly Balancer[],
    keeping: readonly string[],
  ): Promise<void>
}

/** The addresses of `desired` that a machine had when its facts were collected. */
export const listHeldAddresses = (
  { facts }: Pick<Balancer, 'facts'>,
  desired: readonly string[],
): string[] =>
  desired.filter((address) =>
    Object.values(facts.addresses).some((cidrs) =>
      cidrs.some((cidr) => cidr.split('/')[0] === address),
    ),
  )

export const joinHostNames = (hosts: readonly Pick<Host, 'name'>[]): string =>
  hosts.map(({ name }) => name).join(' and ')

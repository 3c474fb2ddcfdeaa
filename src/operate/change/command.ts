// The interface between a command that changes a cluster and `runChange` (path.ts), which runs it.
// Guards are the functions that can refuse a change before its first step.

import type { CheckResult } from '../../model/check.js'
import type { Cluster } from '../../model/cluster.js'
import type { Plan } from '../../model/plan.js'
import type { Problem } from '../../model/problem.js'
import type { CommandOptions } from '../options.js'
import type { StateDir } from '../state/state.js'
import type { ChangeContext } from './context.js'

/** What the operator asks for. It decides which guards apply. */
export interface Intent {
  /**
   * - `apply` makes the cluster match its file.
   * - `restore` does the same, with the data of a backup.
   * - `maintenance` takes machines out of service.
   * - `operation` interrupts nothing.
   * - `drill` injects faults.
   * - `removal` deletes the cluster.
   *
   * Only the first two apply the cluster file.
   */
  kind: 'apply' | 'restore' | 'maintenance' | 'operation' | 'drill' | 'removal'
  /** The cluster file as the operator named it, for hints. */
  file?: string | undefined
  /** The machines that the operator named. */
  machines?: readonly string[]
  /**
   * Machines that the command stops entirely, one batch after another, unless they are unreachable
   * workers.
   */
  stoppedMachines?: readonly string[]
  /** The command can repair the machines that it changes, so it waits until they serve. */
  canRepair?: boolean
  /** The operator accepts a temporary outage of a cluster function, such as etcd. */
  force?: boolean
  /** Machines that may leave the cluster. Default: none. */
  leaving?: readonly string[] | 'any'
  /** How the Kubernetes version may change. Default: not at all. */
  version?: 'newer' | 'any'
  /** The command changes only keys, so it must neither complete nor roll back another change. */
  onlyKeys?: boolean
  /** The command only renews certificates, so it does not wait for unrelated failures to end. */
  onlyRenews?: boolean
  /** All checks must pass beforehand, on all machines. */
  needsHealth?: boolean
  /** The command deletes data, so the operator must have typed the name of the cluster. */
  confirmation?: { typed: string | undefined }
}

/**
 * The part of a command that is enough for a preview. None of its functions changes the cluster.
 */
export interface Proposal<Options extends CommandOptions = CommandOptions> {
  intent: Intent
  /**
   * Stores the keys that identify the machines in the local state. A preview passes a copy of the
   * state.
   */
  takeKeys?: (state: StateDir) => Promise<void>
  /** Completes the desired spec with what depends on the baseline. Its machines stay the same. */
  complete?: ((context: ChangeContext<Options>) => Promise<Cluster>) | undefined
  /** Plans the steps, with their differences and losses. */
  plan?: (context: ChangeContext<Options>) => Promise<Plan>
  /** Finds reasons to refuse that are specific to this command. */
  validate?: (context: ChangeContext<Options>) => Promise<Problem[]>
  /**
   * Runs the checks that `run` makes before its first change, and throws the same problems. A dry
   * run calls it in place of `run`, so that the real command does not pay for them twice.
   */
  checkPreconditions?: (context: ChangeContext<Options>) => Promise<unknown>
  /**
   * Runs after the work, and warns of differences between the files and the cluster that the
   * command did not apply.
   */
  warnOfUnapplied?: ((context: ChangeContext<Options>) => Promise<void>) | undefined
}

/** Result of a change, for its last event. */
export interface ChangeOutcome {
  /** How many steps or objects were changed. */
  changed: number
  /** Default: true. */
  ok?: boolean
  /** Results of the command's final checks, if it ran any. */
  checks?: readonly CheckResult[]
}

/** A command that changes a cluster. `runChange` in path.ts takes it through locks and guards. */
export interface Command<Result, Options extends CommandOptions> extends Proposal<Options> {
  /** The command name, as it appears in events and locks. */
  verb: string
  /**
   * Does the work. `plan` is the plan that the guards accepted. A cluster whose API has never been
   * up has none, because nobody depends on it.
   */
  run: (context: ChangeContext<Options>, plan: Plan | undefined) => Promise<Result>
  getOutcome: (result: Result) => ChangeOutcome
}

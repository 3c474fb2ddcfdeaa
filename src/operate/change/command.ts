import type { CheckResult } from '../../model/check.js'
import type { Plan } from '../../model/plan.js'
import type { Problem } from '../../model/problem.js'
import type { CommandOptions } from '../options.js'
import type { StateDir } from '../state/state.js'
import type { Context } from './context.js'

/** What the operator asks for. It decides which guards apply. */
export interface Intent {
  /**
   * `apply` makes the cluster match its file, `restore` does so with other data. The others leave
   * the file alone: `maintenance` takes machines out of service, `operation` interrupts nothing,
   * `drill` injects faults, `removal` ends the cluster.
   */
  kind: 'apply' | 'restore' | 'maintenance' | 'operation' | 'drill' | 'removal'
  /** The cluster file as the operator named it, for remedies. */
  file?: string | undefined
  /** The machines that the operator named. */
  machines?: readonly string[]
  /** Machines that the command stops entirely, one batch after another, unless they are absent. */
  stops?: readonly string[]
  /** The command can repair the machines that it changes, so it waits until they serve. */
  repairs?: boolean
  /** The operator accepts that the cluster loses a function meanwhile. */
  force?: boolean
  /** Machines that may leave the cluster. Default: none. */
  leaving?: readonly string[] | 'any'
  /** How the version of Kubernetes may change. Default: not at all. */
  version?: 'newer' | 'any'
  /** The command changes only keys, so it must neither complete nor revert another change. */
  onlyKeys?: boolean
  /** All checks must pass before, on all machines. */
  needsHealth?: boolean
  /** The command deletes data, so the operator must have typed the name of the cluster. */
  confirmation?: { typed: string | undefined }
}

/** What a command would do. No function changes anything. */
export interface Proposal<Options extends CommandOptions = CommandOptions> {
  intent: Intent
  /**
   * Gives this computer the keys by which the machines are identified. A preview gives them to a
   * copy of the state.
   */
  takeKeys?: (state: StateDir) => Promise<void>
  /** The steps, with their differences and losses. */
  plan?: (context: Context<Options>) => Promise<Plan>
  /** Reasons against the command that only it can find. */
  validate?: (context: Context<Options>) => Promise<Problem[]>
  /**
   * After the work: warns of differences between the files and the cluster that the command has
   * left alone.
   */
  warnOfRest?: ((context: Context<Options>) => Promise<void>) | undefined
}

/** Result of a change, for its last event. */
export interface Outcome {
  changed: number
  /** Default: true. */
  ok?: boolean
  /** The checks with which the command ended, if it has any. */
  checks?: readonly CheckResult[]
}

export interface Command<Result, Options extends CommandOptions> extends Proposal<Options> {
  verb: string
  /**
   * `plan` is the one that the guards have seen. Nobody depends on a cluster that never served, so
   * that has none.
   */
  run: (context: Context<Options>, plan: Plan | undefined) => Promise<Result>
  outcomeOf: (result: Result) => Outcome
}

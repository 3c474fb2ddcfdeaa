import { describeError } from '../base/reason.js'
import type { CheckResult } from '../model/check.js'
import type { Cluster } from '../model/cluster.js'
import { type Condition, hasLogin, withLogins } from '../model/condition.js'
import type { Observed } from '../model/observed.js'
import { type Problem, problem } from '../model/problem.js'
import type { ProblemName } from '../model/problem-codes.js'
import type { Live } from '../observe/live.js'
import type { Part } from '../observe/parts.js'
import { fencedWorkers } from './fenced.js'

/**
 * `machine`: the first place to investigate. `machines`: all that the failure is about; default:
 * only `machine`.
 */
interface Details {
  machine?: string
  machines?: readonly string[]
  severity?: Problem['severity']
  data?: Problem['data']
}

/** Result of evaluating a check. */
export type Evaluation =
  | { verdict: 'True'; evidence: string; notes?: string[] }
  | ({ verdict: 'False' | 'Unknown'; evidence: string; problemName: ProblemName } & Details)

/** A statement about the live cluster. It is true, false, or unknown if it could not be checked. */
export interface Check {
  /** Area and name, separated by a slash. */
  id: string
  /** The statement, as text for users. */
  claim: string
  /** The facts that it needs. If one of them could not be collected, the check is Unknown. */
  needs: readonly Part[]
  /**
   * Facts that can excuse a failure. They are collected too, but the check is evaluated without
   * them if necessary.
   */
  uses: readonly Part[]
  /**
   * While waiting: claims that must hold before this one is checked, because it cannot hold
   * earlier.
   */
  after: readonly string[]
  /** Once true, it stays true without further checks while the other checks are awaited. */
  steady: boolean
  /** Reported by `check` and `status`, but no change, upgrade or drill waits for it. */
  advice: boolean
  /**
   * Whether only the user can repair a failure. A change does not wait for it if it existed before.
   */
  userRepairs(cluster: Cluster): boolean
  /** Whether the cluster has the component at all. Otherwise the check is not mentioned. */
  applies(cluster: Cluster): boolean
  /** What its test needs. Without that, it is shown as not applicable. */
  requires: readonly Condition[]
  evaluate(cluster: Cluster, observed: Observed, live?: Live): CheckResult
}

interface Draft {
  id: string
  claim: string
  needs: readonly Part[]
  uses?: readonly Part[]
  after?: readonly string[]
  steady?: boolean
  advice?: boolean
  userRepairs?: (cluster: Cluster) => boolean
  applies?: (cluster: Cluster) => boolean
  requires?: readonly Condition[]
  judge: (cluster: Cluster, observed: Observed, live: Live) => Evaluation
}

export const checkPassed = (evidence: string): Evaluation => ({ verdict: 'True', evidence })

/** Adds what the operator should know although the check passes. */
export const withNote = (evaluation: Evaluation, note: string | undefined): Evaluation =>
  note && evaluation.verdict === 'True'
    ? { ...evaluation, notes: [...(evaluation.notes ?? []), note] }
    : evaluation

/** The check is false. */
export const checkFailed = (
  problemName: ProblemName,
  evidence: string,
  rest: Details = {},
): Evaluation => ({
  verdict: 'False',
  evidence,
  problemName,
  ...rest,
})

/** check-not-observed: the check could not be checked. This never counts as true. */
export const checkUnknown = (
  evidence: string,
  machine?: string,
  machines?: readonly string[],
): Evaluation => ({
  verdict: 'Unknown',
  evidence,
  problemName: 'check-not-observed',
  ...(machine ? { machine } : {}),
  ...(machines ? { machines } : {}),
})

const resultOf = (draft: Draft, evaluation: Evaluation): CheckResult => {
  const { id, claim } = draft
  const { verdict, evidence } = evaluation
  if (evaluation.verdict === 'True') {
    return {
      id,
      claim,
      verdict,
      evidence,
      ...(evaluation.notes ? { notes: evaluation.notes } : {}),
    }
  }

  const { machine, machines = machine ? [machine] : [], problemName, severity, data } = evaluation
  return {
    id,
    claim,
    verdict,
    evidence,
    problem: problem(
      problemName,
      { id, claim, evidence, ...(machine ? { machine } : {}), ...data },
      { ...(machine ? { machine } : {}), ...(severity ? { severity } : {}) },
    ),
    ...(machine ? { machine } : {}),
    ...(machines.length > 0 ? { machines: [...machines] } : {}),
  }
}

/** Parts with facts of workers. */
const ofWorkers: readonly Part[] = [
  'machines',
  'balancers',
  'entries',
  'certificate-files',
  'nodes',
  'pods',
  'probes',
  'node-services',
  'startup',
]

const judgesWorkers = ({ needs }: Draft): boolean => needs.some((part) => ofWorkers.includes(part))

const evaluateInService = (
  draft: Draft,
  cluster: Cluster,
  observed: Observed,
  live: Live,
): Evaluation => {
  const fenced = judgesWorkers(draft) ? fencedWorkers(cluster, observed) : []
  if (fenced.length === 0) return draft.judge(cluster, observed, live)

  const machines = cluster.machines.filter(({ name }) => !fenced.includes(name))
  return withNote(
    draft.judge({ ...cluster, machines }, observed, live),
    `fenced, and not checked: ${listed(fenced)}`,
  )
}

/** Parts that commands on the machines collect. */
const overSsh: readonly Part[] = [
  'machines',
  'etcd-disks',
  'balancers',
  'certificate-files',
  'node-services',
]

const evaluateWithLogins = (
  draft: Draft,
  cluster: Cluster,
  observed: Observed,
  live: Live,
): Evaluation => {
  const closed = cluster.machines.flatMap(({ name }) => (hasLogin(cluster, name) ? [] : [name]))
  if (closed.length === 0 || !draft.needs.some((part) => overSsh.includes(part))) {
    return evaluateInService(draft, cluster, observed, live)
  }

  return withNote(
    evaluateInService(draft, withLogins(cluster), observed, live),
    `no login, and checked only through the API: ${listed(closed)}`,
  )
}

/**
 * Creates a check. If `judge` throws because of unexpected facts, the check is Unknown and the
 * check continues.
 */
export const defineCheck = (draft: Draft): Check => ({
  id: draft.id,
  claim: draft.claim,
  needs: draft.needs,
  uses: [
    ...(draft.uses ?? []),
    ...(judgesWorkers(draft) && !draft.needs.includes('nodes') ? (['nodes'] as const) : []),
  ],
  after: draft.after ?? [],
  steady: draft.steady ?? false,
  advice: draft.advice ?? false,
  userRepairs: draft.userRepairs ?? (() => false),
  applies: draft.applies ?? (() => true),
  requires: draft.requires ?? [],
  evaluate: (cluster, observed, live = {}) => {
    const blind = draft.needs
      .map((part) => observed.unseen?.[part])
      .find((reason) => reason !== undefined)
    if (blind !== undefined) return resultOf(draft, checkUnknown(blind))

    try {
      return resultOf(draft, evaluateWithLogins(draft, cluster, observed, live))
    } catch (error) {
      return resultOf(draft, checkUnknown(`the facts could not be read: ${describeError(error)}`))
    }
  },
})

/** State of one of several things that must all be correct. */
export type Finding = {
  name: string
  state: 'fine' | 'wrong' | 'unseen'
  text: string
  machine?: string
  data?: Problem['data']
}

export const fine = (name: string, text = ''): Finding => ({ name, state: 'fine', text })

export const wrong = (
  name: string,
  text: string,
  rest: { machine?: string; data?: Problem['data'] } = {},
): Finding => ({
  name,
  state: 'wrong',
  text,
  ...rest,
})

export const notSeen = (name: string, text = 'not checked'): Finding => ({
  name,
  state: 'unseen',
  text,
})

/**
 * `stateOf('etcd', 'connection refused')`: "etcd is not running (connection refused)". Then nothing
 * listens on the port.
 */
export const stateOf = (program: string, reason: string): string =>
  `${program} is not ${reason === 'connection refused' ? 'running' : 'ready'} (${reason})`

const most = 4

const joined = (findings: readonly Finding[]): string => {
  const shown = findings
    .slice(0, most)
    .map((finding) => (finding.text ? `${finding.name}: ${finding.text}` : finding.name))
  return findings.length > most
    ? `${shown.join('; ')}; and ${findings.length - most} more`
    : shown.join('; ')
}

const machineOf = (finding: Finding): string => finding.machine ?? finding.name
const machinesOf = (findings: readonly Finding[]): string[] => [...new Set(findings.map(machineOf))]

/**
 * All fine = True, any wrong = False, otherwise any unseen = Unknown. No findings at all = Unknown.
 */
export const evaluateAll = (
  findings: readonly Finding[],
  problemName: ProblemName,
  whenFine: string | ((fine: readonly Finding[]) => string),
  severity?: Problem['severity'],
): Evaluation => {
  const bad = findings.filter((finding) => finding.state === 'wrong')
  const [first] = bad
  if (first) {
    const where = { machine: machineOf(first), machines: machinesOf(bad) }
    return checkFailed(problemName, joined(bad), {
      ...where,
      ...(severity ? { severity } : {}),
      data: { name: first.name, ...first.data },
    })
  }

  const blind = findings.filter((finding) => finding.state === 'unseen')
  const [hidden] = blind
  if (hidden) return checkUnknown(joined(blind), machineOf(hidden), machinesOf(blind))
  if (findings.length === 0) return checkUnknown('nothing was observed')

  return checkPassed(typeof whenFine === 'string' ? whenFine : whenFine(findings))
}

/** "a, b and c" */
export const listed = (names: readonly string[]): string =>
  names.length < 2 ? (names[0] ?? 'none') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`

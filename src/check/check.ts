// The building blocks of health checks: `defineCheck`, the verdicts, and per-item findings. A check
// reads two sets of facts, `Observed` and `Live`, which src/observe collects in named groups
// (`Part`). A "wait" is a call of `waitForChecks`, which polls checks during a change.

import { connectionRefused, describeError } from '../base/describe-error.js'
import { joinNames } from '../base/join-names.js'
import { toPlainLine } from '../base/plain-line.js'
import type { CheckResult } from '../model/check.js'
import type { Cluster } from '../model/cluster.js'
import { type Condition, hasLogin, withLogins } from '../model/condition.js'
import type { Observed } from '../model/observed.js'
import { buildUncheckedProblem, type Problem } from '../model/problem.js'
import type { ProblemName } from '../model/problem-codes.js'
import type { Placeholder, ProblemData, ProblemNameWith } from '../model/problem-data.js'
import type { Live } from '../observe/live.js'
import type { Part } from '../observe/parts.js'
import { listFencedWorkers } from './fenced.js'
import { withOwnRepair } from './own-repair.js'

interface FailureDetails {
  /** The machine to investigate first. */
  machine?: string
  /** All machines that the failure affects. Default: only `machine`. */
  machines?: readonly string[]
  severity?: Problem['severity']
  data?: Problem['data']
  /** The hint repairs the cause, such as a second manifest of a pod, so it needs no diagnosis. */
  hasOwnRepair?: boolean
}

/** The placeholders that `defineCheck` fills in for every failure. */
export type CheckPlaceholder = 'id' | 'claim' | 'evidence'

/** The details that supply the other placeholders of a problem. */
type RequiredDetails<Name extends ProblemName> = FailureDetails &
  ('machine' extends Placeholder<Name> ? { machine: string } : unknown) &
  (Placeholder<Name> extends CheckPlaceholder | 'machine'
    ? unknown
    : { data: ProblemData<Name, CheckPlaceholder | 'machine'> })

/** A verdict and its evidence. `defineCheck` turns it into the `CheckResult` that users see. */
export type Evaluation =
  | { verdict: 'True'; evidence: string; notes?: string[] }
  | ({ verdict: 'False' | 'Unknown'; evidence: string; problemName: ProblemName } & FailureDetails)

/**
 * A health check of the live cluster. It is a pure function of the facts that src/observe collects
 * in parts (`Part`). Like a Kubernetes condition, its verdict is True, False or Unknown.
 */
export interface Check {
  /** Area and name, such as `etcd/members`. */
  id: string
  /** What is true if the check passes, as text for users. */
  description: string
  /** Required facts. If any of them could not be collected, the verdict is Unknown. */
  needs: readonly Part[]
  /**
   * Optional facts, which can show that a failure is tolerable. They are collected too, but the
   * check is evaluated without them if necessary.
   */
  uses: readonly Part[]
  /** IDs of the checks that must pass before this one can. A wait does not poll it until then. */
  after: readonly string[]
  /** Once the check has passed, a wait does not poll it again. */
  steady: boolean
  /** Reported by `check` and `status`, but no change, upgrade or drill waits for it. */
  isAdvisory: boolean
  /**
   * Whether only the user can repair a failure. A change does not wait for such a check if it was
   * already failing before the change.
   */
  needsManualRepair(cluster: Cluster): boolean
  /** Whether the cluster has the component at all. Otherwise the check is not mentioned. */
  applies(cluster: Cluster): boolean
  /** Preconditions. If one is not met, the check is shown as not applicable. */
  requires: readonly Condition[]
  evaluate(cluster: Cluster, observed: Observed, live?: Live): CheckResult
}

/** The argument of `defineCheck`. `Check` documents the fields. */
interface CheckDefinition {
  id: string
  description: string
  needs: readonly Part[]
  uses?: readonly Part[]
  after?: readonly string[]
  steady?: boolean
  isAdvisory?: boolean
  needsManualRepair?: (cluster: Cluster) => boolean
  applies?: (cluster: Cluster) => boolean
  requires?: readonly Condition[]
  evaluate: (cluster: Cluster, observed: Observed, live: Live) => Evaluation
}

export const checkPassed = (evidence: string): Evaluation => ({ verdict: 'True', evidence })

/** Adds what the operator should know although the check passes. */
export const withNote = (evaluation: Evaluation, note: string | undefined): Evaluation =>
  note && evaluation.verdict === 'True'
    ? { ...evaluation, notes: [...(evaluation.notes ?? []), note] }
    : evaluation

interface FailureFactory {
  (problemName: ProblemNameWith<CheckPlaceholder>, evidence: string): Evaluation
  <Name extends ProblemName>(
    problemName: Name,
    evidence: string,
    details: RequiredDetails<Name>,
  ): Evaluation
}

const buildFailure = (
  problemName: ProblemName,
  evidence: string,
  details: FailureDetails = {},
): Evaluation => ({
  verdict: 'False',
  evidence,
  problemName,
  ...details,
})

export const checkFailed: FailureFactory = buildFailure

/** The facts are not sufficient for a verdict. This never counts as a pass. */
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

/** Evidence quotes other programs. This leaves room for four findings with a quotation each. */
const maxEvidenceLength = 1500

const toCheckResult = (definition: CheckDefinition, evaluation: Evaluation): CheckResult => {
  const { verdict } = evaluation
  const evidence = toPlainLine(evaluation.evidence, maxEvidenceLength)
  // `claim` is the key of the description in JSON output and problem texts.
  const identity = { id: definition.id, claim: definition.description }
  const result = { ...identity, verdict, evidence }
  if (evaluation.verdict === 'True') {
    const notes = evaluation.notes?.map((note) => toPlainLine(note, maxEvidenceLength))
    return notes ? { ...result, notes } : result
  }

  const { machine, problemName, severity, data } = evaluation
  const machines = evaluation.machines ?? (machine ? [machine] : [])
  const location = machine ? { machine } : {}
  const problemData = { ...identity, evidence, ...location, ...data }
  const problemOptions = severity ? { ...location, severity } : location

  const failure = {
    ...result,
    problem: buildUncheckedProblem(problemName, problemData, problemOptions),
    ...location,
    ...(machines.length > 0 ? { machines: [...machines] } : {}),
  }

  return evaluation.hasOwnRepair ? withOwnRepair(failure) : failure
}

/** The parts that contain facts about workers. */
const workerParts: readonly Part[] = [
  'machines',
  'balancers',
  'entries',
  'certificate-files',
  'nodes',
  'pods',
  'probes',
  'node-services',
  'name-servers',
  'startup',
  'components',
]

const coversWorkers = ({ needs }: CheckDefinition): boolean =>
  needs.some((part) => workerParts.includes(part))

/** Skips the workers that the user has fenced (taken out of service), and says so in a note. */
const evaluateWithoutFencedWorkers = (
  definition: CheckDefinition,
  cluster: Cluster,
  observed: Observed,
  live: Live,
): Evaluation => {
  const fenced = coversWorkers(definition) ? listFencedWorkers(cluster, observed) : []
  if (fenced.length === 0) return definition.evaluate(cluster, observed, live)

  const machines = cluster.machines.filter(({ name }) => !fenced.includes(name))
  const evaluation = definition.evaluate({ ...cluster, machines }, observed, live)
  return withNote(evaluation, `fenced, and not checked: ${formatNameList(fenced)}`)
}

/** The parts that are collected by running commands on the machines. */
const sshParts: readonly Part[] = [
  'machines',
  'etcd-disks',
  'balancers',
  'certificate-files',
  'node-services',
]

/** A check that needs SSH skips the machines that quorate cannot log in to. */
const evaluateWithLogins = (
  definition: CheckDefinition,
  cluster: Cluster,
  observed: Observed,
  live: Live,
): Evaluation => {
  const withoutLogin = cluster.machines
    .map(({ name }) => name)
    .filter((name) => !hasLogin(cluster, name))
  const needsSsh = definition.needs.some((part) => sshParts.includes(part))
  if (withoutLogin.length === 0 || !needsSsh) {
    return evaluateWithoutFencedWorkers(definition, cluster, observed, live)
  }

  const evaluation = evaluateWithoutFencedWorkers(definition, withLogins(cluster), observed, live)
  return withNote(
    evaluation,
    `no login, and checked only through the API: ${formatNameList(withoutLogin)}`,
  )
}

/** A check that covers workers also reads the Nodes, to learn which workers are fenced. */
const listOptionalParts = (definition: CheckDefinition): Part[] => {
  const parts = [...(definition.uses ?? [])]
  if (coversWorkers(definition) && !definition.needs.includes('nodes')) parts.push('nodes')
  return parts
}

/**
 * Creates a check from its definition. If the definition's `evaluate` throws because of unexpected
 * facts, the verdict is Unknown and the other checks still run.
 */
export const defineCheck = (definition: CheckDefinition): Check => ({
  id: definition.id,
  description: definition.description,
  needs: definition.needs,
  uses: listOptionalParts(definition),
  after: definition.after ?? [],
  steady: definition.steady ?? false,
  isAdvisory: definition.isAdvisory ?? false,
  needsManualRepair: definition.needsManualRepair ?? (() => false),
  applies: definition.applies ?? (() => true),
  requires: definition.requires ?? [],
  evaluate: (cluster, observed, live = {}) => {
    const collectionError = definition.needs
      .map((part) => observed.unseen?.[part])
      .find((reason) => reason !== undefined)
    if (collectionError !== undefined) {
      return toCheckResult(definition, checkUnknown(collectionError))
    }

    try {
      return toCheckResult(definition, evaluateWithLogins(definition, cluster, observed, live))
    } catch (error) {
      return toCheckResult(
        definition,
        checkUnknown(`the facts could not be read: ${describeError(error)}`),
      )
    }
  },
})

export type OptionalData = Problem['data'] | undefined

/**
 * The state of one item, such as a machine or an etcd member, in a check that covers several. The
 * `data` of a failure has values for the placeholders in the problem's texts.
 */
export type Finding<Data extends OptionalData = OptionalData> = {
  name: string
  text: string
  /** The machine to which a failure is attributed. Default: `name`. */
  machine?: string
} & ({ state: 'ok' | 'unknown' } | { state: 'failed'; data: Data })

/** The placeholders that `evaluateFindings` fills in. */
export type FindingPlaceholder = CheckPlaceholder | 'machine' | 'name'

type FindingData<Name extends ProblemName> =
  Placeholder<Name> extends FindingPlaceholder
    ? OptionalData
    : ProblemData<Name, FindingPlaceholder>

export const findingOk = (name: string, text = ''): Finding<never> => ({ name, state: 'ok', text })

export const findingFailed = <Data extends OptionalData = undefined>(
  name: string,
  text: string,
  details: { machine?: string; data?: Data } = {},
): Finding<NoInfer<Data>> => ({
  name,
  state: 'failed',
  text,
  ...details,
  data: details.data as Data,
})

export const findingUnknown = (name: string, text = 'not checked'): Finding<never> => ({
  name,
  state: 'unknown',
  text,
})

/**
 * For example "etcd is not running (connection refused)". A refused connection means that nothing
 * listens on the port; any other reason is reported as "not ready".
 */
export const describeNotReady = (component: string, reason: string): string =>
  `${component} is not ${reason === connectionRefused ? 'running' : 'ready'} (${reason})`

const maxShownFindings = 4

const formatFindings = (findings: readonly Finding[]): string => {
  const summary = findings
    .slice(0, maxShownFindings)
    .map(({ name, text }) => (text ? `${name}: ${text}` : name))
    .join('; ')

  const omittedCount = findings.length - maxShownFindings
  return omittedCount > 0 ? `${summary}; and ${omittedCount} more` : summary
}

const getMachine = (finding: Finding): string => finding.machine ?? finding.name

const listMachines = (findings: readonly Finding[]): string[] => [
  ...new Set(findings.map(getMachine)),
]

/**
 * Combines findings into one verdict: False if any has failed, otherwise Unknown if any is unknown
 * or there are none, otherwise True.
 */
export const evaluateFindings = <Name extends ProblemName>(
  findings: readonly Finding<FindingData<NoInfer<Name>>>[],
  problemName: Name,
  passEvidence: string | ((findings: readonly Finding[]) => string),
  severity?: Problem['severity'],
): Evaluation => {
  if (findings.length === 0) return checkUnknown('nothing was observed')

  const failures = findings.filter((finding) => finding.state === 'failed')
  const [firstFailure] = failures
  if (firstFailure) {
    return buildFailure(problemName, formatFindings(failures), {
      machine: getMachine(firstFailure),
      machines: listMachines(failures),
      ...(severity ? { severity } : {}),
      data: { name: firstFailure.name, ...firstFailure.data },
    })
  }

  const unknowns = findings.filter((finding) => finding.state === 'unknown')
  const [firstUnknown] = unknowns
  if (firstUnknown) {
    return checkUnknown(formatFindings(unknowns), getMachine(firstUnknown), listMachines(unknowns))
  }

  return checkPassed(typeof passEvidence === 'string' ? passEvidence : passEvidence(findings))
}

export const formatFindingNames = (findings: readonly Finding[]): string =>
  formatNameList(findings.map(({ name }) => name))

/** Formats names as "a, b and c", and an empty list as "none". */
export const formatNameList = (names: readonly string[]): string => joinNames(names) || 'none'

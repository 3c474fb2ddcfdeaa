import { causesOf, dependsOn, weaknessesOf } from './application-causes.js'
import type {
  ApplicationFacts,
  ApplicationReport,
  ApplicationResult,
} from './application-report.js'
import type { FaultReport, ProbeResult } from './drill-report.js'
import { count, listed, milliseconds, plural } from './format.js'
import { returnedInTime, samplesOf } from './verdict.js'

type Fault = Pick<FaultReport, 'control' | 'victim' | 'domains' | 'times' | 'effectProof'>
type Evaluated = Pick<ApplicationResult, 'verdict' | 'says'>

const evaluateOutage = (
  facts: ApplicationFacts,
  fault: Fault,
  result: ProbeResult,
  limitMs: number,
): Evaluated => {
  const failed = `${count(result.failed)} of ${plural(result.total, 'request')} failed`
  const during = `${failed} during ${milliseconds(result.spanMs)}`
  const lostMachines = fault.domains.flatMap(({ kind, name }) => (kind === 'machine' ? [name] : []))
  if (fault.control === 'must-hold') {
    return { verdict: 'not-evaluated', says: `${failed} without any fault` }
  }
  if (result.returnedMs === undefined) {
    return { verdict: 'fail', says: `${during}, and it did not recover` }
  }
  if (!returnedInTime(fault, result)) {
    return { verdict: 'fail', says: `${during}, until the fault was reverted` }
  }
  if (dependsOn(facts, lostMachines)) {
    return { verdict: 'fail', says: `${during}, until ${listed(lostMachines)} returned` }
  }

  return {
    verdict: result.spanMs > limitMs + result.uncertaintyMs ? 'fail' : 'pass',
    says: `${during}, limit ${milliseconds(limitMs)}`,
  }
}

/**
 * The verdict of one application in one fault. It passes if it served again within the limit and
 * without what the fault took. The verdict of the fault itself is about the cluster and does not
 * depend on it.
 */
export const evaluateApplication = (
  facts: ApplicationFacts,
  fault: Fault,
  measured: ProbeResult[],
  limitMs: number,
): ApplicationResult => {
  const [result, undo] = measured
  const [tooFew] = samplesOf(result)
  const isDisturbed = fault.control !== 'must-hold' && measured.some(({ failed }) => failed > 0)

  const common = {
    url: facts.url,
    limitMs,
    measured,
    causes: isDisturbed ? causesOf(facts, fault.victim.machines) : [],
  }

  if (!result || tooFew) return { ...common, verdict: 'not-evaluated', says: tooFew?.says ?? '' }
  if (!fault.effectProof.proven) {
    return { ...common, verdict: 'not-evaluated', says: 'the fault did not take effect' }
  }

  const { verdict, says } =
    result.failed > 0
      ? evaluateOutage(facts, fault, result, limitMs)
      : ({ verdict: 'pass', says: 'no request failed' } as const)
  if (!undo) return { ...common, verdict, says }

  const after = `${says}; ${count(undo.failed)} failed after the revert`
  return undo.returnedMs === undefined
    ? {
        ...common,
        verdict: fault.control === 'must-hold' ? 'not-evaluated' : 'fail',
        says: `${after}, and it did not recover`,
      }
    : { ...common, verdict, says: after }
}

/** The results of one application, each with its fault. */
export const resultsOf = (
  url: string,
  faults: readonly FaultReport[],
): { fault: FaultReport; result: ApplicationResult }[] =>
  faults.flatMap((fault) =>
    (fault.applications ?? [])
      .filter((result) => result.url === url)
      .map((result) => ({ fault, result })),
  )

/**
 * The longest outage of an application in words: "43 % of its requests failed for 20.1 s
 * (worker-power)". Undefined if none failed.
 */
export const worstLossOf = (url: string, faults: readonly FaultReport[]): string | undefined => {
  const [worst] = resultsOf(url, faults)
    .flatMap(({ fault, result }) =>
      result.measured.flatMap((probe) => (probe.failed > 0 ? [{ id: fault.id, ...probe }] : [])),
    )
    .sort((a, b) => b.spanMs - a.spanMs)
  if (!worst) return undefined

  const share =
    worst.failedShare === undefined
      ? 'some'
      : `${Math.max(1, Math.round(worst.failedShare * 100))} %`

  return `${share} of its requests failed for ${milliseconds(worst.spanMs)} (${worst.id})`
}

const evaluateAll = (url: string, faults: readonly FaultReport[]): Evaluated => {
  const results = resultsOf(url, faults)
  const quiet = results.find(({ fault }) => fault.control === 'must-hold')?.result
  if (quiet && quiet.verdict !== 'pass') {
    return { verdict: 'not-evaluated', says: `was not evaluated: ${quiet.says}` }
  }

  const tried = results.filter(({ fault }) => fault.control !== 'must-hold')

  const having = (verdict: Evaluated['verdict']): string =>
    listed([
      ...new Set(
        tried.flatMap(({ fault, result }) => (result.verdict === verdict ? [fault.id] : [])),
      ),
    ])

  if (having('fail')) return { verdict: 'fail', says: `failed in ${having('fail')}` }
  if (tried.length === 0) return { verdict: 'not-evaluated', says: 'met no fault' }
  if (having('not-evaluated')) {
    return { verdict: 'not-evaluated', says: `was not evaluated in ${having('not-evaluated')}` }
  }

  const faultCount = tried.filter(({ fault }) => fault.control === undefined).length
  const of = `${plural(faultCount, 'fault')}${tried.some(({ fault }) => fault.id === 'quorum-lost') ? ' and without a quorum' : ''}`
  const worst = worstLossOf(url, faults)

  return {
    verdict: 'pass',
    says: worst
      ? `recovered in time in ${of}; at worst, ${worst}`
      : `answered every request in ${of}`,
  }
}

/** The verdict of each application over all faults. */
export const evaluateApplications = (
  applications: readonly ApplicationFacts[],
  faults: readonly FaultReport[],
): ApplicationReport[] =>
  applications.map((facts) => ({
    ...facts,
    ...evaluateAll(facts.url, faults),
    weaknesses: weaknessesOf(facts),
  }))

// Decides whether the user's applications (`--probe`) survived each fault, and the whole drill. The
// `must-hold` control is a run without a fault: an application that fails there cannot be
// evaluated.

import { joinNames } from '../../base/join-names.js'
import {
  dependsOnMachines,
  findFailoverCauses,
  findOutageCauses,
  findWeaknesses,
} from './application-causes.js'
import {
  type DrillSetup,
  findMissingHit,
  isHitByLoss,
  listLostMachines,
} from './application-hits.js'
import type {
  ApplicationFacts,
  ApplicationReport,
  ApplicationResult,
  Cause,
} from './application-report.js'
import type { FaultReport, ProbeResult } from './drill-report.js'
import { formatInteger, formatMs, plural } from './format.js'
import { checkSampleCount, recoveredBeforeRevert } from './verdict.js'

type Fault = Pick<
  FaultReport,
  'id' | 'category' | 'control' | 'victim' | 'domains' | 'times' | 'effectProof'
>
type Evaluation = Pick<ApplicationResult, 'verdict' | 'says'>

const evaluateOutage = (
  facts: ApplicationFacts,
  fault: Fault,
  result: ProbeResult,
  limitMs: number,
): Evaluation => {
  const failures = `${formatInteger(result.failed)} of ${plural(result.total, 'request')} failed`
  const outage = `${failures} during ${formatMs(result.spanMs)}`
  // A host that reboots returns before the revert, so its replicas look like a failover.
  const rebootedMachines = fault.id.endsWith('-reboot') ? fault.victim.machines : []

  if (fault.control === 'must-hold') {
    return { verdict: 'not-evaluated', says: `${failures} without any fault` }
  }
  if (result.returnedMs === undefined) {
    return { verdict: 'fail', says: `${outage}, and it did not recover` }
  }
  if (!recoveredBeforeRevert(fault, result)) {
    return { verdict: 'fail', says: `${outage}, until the fault was reverted` }
  }
  if (dependsOnMachines(facts, rebootedMachines)) {
    return { verdict: 'fail', says: `${outage}, until ${joinNames(rebootedMachines)} returned` }
  }

  return {
    verdict: result.spanMs > limitMs + result.uncertaintyMs ? 'fail' : 'pass',
    says: `${outage}, limit ${formatMs(limitMs)}`,
  }
}

/** A frozen or rebooting lab machine still responds to the probes of fast failover. */
const findCauses = (facts: ApplicationFacts, { id, victim }: Fault): Cause[] => [
  ...findOutageCauses(facts, victim.machines),
  ...(id.endsWith('-power') ? findFailoverCauses(facts, victim.machines) : []),
]

/**
 * Evaluates one application during one fault. It passes if it recovered within the limit while the
 * fault was still active. The fault's own verdict is about the cluster and is not affected.
 */
export const evaluateApplication = (
  facts: ApplicationFacts,
  fault: Fault,
  measured: ProbeResult[],
  limitMs: number,
): ApplicationResult => {
  const [result, revertResult] = measured
  const [sampleShortage] = checkSampleCount(result)
  const isDisturbed = fault.control !== 'must-hold' && measured.some(({ failed }) => failed > 0)
  const lostMachines = fault.effectProof.proven ? listLostMachines(fault) : []

  const common = {
    url: facts.url,
    ...(isHitByLoss(facts, lostMachines) ? { hit: true as const } : {}),
    limitMs,
    measured,
    causes: isDisturbed ? findCauses(facts, fault) : [],
  }

  if (!result && dependsOnMachines(facts, lostMachines)) {
    const says = 'all its replicas were lost, and no other node sent requests'
    return { ...common, verdict: 'fail', says, causes: findCauses(facts, fault) }
  }
  if (!result || sampleShortage) {
    return { ...common, verdict: 'not-evaluated', says: sampleShortage?.says ?? '' }
  }
  if (!fault.effectProof.proven) {
    return { ...common, verdict: 'not-evaluated', says: 'the fault did not take effect' }
  }

  const { verdict, says } =
    result.failed > 0
      ? evaluateOutage(facts, fault, result, limitMs)
      : ({ verdict: 'pass', says: 'no request failed' } as const)
  if (!revertResult) return { ...common, verdict, says }

  const message = `${says}; ${formatInteger(revertResult.failed)} failed after the revert`
  if (revertResult.returnedMs !== undefined) return { ...common, verdict, says: message }

  return {
    ...common,
    verdict: fault.control === 'must-hold' ? 'not-evaluated' : 'fail',
    says: `${message}, and it did not recover`,
  }
}

/** The results of one application, each with its fault. */
export const listApplicationResults = (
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
export const describeWorstOutage = (
  url: string,
  faults: readonly FaultReport[],
): string | undefined => {
  const [worst] = listApplicationResults(url, faults)
    .flatMap(({ fault, result }) => result.measured.map((probe) => ({ id: fault.id, ...probe })))
    .filter((probe) => probe.failed > 0)
    .sort((a, b) => b.spanMs - a.spanMs)
  if (!worst) return undefined

  const share =
    worst.failedShare === undefined
      ? 'some'
      : `${Math.max(1, Math.round(worst.failedShare * 100))} %`

  return `${share} of its requests failed for ${formatMs(worst.spanMs)} (${worst.id})`
}

const evaluateAcrossFaults = (
  facts: ApplicationFacts,
  faults: readonly FaultReport[],
  setup: DrillSetup,
): Pick<ApplicationReport, 'verdict' | 'says' | 'notHit'> => {
  const { url } = facts
  const results = listApplicationResults(url, faults)
  const noFaultControl = results.find(({ fault }) => fault.control === 'must-hold')?.result
  if (noFaultControl && noFaultControl.verdict !== 'pass') {
    return { verdict: 'not-evaluated', says: `was not evaluated: ${noFaultControl.says}` }
  }

  const faultResults = results.filter(({ fault }) => fault.control !== 'must-hold')

  const formatFaultIds = (verdict: Evaluation['verdict']): string => {
    const ids = faultResults
      .filter(({ result }) => result.verdict === verdict)
      .map(({ fault }) => fault.id)
    return joinNames([...new Set(ids)])
  }

  const failedIds = formatFaultIds('fail')
  if (failedIds) return { verdict: 'fail', says: `failed in ${failedIds}` }
  if (faultResults.length === 0) {
    return { verdict: 'not-evaluated', says: 'was exposed to no fault' }
  }

  const unevaluatedIds = formatFaultIds('not-evaluated')
  if (unevaluatedIds) {
    return { verdict: 'not-evaluated', says: `was not evaluated in ${unevaluatedIds}` }
  }

  const notHit = findMissingHit(facts, faults, setup)
  if (notHit) {
    return { verdict: 'not-evaluated', says: `was not evaluated: ${notHit.because}`, notHit }
  }

  const hitCount = faultResults.filter(({ result }) => result.hit).length
  const hits = hitCount > 0 ? ` (${hitCount} of them hit it)` : ''
  const faultCount = faultResults.filter(({ fault }) => fault.control === undefined).length
  const lostQuorum = faultResults.some(({ fault }) => fault.id === 'quorum-lost')
  const scope = `${plural(faultCount, 'fault')}${hits}${lostQuorum ? ' and without a quorum' : ''}`
  const worst = describeWorstOutage(url, faults)

  return {
    verdict: 'pass',
    says: worst
      ? `recovered in time in ${scope}; at worst, ${worst}`
      : `answered every request in ${scope}`,
  }
}

/** The verdict of each application over all faults. It passes only if one of them hit it. */
export const evaluateApplications = (
  applications: readonly ApplicationFacts[],
  faults: readonly FaultReport[],
  setup: DrillSetup,
): ApplicationReport[] =>
  applications.map((facts) => ({
    ...facts,
    ...evaluateAcrossFaults(facts, faults, setup),
    weaknesses: findWeaknesses(facts),
  }))

// Decides whether the cluster passed a fault. Each `check*` function returns the reasons against a
// pass. A probe is one class of client, and a split is a time with two virtual IP holders. Controls
// test the drill itself: `must-hold` injects nothing, and `must-fail` causes a real outage.

import type { DrillReport, FaultReport, ProbeResult, Reason, ReasonKind } from './drill-report.js'
import { formatMs, plural } from './format.js'

/**
 * A drill fails if two machines have the virtual IP for longer than this, because clients may reach
 * either.
 */
const splitLimitMs = 1000
/** Maximum share of samples that may be discarded because the load client stalled. */
const maxVoidShare = 0.2
/** A client class needs this many samples for a verdict. */
const minSamples = 10

/** Reasons that leave a fault not evaluated. Any other reason fails it. */
const inconclusiveKinds: readonly ReasonKind[] = [
  'endpoint-not-tested',
  'fault-not-effective',
  'not-run',
  'safety-unknown',
  'too-few-samples',
  'virtual-ip-unknown',
]

export type UnevaluatedFault = Omit<FaultReport, 'verdict' | 'reasons'>

/** Returns the result of the client class that the prediction applies to, or else the first. */
export const getPrimaryProbe = (
  fault: Pick<FaultReport, 'predicted' | 'measured'>,
): ProbeResult | undefined =>
  fault.measured.find((result) => result.probe === fault.predicted.probe) ?? fault.measured[0]

/**
 * Whether clients were served again while the fault was still active. If the service recovered only
 * after the revert, there was no redundancy.
 */
export const recoveredBeforeRevert = (
  fault: Pick<FaultReport, 'times'>,
  probe: ProbeResult,
): boolean => {
  if (probe.failed === 0) return true
  if (probe.returnedMs === undefined) return false
  return fault.times.healedMs === undefined || probe.returnedMs < fault.times.healedMs
}

/**
 * Counts the periods of `lengthMs` needed to cover all failures of a client class. Returns infinity
 * if a single outage is longer than that, or if the timeline shows none.
 */
const countFailurePeriods = (
  { timeline, victim }: UnevaluatedFault,
  { probe }: ProbeResult,
  lengthMs: number,
): number => {
  // A probe that runs on several machines has a lane for each of them.
  const lanes = timeline.lanes.filter(({ group, name }) => {
    const [clientClass, machine = ''] = name.split(': ')
    return group === 'probe' && clientClass === probe && !victim?.machines.includes(machine)
  })
  const failing = lanes.flatMap(({ segments }) => segments.filter(({ kind }) => kind === 'failing'))

  let periods = 0
  let untilMs = Number.NEGATIVE_INFINITY
  for (const { fromMs, toMs } of failing.toSorted((a, b) => a.fromMs - b.fromMs)) {
    if (toMs - fromMs > lengthMs) return Number.POSITIVE_INFINITY
    if (toMs > untilMs) {
      periods++
      untilMs = fromMs + lengthMs
    }
  }

  return periods || Number.POSITIVE_INFINITY
}

/** Checks that the service recovered, and that the outage stayed within the prediction. */
const checkOutage = (fault: UnevaluatedFault, primary: ProbeResult): Reason[] => {
  const { worstMs, seriousMs, repeats, outages = 1 } = fault.predicted
  const periods =
    outages > 1 && worstMs !== null
      ? countFailurePeriods(fault, primary, worstMs + primary.uncertaintyMs)
      : 1
  const isIntermittent = repeats || (periods > 1 && periods <= outages)

  // The last of several outages may coincide with the revert.
  const mayLastUntilRevert = fault.apiExpected === 'unreachable' || isIntermittent
  const neverRecovered = primary.failed > 0 && primary.returnedMs === undefined
  const hasRecovered = mayLastUntilRevert ? !neverRecovered : recoveredBeforeRevert(fault, primary)
  if (!hasRecovered) {
    const outcome =
      primary.returnedMs === undefined
        ? 'did not recover'
        : 'recovered only after the fault was reverted'
    const client = primary.probe
    return [{ kind: 'service-never-returned', says: `${client}: service ${outcome}`, client }]
  }

  const outageMs = isIntermittent ? primary.longestMs : primary.spanMs
  const measure = isIntermittent ? 'without a success' : 'from first to last failure'
  const outage = `${primary.probe}: ${formatMs(outageMs)} ${measure}`

  if (worstMs !== null && outageMs > worstMs + primary.uncertaintyMs) {
    const message = `${outage}, predicted at most ${formatMs(worstMs)}`
    return [{ kind: 'outage-over-budget', says: message }]
  }
  if (seriousMs !== undefined && outageMs >= seriousMs) {
    const message = `${outage}; one fault must cause less than ${formatMs(seriousMs)}`
    return [{ kind: 'outage-serious', says: message }]
  }

  return []
}

/** Checks the other client classes against their own limits. */
const checkBudgets = (
  { measured }: UnevaluatedFault,
  primaries: readonly ProbeResult[],
): Reason[] => {
  const reasons: Reason[] = []
  for (const result of measured) {
    const { probe, budgetMs, spanMs, uncertaintyMs } = result
    if (primaries.includes(result) || budgetMs === undefined) continue
    if (spanMs <= budgetMs + uncertaintyMs) continue

    reasons.push({
      kind: 'outage-over-budget',
      says: `${probe}: ${formatMs(spanMs)} from first to last failure, limit ${formatMs(budgetMs)}`,
    })
  }

  return reasons
}

/** Checks what clients experienced. With dual stack, the prediction applies to both IP families. */
const checkService = (fault: UnevaluatedFault, primary: ProbeResult): Reason[] => {
  if (fault.apiExpected === 'slow') return checkOverload(fault, primary)

  const ipv6Results = fault.measured.filter(({ probe }) => probe === `${primary.probe}, IPv6`)
  const primaries = [primary, ...ipv6Results]
  return [
    ...ipv6Results.flatMap(checkSampleCount),
    ...primaries.flatMap((result) => checkOutage(fault, result)),
    ...checkBudgets(fault, primaries),
  ]
}

/**
 * Failures before a server could read the request: no API server was behind the endpoint, or the
 * endpoint itself was gone.
 */
const isRejection = (error: string): boolean =>
  /^(connect|TLS) (refused|reset|no route)$/.test(error)

/**
 * Under overload, responses may be late or never arrive. But the balancers and health gates must
 * not take slow servers out of service, and the service must recover when the overload ends.
 */
const checkOverload = ({ measured }: UnevaluatedFault, primary: ProbeResult): Reason[] => {
  const reasons: Reason[] = []
  const errors = Object.entries(
    measured.find(({ probe }) => probe === 'new connection')?.errors ?? {},
  )
  const rejected = errors.reduce((sum, [error, times]) => sum + (isRejection(error) ? times : 0), 0)
  if (rejected > 0) {
    reasons.push({
      kind: 'connections-rejected',
      says: `${plural(rejected, 'new connection')} rejected, although the API servers were only slow`,
    })
  }

  if (primary.failed > 0 && primary.returnedMs === undefined) {
    reasons.push({
      kind: 'service-never-returned',
      says: `${primary.probe}: service did not recover after the overload`,
    })
  }

  return reasons
}

const checkVirtualIp = ({ virtualIp, apiExpected, effectProof }: UnevaluatedFault): Reason[] => {
  if (!virtualIp || virtualIp.splitExpected) return []

  const { gapMs, splitMs, possibleSplitMs, needlessMoves } = virtualIp
  if (needlessMoves !== undefined && (needlessMoves > 0 || gapMs > splitLimitMs)) {
    const outcome =
      needlessMoves > 0
        ? `moved ${plural(needlessMoves, 'time')}`
        : `had no holder for ${formatMs(gapMs)}`

    return [
      {
        kind: 'virtual-ip-left',
        says: `the virtual IP ${outcome}, although no other balancer could do better`,
      },
    ]
  }

  const requiresSingleHolder = possibleSplitMs !== undefined
  const allowedSplitMs = requiresSingleHolder ? 0 : (virtualIp.splitLimitMs ?? splitLimitMs)
  if (splitMs > allowedSplitMs) {
    return [
      {
        kind: 'virtual-ip-split',
        says: `two machines held the virtual IP for ${formatMs(splitMs)}`,
      },
    ]
  }

  if (possibleSplitMs) {
    return [
      {
        kind: 'virtual-ip-unknown',
        says: `for ${formatMs(possibleSplitMs)}, the samples of the balancers do not rule out two holders of the virtual IP`,
      },
    ]
  }

  if (apiExpected === 'unreachable' && effectProof.proven && gapMs === 0) {
    return [{ kind: 'virtual-ip-kept', says: 'a balancer kept the virtual IP without a majority' }]
  }

  return []
}

const checkWriteSafety = ({ safety }: UnevaluatedFault): Reason[] => {
  if (safety.verdict === 'violated') {
    const message = safety.properties
      .filter(({ verdict }) => verdict === 'violated')
      .map(({ title }) => `violated: ${title.charAt(0).toLowerCase()}${title.slice(1)}`)
      .join('; ')
    return [{ kind: 'safety-violated', says: message || 'write safety was violated' }]
  }

  if (safety.verdict === 'unknown') {
    const message = safety.properties
      .filter(({ verdict }) => verdict === 'unknown')
      .map(({ title, because }) => `${title}: ${because}`)
      .join('; ')
    return [{ kind: 'safety-unknown', says: message || 'write safety is unknown' }]
  }

  return []
}

const checkRevert = ({ undoProof }: UnevaluatedFault): Reason[] => {
  if (undoProof.proven) return []

  const message = `the end of the fault was not confirmed: ${undoProof.says}`
  return [{ kind: 'fault-not-undone', says: message }]
}

const checkRedundancy = ({ redundancy }: UnevaluatedFault): Reason[] => {
  if (!redundancy.back) {
    const failures = redundancy.claims
      .filter((check) => check.verdict !== 'True')
      .map((check) => check.claim)
    const message =
      failures.length > 0
        ? `checks still fail: ${failures.join('; ')}`
        : 'redundancy was not restored'
    return [{ kind: 'redundancy-not-back', says: message }]
  }

  const { tookMs, limitMs } = redundancy
  if (tookMs !== undefined && limitMs !== undefined && tookMs > limitMs) {
    const message = `redundancy was restored after ${formatMs(tookMs)}, limit ${formatMs(limitMs)}`
    return [{ kind: 'redundancy-not-back', says: message }]
  }

  return []
}

/** Returns a reason if the client class has too few usable samples for a verdict. */
export const checkSampleCount = (result: ProbeResult | undefined): Reason[] => {
  const kind = 'too-few-samples'
  if (!result) return [{ kind, says: 'no requests were measured' }]

  const { probe, total, voided } = result
  if (total < minSamples) return [{ kind, says: `${probe} has ${total} samples` }]

  const sampleCount = total + voided
  if (voided > sampleCount * maxVoidShare) {
    const message = `${voided} of ${sampleCount} samples were not counted, because the load client stalled`
    return [{ kind, says: message }]
  }

  return []
}

/** Reports client classes that have a limit but no samples, and would otherwise pass trivially. */
const checkUnmeasuredProbes = (
  measured: readonly ProbeResult[],
  primary: ProbeResult | undefined,
): Reason[] =>
  measured
    .filter((result) => result !== primary && result.budgetMs !== undefined && result.total === 0)
    .map(({ probe }) => ({
      kind: 'too-few-samples',
      says: `${probe} has no samples, so its limit was not tested`,
    }))

/**
 * Describes the client classes with the most failed requests, summed over servers and machines.
 */
const describeFailedRequests = (measured: readonly ProbeResult[]): string | undefined => {
  const classes = new Map<string, { failed: number; total: number; errors: string[] }>()
  for (const { probe, failed, total, errors } of measured) {
    const name = probe.replace(/ \(undo\)$/, '').split(': ')[0] ?? probe
    const sum = classes.get(name) ?? { failed: 0, total: 0, errors: [] }
    classes.set(name, {
      failed: sum.failed + failed,
      total: sum.total + total,
      errors: [...sum.errors, ...Object.keys(errors)],
    })
  }

  const failingClasses = [...classes]
    .filter(([, result]) => result.failed > 0)
    .sort(([, a], [, b]) => b.failed - a.failed)
  if (failingClasses.length === 0) return undefined

  const descriptions = failingClasses
    .slice(0, 4)
    .map(
      ([name, { failed, total, errors }]) =>
        `${failed} of ${total} requests of ${name} (${[...new Set(errors)].join(', ')})`,
    )

  if (failingClasses.length > 4) {
    descriptions.push(`requests of ${failingClasses.length - 4} more classes`)
  }

  return descriptions.join(', ')
}

/**
 * The verdict of one fault with its reasons. `fail` if a limit or an invariant is violated;
 * `not-evaluated` if the fault was not proven to be active, or if there is too little data;
 * otherwise `pass`. A `must-fail` control passes if the outage was detected, a `must-hold` control
 * if nothing failed. Both also require that no write was lost. `recordedReasons` are those that
 * only the records show.
 */
export const evaluateFault = (
  fault: UnevaluatedFault,
  recordedReasons: readonly Reason[] = [],
): Pick<FaultReport, 'verdict' | 'reasons'> => {
  const primary = getPrimaryProbe(fault)
  const reasons: Reason[] = []
  if (fault.control === 'must-hold') {
    const failed = describeFailedRequests(fault.measured)
    if (failed !== undefined) {
      reasons.push({ kind: 'control-disturbed', says: `without any fault ${failed} failed` })
    }
  } else if (fault.times.effectiveMs === undefined) {
    reasons.push({ kind: 'not-run', says: 'the fault never took effect' })
  } else if (!fault.effectProof.proven) {
    reasons.push({
      kind: 'fault-not-effective',
      says: `the effect of the fault was not confirmed: ${fault.effectProof.says}`,
    })
  }

  reasons.push(...checkSampleCount(primary), ...checkUnmeasuredProbes(fault.measured, primary))
  if (primary && fault.control === undefined) reasons.push(...checkService(fault, primary))
  reasons.push(
    ...recordedReasons.filter(({ says }) => !reasons.some((known) => known.says === says)),
  )

  const mustDetectOutage = fault.control === 'must-fail' && reasons.length === 0
  if (primary && mustDetectOutage && recoveredBeforeRevert(fault, primary)) {
    reasons.push({
      kind: 'control-missed',
      says: `${primary.probe} measured no lasting outage during a real one, so the measurements are not reliable`,
    })
  }

  // Without a fault, there is nothing to recover from.
  if (!reasons.some((reason) => reason.kind === 'not-run')) {
    reasons.push(
      ...checkWriteSafety(fault),
      ...checkVirtualIp(fault),
      ...checkRevert(fault),
      ...checkRedundancy(fault),
    )
  }
  if (reasons.length === 0) return { verdict: 'pass', reasons }

  const isInconclusive = reasons.every((reason) => inconclusiveKinds.includes(reason.kind))
  return { verdict: isInconclusive ? 'not-evaluated' : 'fail', reasons }
}

/**
 * Whether the detection worked in this run: the real outage was detected, and nothing was reported
 * without a fault.
 */
export const evaluateControls = (
  faults: readonly FaultReport[],
): 'passed' | 'failed' | 'not run' => {
  const controls = faults.filter((fault) => fault.control !== undefined)
  if (controls.some((control) => control.verdict === 'fail')) return 'failed'

  const hasPassed = (kind: FaultReport['control']): boolean =>
    controls.some((control) => control.control === kind && control.verdict === 'pass')

  return hasPassed('must-fail') && hasPassed('must-hold') ? 'passed' : 'not run'
}

/**
 * Returns 0 if every fault and application passed, and 4 if a limit or invariant was violated or a
 * result is unknown. An application that no fault hit does not count.
 */
export const getDrillExitStatus = ({
  faults,
  applications = [],
}: Pick<DrillReport, 'faults' | 'applications'>): 0 | 4 => {
  const results = [...faults, ...applications.filter(({ notHit }) => !notHit)]
  return faults.length > 0 && results.every(({ verdict }) => verdict === 'pass') ? 0 : 4
}

import type { DrillReport, FaultReport, ProbeResult, Reason, ReasonKind } from './drill-report.js'
import { milliseconds, plural } from './format.js'

/**
 * A drill fails if two machines have the virtual IP for longer than this, because clients may reach
 * either.
 */
const splitLimitMs = 1000
/** Maximum share of samples that may be void. */
const voidLimit = 0.2
/** A class with fewer samples proves nothing. */
const leastSamples = 10

const undecided: readonly ReasonKind[] = [
  'fault-not-effective',
  'not-run',
  'safety-unknown',
  'too-few-samples',
  'virtual-ip-unknown',
]

export type Unjudged = Omit<FaultReport, 'verdict' | 'reasons'>

/** The class of clients that the prediction applies to. */
export const headlineOf = (
  fault: Pick<FaultReport, 'predicted' | 'measured'>,
): ProbeResult | undefined =>
  fault.measured.find((one) => one.probe === fault.predicted.probe) ?? fault.measured[0]

/**
 * Whether clients were served again while the fault was still active. If the service recovered only
 * after the revert, there was no redundancy.
 */
export const returnedInTime = (fault: Pick<FaultReport, 'times'>, probe: ProbeResult): boolean => {
  if (probe.failed === 0) return true
  if (probe.returnedMs === undefined) return false
  return fault.times.healedMs === undefined || probe.returnedMs < fault.times.healedMs
}

/** How many periods of this length contain all failures of a class of clients. */
const periodsWithFailures = (
  { timeline, victim }: Unjudged,
  { probe }: ProbeResult,
  lengthMs: number,
): number => {
  // A class that several machines send has a lane for each.
  const lanes = timeline.lanes.filter(({ group, name }) => {
    const [ofClass, machine = ''] = name.split(': ')
    return group === 'probe' && ofClass === probe && !victim?.machines.includes(machine)
  })
  const failing = lanes.flatMap(({ segments }) => segments.filter(({ kind }) => kind === 'failing'))
  let [periods, untilMs] = [0, Number.NEGATIVE_INFINITY]

  for (const { fromMs, toMs } of failing.toSorted((a, b) => a.fromMs - b.fromMs)) {
    if (toMs - fromMs > lengthMs) return Number.POSITIVE_INFINITY
    if (toMs > untilMs) [periods, untilMs] = [periods + 1, fromMs + lengthMs]
  }

  return periods || Number.POSITIVE_INFINITY
}

const outageReasons = (fault: Unjudged, headline: ProbeResult): Reason[] => {
  const reasons: Reason[] = []
  const { worstMs, seriousMs, repeats, outages = 1 } = fault.predicted
  const periods =
    outages > 1 && worstMs !== null
      ? periodsWithFailures(fault, headline, worstMs + headline.uncertaintyMs)
      : 1
  const areSeparate = periods > 1 && periods <= outages
  const [outageMs, what] =
    repeats || areSeparate
      ? [headline.longestMs, 'without a success']
      : [headline.spanMs, 'from first to last failure']

  // The last of the repeated outages may coincide with the revert.
  const isByDesign = fault.apiExpected === 'unreachable' || repeats || areSeparate
  if (
    isByDesign
      ? headline.failed > 0 && headline.returnedMs === undefined
      : !returnedInTime(fault, headline)
  ) {
    const how =
      headline.returnedMs === undefined
        ? 'did not recover'
        : 'recovered only after the fault was reverted'
    reasons.push({ kind: 'service-never-returned', says: `${headline.probe}: service ${how}` })
  } else if (worstMs !== null && outageMs > worstMs + headline.uncertaintyMs) {
    reasons.push({
      kind: 'outage-over-budget',
      says: `${headline.probe}: ${milliseconds(outageMs)} ${what}, predicted at most ${milliseconds(worstMs)}`,
    })
  } else if (seriousMs !== undefined && outageMs >= seriousMs) {
    reasons.push({
      kind: 'outage-serious',
      says: `${headline.probe}: ${milliseconds(outageMs)} ${what}; one fault must cause less than ${milliseconds(seriousMs)}`,
    })
  }

  return reasons
}

const budgetReasons = ({ measured }: Unjudged, headlines: readonly ProbeResult[]): Reason[] =>
  measured.flatMap((result): Reason[] => {
    const { probe, budgetMs, spanMs, uncertaintyMs } = result
    if (
      headlines.includes(result) ||
      budgetMs === undefined ||
      spanMs <= budgetMs + uncertaintyMs
    ) {
      return []
    }

    return [
      {
        kind: 'outage-over-budget',
        says: `${probe}: ${milliseconds(spanMs)} from first to last failure, limit ${milliseconds(budgetMs)}`,
      },
    ]
  })

/** With dual stack, the prediction holds for both families. */
const serviceReasons = (fault: Unjudged, headline: ProbeResult): Reason[] => {
  if (fault.apiExpected === 'slow') return overloadReasons(fault, headline)

  const twins = fault.measured.filter(({ probe }) => probe === `${headline.probe}, IPv6`)
  const headlines = [headline, ...twins]
  return [
    ...twins.flatMap(samplesOf),
    ...headlines.flatMap((result) => outageReasons(fault, result)),
    ...budgetReasons(fault, headlines),
  ]
}

/**
 * Failures before a server could read the request: no API server was behind the endpoint, or the
 * endpoint itself was gone.
 */
const isRejection = (why: string): boolean => /^(connect|TLS) (refused|reset|no route)$/.test(why)

/**
 * Under overload, answers may be late or never come. But the balancers and health gates must not
 * turn slow servers into absent ones, and the service must return with the end of the overload.
 */
const overloadReasons = ({ measured }: Unjudged, headline: ProbeResult): Reason[] => {
  const reasons: Reason[] = []
  const errors = Object.entries(
    measured.find(({ probe }) => probe === 'new connection')?.errors ?? {},
  )
  const rejected = errors.reduce((sum, [why, times]) => sum + (isRejection(why) ? times : 0), 0)
  if (rejected > 0) {
    reasons.push({
      kind: 'connections-rejected',
      says: `${plural(rejected, 'new connection')} rejected, although the API servers were only slow`,
    })
  }

  if (headline.failed > 0 && headline.returnedMs === undefined) {
    reasons.push({
      kind: 'service-never-returned',
      says: `${headline.probe}: service did not recover after the overload`,
    })
  }

  return reasons
}

const holderReasons = ({ virtualIp, apiExpected, effectProof }: Unjudged): Reason[] => {
  if (!virtualIp || virtualIp.splitExpected) return []

  const { gapMs, splitMs, possibleSplitMs, needlessMoves } = virtualIp
  if (needlessMoves !== undefined && (needlessMoves > 0 || gapMs > splitLimitMs)) {
    const how =
      needlessMoves > 0
        ? `moved ${plural(needlessMoves, 'time')}`
        : `had no holder for ${milliseconds(gapMs)}`

    return [
      {
        kind: 'virtual-ip-left',
        says: `the virtual IP ${how}, although no other balancer could do better`,
      },
    ]
  }

  if (splitMs > (possibleSplitMs === undefined ? (virtualIp.splitLimitMs ?? splitLimitMs) : 0)) {
    return [
      {
        kind: 'virtual-ip-split',
        says: `two machines held the virtual IP for ${milliseconds(splitMs)}`,
      },
    ]
  }

  if (possibleSplitMs) {
    return [
      {
        kind: 'virtual-ip-unknown',
        says: `for ${milliseconds(possibleSplitMs)}, the samples of the balancers do not rule out two holders of the virtual IP`,
      },
    ]
  }

  if (apiExpected === 'unreachable' && effectProof.proven && gapMs === 0) {
    return [{ kind: 'virtual-ip-kept', says: 'a balancer kept the virtual IP without a majority' }]
  }

  return []
}

const afterReasons = (fault: Unjudged): Reason[] => {
  const reasons: Reason[] = []
  const { safety, redundancy, undoProof } = fault
  if (safety.verdict === 'violated') {
    const broken = safety.properties.filter((property) => property.verdict === 'violated')
    reasons.push({
      kind: 'safety-violated',
      says:
        broken
          .map((one) => `violated: ${one.title.charAt(0).toLowerCase()}${one.title.slice(1)}`)
          .join('; ') || 'write safety was violated',
    })
  } else if (safety.verdict === 'unknown') {
    const open = safety.properties.filter((property) => property.verdict === 'unknown')
    reasons.push({
      kind: 'safety-unknown',
      says:
        open.map((one) => `${one.title}: ${one.because}`).join('; ') || 'write safety is unknown',
    })
  }

  reasons.push(...holderReasons(fault))
  if (!undoProof.proven) {
    reasons.push({
      kind: 'fault-not-undone',
      says: `the end of the fault was not confirmed: ${undoProof.says}`,
    })
  }

  if (!redundancy.back) {
    const missing = redundancy.claims
      .filter((check) => check.verdict !== 'True')
      .map((check) => check.claim)

    reasons.push({
      kind: 'redundancy-not-back',
      says:
        missing.length > 0
          ? `checks still fail: ${missing.join('; ')}`
          : 'redundancy was not restored',
    })
  } else if (
    redundancy.tookMs !== undefined &&
    redundancy.limitMs !== undefined &&
    redundancy.tookMs > redundancy.limitMs
  ) {
    reasons.push({
      kind: 'redundancy-not-back',
      says: `redundancy was restored after ${milliseconds(redundancy.tookMs)}, limit ${milliseconds(redundancy.limitMs)}`,
    })
  }

  return reasons
}

/** The reason, if a class has too few samples for a verdict. */
export const samplesOf = (headline: ProbeResult | undefined): Reason[] => {
  if (!headline || headline.total < leastSamples) {
    return [
      {
        kind: 'too-few-samples',
        says: `${headline ? `${headline.probe} has ${headline.total} samples` : 'no requests were measured'}`,
      },
    ]
  }

  const sampled = headline.total + headline.voided
  return headline.voided > sampled * voidLimit
    ? [
        {
          kind: 'too-few-samples',
          says: `${headline.voided} of ${sampled} samples were not counted, because the load client stalled`,
        },
      ]
    : []
}

/** Classes with a limit of which nothing was measured. Without requests, none can fail. */
const unmeasured = (
  measured: readonly ProbeResult[],
  headline: ProbeResult | undefined,
): Reason[] =>
  measured
    .filter((one) => one !== headline && one.budgetMs !== undefined && one.total === 0)
    .map(({ probe }) => ({
      kind: 'too-few-samples',
      says: `${probe} has no samples, so its limit was not tested`,
    }))

/**
 * Classes with failed requests, each with all its servers and machines. Names only the worst ones.
 */
const disturbedIn = (measured: readonly ProbeResult[]): string | undefined => {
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

  const disturbed = [...classes]
    .filter(([, one]) => one.failed > 0)
    .sort(([, a], [, b]) => b.failed - a.failed)
  if (disturbed.length === 0) return undefined

  const named = disturbed
    .slice(0, 4)
    .map(
      ([name, { failed, total, errors }]) =>
        `${failed} of ${total} requests of ${name} (${[...new Set(errors)].join(', ')})`,
    )

  return [
    ...named,
    ...(disturbed.length > 4 ? [`requests of ${disturbed.length - 4} more classes`] : []),
  ].join(', ')
}

/**
 * The verdict of one fault with its reasons. `fail` if a limit or an invariant is violated;
 * `not-evaluated` if the fault was not proven to be active, or if there is too little data;
 * otherwise `pass`. A `must-fail` control passes if the outage was detected, a `must-hold` control
 * if nothing failed. Both also require that no write was lost.
 */
export const evaluateFault = (fault: Unjudged): Pick<FaultReport, 'verdict' | 'reasons'> => {
  const headline = headlineOf(fault)
  const reasons: Reason[] = []
  if (fault.control === 'must-hold') {
    const failed = disturbedIn(fault.measured)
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

  reasons.push(...samplesOf(headline), ...unmeasured(fault.measured, headline))
  if (headline && fault.control === undefined) reasons.push(...serviceReasons(fault, headline))
  if (
    headline &&
    fault.control === 'must-fail' &&
    returnedInTime(fault, headline) &&
    reasons.length === 0
  ) {
    reasons.push({
      kind: 'control-missed',
      says: `${headline.probe} measured no lasting outage during a real one, so the measurements are not reliable`,
    })
  }

  // Without a fault, there is nothing to recover from.
  if (!reasons.some((reason) => reason.kind === 'not-run')) reasons.push(...afterReasons(fault))
  const failed = reasons.some((reason) => !undecided.includes(reason.kind))
  return { verdict: failed ? 'fail' : reasons.length > 0 ? 'not-evaluated' : 'pass', reasons }
}

/**
 * Whether the detection worked in this run: the real outage was detected, and nothing was reported
 * without a fault.
 */
export const controlsOf = (faults: readonly FaultReport[]): 'passed' | 'failed' | 'not run' => {
  const controls = faults.filter((fault) => fault.control !== undefined)
  if (controls.some((control) => control.verdict === 'fail')) return 'failed'

  const passed = (kind: FaultReport['control']): boolean =>
    controls.some((control) => control.control === kind && control.verdict === 'pass')

  return passed('must-fail') && passed('must-hold') ? 'passed' : 'not run'
}

/**
 * 0 = every fault and every application passed; 4 = a limit or an invariant is violated, or a
 * result is unknown.
 */
export const exitStatusOf = ({
  faults,
  applications = [],
}: Pick<DrillReport, 'faults' | 'applications'>): 0 | 4 =>
  faults.length > 0 && [...faults, ...applications].every((one) => one.verdict === 'pass') ? 0 : 4

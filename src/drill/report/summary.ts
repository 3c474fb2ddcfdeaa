import type { ApplicationReport } from './application-report.js'
import { worstLossOf } from './application-verdict.js'
import type { DomainReport, DrillReport, FaultReport, ProbeResult } from './drill-report.js'
import { count, listed, milliseconds, plural, within } from './format.js'
import { controlsOf, headlineOf } from './verdict.js'

export type Tone = 'good' | 'bad' | 'open'

/** Content of the first screen. */
export interface Summary {
  tone: Tone
  /** The verdict in two or three words. */
  label: string
  /** The verdict in one sentence that is sufficient on its own. */
  sentence: string
  /** The basis of the verdict in one sentence. */
  basis: string
  /**
   * What the drill left out, and the command that tries it. Absent if nothing was, or if the drill
   * has no result.
   */
  untried?: { what: string; command: string }
  faults: { passed: number; failed: number; open: number; total: number }
  domains: { proven: number; disproved: number; open: number; total: number }
  acknowledgedWrites: number
  /** Number of faults whose history has violations. */
  unsafe: number
  controls: ReturnType<typeof controlsOf>
  /**
   * The longest outage of the main class of clients in any fault that leaves the cluster an
   * endpoint.
   */
  worst?: { fault: FaultReport; probe: ProbeResult }
}

const drilled = (report: DrillReport): FaultReport[] =>
  report.faults.filter((fault) => fault.control === undefined)

/** No failover can help, so the outage lasts as long as the fault. */
const meetsAll = ({ id, apiExpected }: FaultReport): boolean =>
  apiExpected === 'slow' || id === 'everything-power'

const nameOf = (one: DomainReport): string =>
  one.kind === 'component' ? one.domain : one.kind === 'zone' ? `zone ${one.domain}` : one.domain

const someOf = (names: readonly string[]): string =>
  names.length > 4 ? listed([...names.slice(0, 3), `${names.length - 3} more`]) : listed(names)

interface Told {
  tone: Tone
  label: string
  sentence: string
}

const faultsInWords = (passed: number): string =>
  passed === 1 ? 'the fault that was tried' : `all ${passed} faults that were tried`

const applicationsWith = (
  { applications = [] }: DrillReport,
  verdict: ApplicationReport['verdict'],
): ApplicationReport[] => applications.filter((application) => application.verdict === verdict)

const controlFailureOf = (faults: readonly FaultReport[]): string => {
  const control = faults.find((fault) => fault.control !== undefined && fault.verdict === 'fail')
  return control?.control === 'must-hold'
    ? 'it also failed without a fault, so the measurements are not reliable'
    : 'the control with a real outage failed, so the measurements are not reliable'
}

/** Faults choose their machines by role, so even all of them may never take a certain machine. */
const untriedOf = ({ domains, untried, cluster }: DrillReport): Summary['untried'] => {
  const never = domains.filter(({ faults }) => faults.length === 0)
  const more = untried?.faults.length ?? 0
  const parts = [
    ...(never.length > 0 ? [`the loss of ${someOf(never.map(nameOf))}`] : []),
    ...(more > 0 ? [plural(more, 'other fault')] : []),
  ]
  if (parts.length === 0) return undefined

  // Only clusters that quorate manages have that command.
  const machine =
    more === 0 && untried && !cluster.observed
      ? never.find(({ kind }) => kind === 'machine')
      : undefined
  const command = machine
    ? `quorate machine reboot ${machine.domain} ${cluster.name}`
    : (untried?.command ?? `quorate drill ${cluster.name}`)

  return { what: parts.join('; '), command }
}

const sentenceOf = (
  report: DrillReport,
  faults: Summary['faults'],
  unsafe: number,
  controls: Summary['controls'],
): Told => {
  const { name } = report.cluster
  const of = (verdict: DomainReport['verdict']): DomainReport[] =>
    report.domains.filter((domain) => domain.verdict === verdict)

  const lost = of('disproved')
  const open = of('not proven')
  if (unsafe > 0) {
    return {
      tone: 'bad',
      label: 'Writes not safe',
      sentence: `${name} lost or corrupted acknowledged writes in ${plural(unsafe, 'fault')}.`,
    }
  }

  if (lost.length === 0 && controls === 'failed') {
    return {
      tone: 'open',
      label: 'No result',
      sentence: `Nothing is proven about ${name}: ${controlFailureOf(report.faults)}.`,
    }
  }

  if (lost.length > 0) {
    const what = lost.length === 1 ? 'a single point' : `${lost.length} single points`
    return {
      tone: 'bad',
      label: 'Single point of failure',
      sentence: `${name} has ${what} of failure: the API is not available without ${someOf(lost.map(nameOf))}.`,
    }
  }

  if (faults.failed > 0) {
    return {
      tone: 'bad',
      label: 'Limit exceeded',
      sentence: `${name} survived every fault, but exceeded a limit in ${plural(faults.failed, 'fault')}.`,
    }
  }

  if (report.domains.length === 0 || faults.passed === 0) {
    return {
      tone: 'open',
      label: 'Not proven',
      sentence: `Nothing is proven about ${name}: ${faults.total === 0 ? 'no fault was injected' : 'no fault could be evaluated'}.`,
    }
  }

  const [failing] = applicationsWith(report, 'fail')
  if (failing) {
    return {
      tone: 'bad',
      label: 'Application failed',
      sentence: `${name} survived ${faultsInWords(faults.passed)}, but ${failing.url} ${failing.says}.`,
    }
  }

  if (faults.open > 0) {
    return {
      tone: 'open',
      label: 'Not proven',
      sentence: `${name} survived every fault that could be evaluated; ${plural(faults.open, 'fault')} could not.`,
    }
  }

  if (controls !== 'passed') {
    return {
      tone: 'open',
      label: 'Not proven',
      sentence: `${name} survived every fault, but nothing is proven without the controls, which test the measurements.`,
    }
  }

  const [unknown] = applicationsWith(report, 'not-evaluated')
  if (unknown) {
    return {
      tone: 'open',
      label: 'Not proven',
      sentence: `${name} survived every fault, but ${unknown.url} ${unknown.says}.`,
    }
  }

  if (open.length > 0) {
    return {
      tone: 'good',
      label: 'Passed',
      sentence: `${name} survived ${faultsInWords(faults.passed)} without losing a write.`,
    }
  }

  const zones = report.domains.some((domain) => domain.kind === 'zone')
  return {
    tone: 'good',
    label: 'High availability proven',
    sentence: `${name} survives the loss of any one machine${zones ? ' and of any one zone' : ''}, without losing a write.`,
  }
}

/** Data for the summaries of all formats. Results that were not evaluated never count as passed. */
export const summaryOf = (report: DrillReport): Summary => {
  const own = drilled(report)
  const having = (verdict: FaultReport['verdict']): number =>
    own.filter((one) => one.verdict === verdict).length

  const faults = {
    passed: having('pass'),
    failed: having('fail'),
    open: having('not-evaluated'),
    total: own.length,
  }

  const domainsHaving = (verdict: DomainReport['verdict']): number =>
    report.domains.filter((domain) => domain.verdict === verdict).length

  const unsafe = report.faults.filter((fault) => fault.safety.verdict === 'violated').length
  const acknowledgedWrites = report.faults.reduce(
    (sum, one) => sum + one.safety.acknowledgedWrites,
    0,
  )
  let worst: Summary['worst']

  for (const fault of own.filter((one) => one.apiExpected !== 'unreachable' && !meetsAll(one))) {
    const probe = headlineOf(fault)
    if (probe && (!worst || probe.spanMs > worst.probe.spanMs)) worst = { fault, probe }
  }

  const controls = controlsOf(report.faults)
  const clients =
    worst?.probe.probe === 'new connection'
      ? 'on a new connection'
      : `of the class "${worst?.probe.probe}"`
  const apart = own.some(meetsAll) ? 'where a failover can help, ' : ''

  const longest = worst
    ? worst.probe.spanMs < 0.5
      ? `; ${apart}no request ${clients} failed`
      : `; ${apart}the longest outage ${clients} was ${milliseconds(worst.probe.spanMs)} (${within(worst.fault.title)})`
    : ''

  const uncertain = report.faults.filter((fault) => fault.safety.verdict === 'unknown').length
  const safety =
    unsafe > 0
      ? `acknowledged writes were lost or corrupted in ${unsafe} of them`
      : uncertain > 0
        ? `no acknowledged write was seen to be lost, but in ${plural(uncertain, 'fault')} this is not certain`
        : `none of ${count(acknowledgedWrites)} acknowledged writes was lost`

  const applications = applicationsWith(report, 'pass').map(({ url }) => {
    const worst = worstLossOf(url, report.faults)
    return worst ? ` ${url}: at worst, ${worst}.` : ` ${url} answered every request.`
  })
  const basis = `${faults.passed} of ${plural(faults.total, 'fault')} passed; ${safety}${longest}.${applications.join('')}`
  const untried = controls === 'failed' ? undefined : untriedOf(report)

  return {
    ...(untried ? { untried } : {}),
    ...sentenceOf(report, faults, unsafe, controls),
    basis,
    faults,
    domains: {
      proven: domainsHaving('proven'),
      disproved: domainsHaving('disproved'),
      open: domainsHaving('not proven'),
      total: report.domains.length,
    },
    acknowledgedWrites,
    unsafe,
    controls,
    ...(worst ? { worst } : {}),
  }
}

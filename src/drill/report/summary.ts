import { joinNames } from '../../base/join-names.js'
import type { ApplicationReport } from './application-report.js'
import { describeWorstOutage } from './application-verdict.js'
import { nameRequests } from './client-names.js'
import type { DomainReport, DrillReport, FaultReport, ProbeResult } from './drill-report.js'
import { formatInteger, formatMs, plural, toMidSentence } from './format.js'
import { evaluateControls, getPrimaryProbe } from './verdict.js'

/** `open` means inconclusive, here and in the counts of `Summary`. */
export type Tone = 'good' | 'bad' | 'open'

/** The overall result of a drill, shown at the top of every report format. */
export interface Summary {
  tone: Tone
  /** The verdict in two or three words. */
  label: string
  /** The verdict in one sentence that is sufficient on its own. */
  sentence: string
  /** The basis of the verdict in one sentence. */
  basis: string
  /**
   * What the drill did not test, and the command that tests it. Absent if it tested everything, or
   * if a control failed.
   */
  untried?: { what: string; command: string }
  faults: { passed: number; failed: number; open: number; total: number }
  domains: { proven: number; disproved: number; open: number; total: number }
  acknowledgedWrites: number
  /** Number of faults whose history has violations. */
  unsafe: number
  controls: ReturnType<typeof evaluateControls>
  /**
   * The longest outage of the primary probe, among the faults where a failover can help.
   */
  worst?: { fault: FaultReport; probe: ProbeResult }
}

const listNonControlFaults = (report: DrillReport): FaultReport[] =>
  report.faults.filter((fault) => fault.control === undefined)

/** No failover can help, so the outage lasts as long as the fault. */
const affectsAllServers = ({ id, apiExpected }: FaultReport): boolean =>
  apiExpected === 'slow' || id === 'everything-power'

const formatDomain = ({ kind, domain }: DomainReport): string =>
  kind === 'zone' ? `zone ${domain}` : domain

const abbreviateList = (names: readonly string[]): string =>
  names.length > 4
    ? joinNames([...names.slice(0, 3), `${names.length - 3} more`])
    : joinNames(names)

interface Conclusion {
  tone: Tone
  label: string
  sentence: string
}

const describePassedFaults = (passed: number): string => {
  if (passed === 1) return 'the fault that was tried'
  return `${passed === 2 ? 'both' : `all ${passed}`} faults that were tried`
}

const filterApplications = (
  { applications = [] }: DrillReport,
  verdict: ApplicationReport['verdict'],
): ApplicationReport[] => applications.filter((application) => application.verdict === verdict)

const describeControlFailure = (faults: readonly FaultReport[]): string => {
  const control = faults.find((fault) => fault.control !== undefined && fault.verdict === 'fail')
  return control?.control === 'must-hold'
    ? 'it also failed without a fault, so the measurements are not reliable'
    : 'the control with a real outage failed, so the measurements are not reliable'
}

/**
 * Describes what the drill did not test, and suggests a command for it. Faults choose their victims
 * by role, so even a full drill may miss a machine. Then it suggests rebooting that machine.
 */
const describeUntried = ({ domains, untried, cluster }: DrillReport): Summary['untried'] => {
  const untestedDomains = domains.filter(({ faults }) => faults.length === 0)
  const untriedCount = untried?.faults.length ?? 0

  const parts: string[] = []
  if (untestedDomains.length > 0) {
    parts.push(`the loss of ${abbreviateList(untestedDomains.map(formatDomain))}`)
  }
  if (untriedCount > 0) parts.push(plural(untriedCount, 'other fault'))
  if (parts.length === 0) return undefined

  // `quorate machine reboot` only works on clusters that quorate manages.
  const machine =
    untriedCount === 0 && untried && !cluster.observed
      ? untestedDomains.find(({ kind }) => kind === 'machine')
      : undefined
  const command = machine
    ? `quorate machine reboot ${machine.domain} ${cluster.name}`
    : (untried?.command ?? `quorate drill ${cluster.name}`)

  return { what: parts.join('; '), command }
}

/** Says what the loss of these domains takes away. Other clients fail too if the API is lost. */
const describeLostService = ({ faults }: DrillReport, domains: readonly DomainReport[]): string => {
  const clients = faults
    .filter(({ id }) => domains.some((domain) => domain.faults.includes(id)))
    .flatMap(({ reasons }) => reasons.filter(({ kind }) => kind === 'service-never-returned'))
    .map(({ client = 'new connection' }) => client)
  if (clients.length === 0 || clients.includes('new connection')) return 'the API is not available'

  return `${abbreviateList([...new Set(clients)].map((client) => nameRequests(client).many))} fail`
}

/** Chooses the headline of the report. The first case that applies wins. */
const buildConclusion = (
  report: DrillReport,
  faults: Summary['faults'],
  unsafe: number,
  controls: Summary['controls'],
): Conclusion => {
  const { name } = report.cluster
  const filterDomains = (verdict: DomainReport['verdict']): DomainReport[] =>
    report.domains.filter((domain) => domain.verdict === verdict)

  const disprovedDomains = filterDomains('disproved')
  const unprovenDomains = filterDomains('not proven')
  if (unsafe > 0) {
    return {
      tone: 'bad',
      label: 'Writes not safe',
      sentence: `${name} lost or corrupted acknowledged writes in ${plural(unsafe, 'fault')}.`,
    }
  }

  if (disprovedDomains.length === 0 && controls === 'failed') {
    return {
      tone: 'open',
      label: 'No result',
      sentence: `Nothing is proven about ${name}: ${describeControlFailure(report.faults)}.`,
    }
  }

  if (disprovedDomains.length > 0) {
    const points =
      disprovedDomains.length === 1 ? 'a single point' : `${disprovedDomains.length} single points`
    return {
      tone: 'bad',
      label: 'Single point of failure',
      sentence: `${name} has ${points} of failure: ${describeLostService(report, disprovedDomains)} without ${abbreviateList(disprovedDomains.map(formatDomain))}.`,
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

  const [failedApplication] = filterApplications(report, 'fail')
  if (failedApplication) {
    return {
      tone: 'bad',
      label: 'Application failed',
      sentence: `${name} survived ${describePassedFaults(faults.passed)}, but ${failedApplication.url} ${failedApplication.says}.`,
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

  const unevaluatedApplication = filterApplications(report, 'not-evaluated').find(
    ({ notHit }) => !notHit,
  )
  if (unevaluatedApplication) {
    return {
      tone: 'open',
      label: 'Not proven',
      sentence: `${name} survived every fault, but ${unevaluatedApplication.url} ${unevaluatedApplication.says}.`,
    }
  }

  if (unprovenDomains.length > 0 || report.notApplicable) {
    return {
      tone: 'good',
      label: 'Passed',
      sentence: `${name} survived ${describePassedFaults(faults.passed)} without losing a write.`,
    }
  }

  const hasZones = report.domains.some((domain) => domain.kind === 'zone')
  return {
    tone: 'good',
    label: 'High availability proven',
    sentence: `${name} survives the loss of any one machine${hasZones ? ' and of any one zone' : ''}, without losing a write.`,
  }
}

const findWorstOutage = (faults: readonly FaultReport[]): Summary['worst'] => {
  let worst: Summary['worst']
  for (const fault of faults) {
    if (fault.apiExpected === 'unreachable' || affectsAllServers(fault)) continue

    const probe = getPrimaryProbe(fault)
    if (probe && (!worst || probe.spanMs > worst.probe.spanMs)) worst = { fault, probe }
  }

  return worst
}

const describeLongestOutage = (
  { fault, probe }: NonNullable<Summary['worst']>,
  faults: readonly FaultReport[],
): string => {
  const clients =
    probe.probe === 'new connection' ? 'on a new connection' : `of the class "${probe.probe}"`
  const caveat = faults.some(affectsAllServers) ? 'where a failover can help, ' : ''
  if (probe.spanMs < 0.5) return `${caveat}no request ${clients} failed`

  const duration = formatMs(probe.spanMs)
  return `${caveat}the longest outage ${clients} was ${duration} (${toMidSentence(fault.title)})`
}

const describeWriteSafety = (
  report: DrillReport,
  unsafeCount: number,
  acknowledgedWrites: number,
): string => {
  if (unsafeCount > 0) return `acknowledged writes were lost or corrupted in ${unsafeCount} of them`

  const unknownCount = report.faults.filter((fault) => fault.safety.verdict === 'unknown').length
  if (unknownCount > 0) {
    return `no acknowledged write was seen to be lost, but in ${plural(unknownCount, 'fault')} this is not certain`
  }

  return `none of ${formatInteger(acknowledgedWrites)} acknowledged writes was lost`
}

/** A sentence for each application that the headline does not name, each after a space. */
const describeApplications = ({ applications = [], faults }: DrillReport): string =>
  applications
    .filter(({ verdict, notHit }) => verdict === 'pass' || notHit)
    .map(({ url, notHit }) => {
      if (notHit) return ` ${url} was not evaluated.`

      const worst = describeWorstOutage(url, faults)
      return worst ? ` ${url}: at worst, ${worst}.` : ` ${url} answered every request.`
    })
    .join('')

/** Accounts for every step that the progress has counted: faults, repetitions and controls. */
const describeCounts = (report: DrillReport, { passed, total }: Summary['faults']): string => {
  const runs = listNonControlFaults(report).reduce(
    (sum, { repeats }) => sum + Math.max(1, repeats.length),
    0,
  )
  const faults = `${passed} of ${plural(total, 'fault')} passed${runs > total ? ` in ${runs} runs` : ''}`

  const controls = report.faults.filter(({ control }) => control !== undefined)
  if (controls.length === 0) return faults

  const passedCount = controls.filter(({ verdict }) => verdict === 'pass').length
  const names = controls.map(({ title }) => toMidSentence(title)).join(', ')
  return `${faults}, and ${passedCount} of ${plural(controls.length, 'control')} (${names})`
}

/** Data for the summaries of all formats. Results that were not evaluated never count as passed. */
export const summarizeReport = (report: DrillReport): Summary => {
  const drilledFaults = listNonControlFaults(report)
  const countFaults = (verdict: FaultReport['verdict']): number =>
    drilledFaults.filter((fault) => fault.verdict === verdict).length

  const faults = {
    passed: countFaults('pass'),
    failed: countFaults('fail'),
    open: countFaults('not-evaluated'),
    total: drilledFaults.length,
  }

  const countDomains = (verdict: DomainReport['verdict']): number =>
    report.domains.filter((domain) => domain.verdict === verdict).length

  const unsafe = report.faults.filter((fault) => fault.safety.verdict === 'violated').length
  const acknowledgedWrites = report.faults.reduce(
    (sum, fault) => sum + fault.safety.acknowledgedWrites,
    0,
  )
  const worst = findWorstOutage(drilledFaults)
  const controls = evaluateControls(report.faults)

  const longest = worst ? `; ${describeLongestOutage(worst, drilledFaults)}` : ''
  const safety = describeWriteSafety(report, unsafe, acknowledgedWrites)
  const applications = describeApplications(report)
  const basis = `${describeCounts(report, faults)}; ${safety}${longest}.${applications}`
  const untried = controls === 'failed' ? undefined : describeUntried(report)

  return {
    ...(untried ? { untried } : {}),
    ...buildConclusion(report, faults, unsafe, controls),
    basis,
    faults,
    domains: {
      proven: countDomains('proven'),
      disproved: countDomains('disproved'),
      open: countDomains('not proven'),
      total: report.domains.length,
    },
    acknowledgedWrites,
    unsafe,
    controls,
    ...(worst ? { worst } : {}),
  }
}

// Derives a verdict for each failure domain (machine, zone or component) from the faults that took
// it down. Controls test the drill itself: `must-hold` is the run without a fault.

import type { ClusterSummary, Domain, DomainReport, FaultReport, Reason } from './drill-report.js'
import { evaluateControls } from './verdict.js'

/** Every machine, and every zone if there are two or more. The caller adds the components. */
export const listFailureDomains = (
  cluster: ClusterSummary,
  components: readonly string[] = [],
): Domain[] => {
  const zones = [
    ...new Set(
      cluster.machines.map((machine) => machine.zone).filter((zone) => zone !== undefined),
    ),
  ].sort()

  return [
    ...cluster.machines.map((machine): Domain => ({ kind: 'machine', name: machine.name })),
    ...(zones.length > 1 ? zones.map((name): Domain => ({ kind: 'zone', name })) : []),
    ...components.map((name): Domain => ({ kind: 'component', name })),
  ]
}

/**
 * Whether requests failed without a fault. Then an outage in this run may have another cause, but a
 * lost write is still a violation.
 */
const hasBackgroundFailures = (faults: readonly FaultReport[]): boolean =>
  faults.some(
    (fault) =>
      fault.control === 'must-hold' &&
      fault.reasons.some((reason) => reason.kind === 'control-disturbed'),
  )

const formatFaultLabel = (fault: FaultReport): string =>
  `${fault.title} (${fault.victim.machines.join(', ') || fault.victim.role})`

const describeFailure = (fault: FaultReport): string => {
  const reasons = fault.reasons.map((reason) => reason.says).join('; ')
  return `${formatFaultLabel(fault)}: ${reasons || fault.verdict}`
}

const evaluateDomain = (
  domainFaults: readonly FaultReport[],
  allFaults: readonly FaultReport[],
): Pick<DomainReport, 'verdict' | 'because'> => {
  if (domainFaults.length === 0) {
    return { verdict: 'not proven', because: ['its loss was not tested in this drill'] }
  }

  const isNoisy = hasBackgroundFailures(allFaults)
  const isFatal = ({ kind }: Reason): boolean =>
    kind === 'safety-violated' || (kind === 'service-never-returned' && !isNoisy)
  const fatalFaults = domainFaults.filter((fault) => fault.reasons.some(isFatal))
  if (fatalFaults.length > 0) {
    return { verdict: 'disproved', because: fatalFaults.map(describeFailure) }
  }

  const unpassedFaults = domainFaults.filter((fault) => fault.verdict !== 'pass')
  if (unpassedFaults.length > 0) {
    return { verdict: 'not proven', because: unpassedFaults.map(describeFailure) }
  }
  if (evaluateControls(allFaults) === 'failed') {
    return { verdict: 'not proven', because: ['a control failed'] }
  }

  return {
    verdict: 'proven',
    because: domainFaults.map((fault) => `${formatFaultLabel(fault)}: survived`),
  }
}

/**
 * Evaluates whether the cluster survives the loss of each failure domain. Losing one machine says
 * nothing about another.
 *
 * - `disproved`: a write was lost, or the service was down until the domain returned (and the
 *   no-fault control had no failures).
 * - `proven`: the domain was lost at least once, every such fault passed, and no control failed.
 * - `not proven`: anything else, such as a late recovery or an untested domain.
 */
export const evaluateDomains = (
  domains: readonly Domain[],
  faults: readonly FaultReport[],
): DomainReport[] =>
  domains.map(({ kind, name }) => {
    const domainFaults = faults
      .filter((fault) => fault.control === undefined)
      .filter((fault) =>
        fault.domains.some((domain) => domain.kind === kind && domain.name === name),
      )
    const faultIds = domainFaults.map((fault) => fault.id)

    return { domain: name, kind, faults: faultIds, ...evaluateDomain(domainFaults, faults) }
  })

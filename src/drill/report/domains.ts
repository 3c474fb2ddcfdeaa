import type { ClusterSummary, Domain, DomainReport, FaultReport } from './drill-report.js'
import { controlsOf } from './verdict.js'

/** Every machine, and every zone if there are two or more. The caller adds the components. */
export const domainsOf = (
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
const disturbed = (faults: readonly FaultReport[]): boolean =>
  faults.some(
    (fault) =>
      fault.control === 'must-hold' &&
      fault.reasons.some((why) => why.kind === 'control-disturbed'),
  )

const label = (fault: FaultReport): string =>
  `${fault.title} (${fault.victim.machines.join(', ') || fault.victim.role})`

/**
 * Whether the cluster survives the loss of each domain.
 * `disproved`: the service was down until the domain was back (in a run without failures in the
 * quiet control), or a write was lost. `proven`: the domain was lost at least once, and every fault
 * with this loss passed, and no control failed. `not proven`: anything else, such as late or not
 * tested. The loss of one machine proves nothing about another one.
 */
export const evaluateDomains = (
  domains: readonly Domain[],
  faults: readonly FaultReport[],
): DomainReport[] => {
  const noisy = disturbed(faults)
  return domains.map(({ kind, name }) => {
    const own = faults.filter(
      (fault) =>
        fault.control === undefined &&
        fault.domains.some((lost) => lost.kind === kind && lost.name === name),
    )

    const common = { domain: name, kind, faults: own.map((one) => one.id) }
    const fatal = own.filter((one) =>
      one.reasons.some(
        (why) =>
          (why.kind === 'service-never-returned' && !noisy) || why.kind === 'safety-violated',
      ),
    )

    const saysOf = (some: readonly FaultReport[]): string[] =>
      some.map(
        (one) => `${label(one)}: ${one.reasons.map((why) => why.says).join('; ') || one.verdict}`,
      )

    if (fatal.length > 0) return { ...common, verdict: 'disproved', because: saysOf(fatal) }
    if (own.length === 0) {
      return {
        ...common,
        verdict: 'not proven',
        because: ['its loss was not tested in this drill'],
      }
    }

    const open = own.filter((one) => one.verdict !== 'pass')
    if (open.length > 0) return { ...common, verdict: 'not proven', because: saysOf(open) }
    if (controlsOf(faults) === 'failed') {
      return { ...common, verdict: 'not proven', because: ['a control failed'] }
    }

    return { ...common, verdict: 'proven', because: own.map((one) => `${label(one)}: survived`) }
  })
}

// Health checks of the machines themselves: SSH access, clock skew and free disk space.

import type { Cluster } from '../model/cluster.js'
import type { MachineFacts, Observed } from '../model/observed.js'
import {
  type Check,
  checkFailed,
  defineCheck,
  evaluateFindings,
  type Finding,
  findingFailed,
  findingOk,
  findingUnknown,
} from './check.js'

const inspectMachines = (
  cluster: Cluster,
  observed: Observed,
  inspect: (facts: MachineFacts) => Finding,
): Finding[] =>
  cluster.machines.map(({ name }) => {
    const facts = observed.machines.find(({ machine }) => machine === name)
    if (!facts) return findingUnknown(name)
    return facts.reachable
      ? inspect(facts)
      : findingUnknown(name, facts.error ?? 'does not respond')
  })

const reachableCheck = defineCheck({
  id: 'machines/reachable',
  description: 'every machine in the file responds',
  needs: ['machines'],
  steady: true,
  evaluate: (cluster, observed) => {
    const findings = cluster.machines.map(({ name }): Finding => {
      const facts = observed.machines.find(({ machine }) => machine === name)
      if (!facts) return findingUnknown(name)
      if (facts.reachable) return findingOk(name)

      const { error = 'no reason', repair } = facts
      // The hint of the problem is {start}, which does not help a machine that runs.
      return repair
        ? findingFailed(name, error, { data: { start: repair } })
        : findingFailed(name, `does not respond over SSH (${error})`)
    })

    // The first failure gives the hint. A refusal also stops the command that starts machines.
    const isRefusal = (finding: Finding): boolean => 'data' in finding && finding.data !== undefined

    return evaluateFindings(
      findings.toSorted((a, b) => Number(isRefusal(b)) - Number(isRefusal(a))),
      'machine-not-answering',
      `${findings.length} of ${findings.length}`,
    )
  },
})

/** The clocks must agree, because leases, certificates and logs contain times from them. */
const maxSkewMs = 500

const clocksCheck = defineCheck({
  id: 'machines/clocks',
  description: `the clocks of the machines differ by less than ${maxSkewMs} ms`,
  needs: ['machines'],
  steady: true,
  needsManualRepair: () => true,
  evaluate: (cluster, observed) => {
    const findings = inspectMachines(cluster, observed, (facts) =>
      Number.isFinite(facts.clockSkewMs)
        ? findingOk(facts.machine)
        : findingUnknown(facts.machine, 'has no clock'),
    )

    const machinesBySkew = observed.machines
      .filter((machine) => machine.reachable)
      .sort((a, b) => a.clockSkewMs - b.clockSkewMs)
    const slowest = machinesBySkew[0]
    const fastest = machinesBySkew.at(-1)
    const spreadMs = slowest && fastest ? fastest.clockSkewMs - slowest.clockSkewMs : 0

    if (slowest && fastest && spreadMs >= maxSkewMs) {
      // The clock that differs more from this computer's clock is more likely the wrong one.
      const outlier =
        Math.abs(fastest.clockSkewMs) > Math.abs(slowest.clockSkewMs) ? fastest : slowest
      const evidence = `${fastest.machine} is ${spreadMs} ms ahead of ${slowest.machine}`
      return checkFailed('clocks-differ', evidence, {
        machine: outlier.machine,
        severity: 'warning',
      })
    }

    return evaluateFindings(findings, 'clocks-differ', `within ${spreadMs} ms`)
  },
})

const minFreeBytes = 2 * 1024 ** 3
const formatGiB = (bytes: number): string => `${(bytes / 1024 ** 3).toFixed(1)} GiB`

const describeFullestDisk = ({ machines }: Observed): string => {
  const reachableMachines = machines.filter((facts) => facts.reachable)
  const freeBytes = Math.min(...reachableMachines.map((facts) => facts.diskFreeBytes))
  const [fullest] = reachableMachines.sort((a, b) => a.diskFreeBytes - b.diskFreeBytes)

  return `${formatGiB(freeBytes)} free on ${fullest?.machine ?? 'none'}`
}

const diskCheck = defineCheck({
  id: 'machines/disk',
  description: `every machine has ${formatGiB(minFreeBytes)} or more free disk space`,
  needs: ['machines'],
  steady: true,
  needsManualRepair: () => true,
  evaluate: (cluster, observed) => {
    const findings = inspectMachines(cluster, observed, (facts) => {
      // 0 can mean a full disk. If the memory is 0 too, the machine reported nothing.
      const isEmptyReport = facts.diskFreeBytes === 0 && facts.memoryBytes === 0
      if (!(facts.diskFreeBytes >= 0) || isEmptyReport) {
        return findingUnknown(facts.machine, 'free space unknown')
      }

      return facts.diskFreeBytes < minFreeBytes
        ? findingFailed(facts.machine, `${formatGiB(facts.diskFreeBytes)} free`)
        : findingOk(facts.machine)
    })

    return evaluateFindings(findings, 'disk-nearly-full', () => describeFullestDisk(observed))
  },
})

export const machineChecks: readonly Check[] = [reachableCheck, clocksCheck, diskCheck]

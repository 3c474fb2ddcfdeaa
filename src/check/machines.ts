import type { Cluster } from '../model/cluster.js'
import type { MachineFacts, Observed } from '../model/observed.js'
import {
  type Check,
  checkFailed,
  defineCheck,
  evaluateAll,
  type Finding,
  fine,
  listed,
  notSeen,
  wrong,
} from './claim.js'

const perMachine = (
  cluster: Cluster,
  observed: Observed,
  look: (facts: MachineFacts) => Finding,
): Finding[] =>
  cluster.machines.map(({ name }) => {
    const facts = observed.machines.find((machine) => machine.machine === name)
    if (!facts) return notSeen(name)
    return facts.reachable ? look(facts) : notSeen(name, facts.error ?? 'does not answer')
  })

const reachable = defineCheck({
  id: 'machines/reachable',
  claim: 'every machine in the file responds',
  needs: ['machines'],
  steady: true,
  judge: (cluster, observed) => {
    const findings = cluster.machines.map(({ name }) => {
      const facts = observed.machines.find((machine) => machine.machine === name)
      if (!facts) return notSeen(name)

      return facts.reachable
        ? fine(name)
        : wrong(name, `does not answer over SSH (${facts.error ?? 'no reason'})`)
    })

    return evaluateAll(findings, 'machine-not-answering', (all) => `${all.length} of ${all.length}`)
  },
})

/** Leases, certificates and logs contain times from the machines' own clocks. */
const largestSkewMs = 500

const clocks = defineCheck({
  id: 'machines/clocks',
  claim: `the clocks of the machines differ by less than ${largestSkewMs} ms`,
  needs: ['machines'],
  steady: true,
  userRepairs: () => true,
  judge: (cluster, observed) => {
    const findings = perMachine(cluster, observed, (one) =>
      Number.isFinite(one.clockSkewMs) ? fine(one.machine) : notSeen(one.machine, 'has no clock'),
    )
    const known = observed.machines
      .filter((machine) => machine.reachable)
      .sort((a, b) => a.clockSkewMs - b.clockSkewMs)
    const [slow, fast] = [known[0], known.at(-1)]
    const spread = slow && fast ? fast.clockSkewMs - slow.clockSkewMs : 0
    if (slow && fast && spread >= largestSkewMs) {
      // The clock that differs more from this computer's clock is more likely the wrong one.
      const odd = Math.abs(fast.clockSkewMs) > Math.abs(slow.clockSkewMs) ? fast : slow
      return checkFailed(
        'clocks-differ',
        `${fast.machine} is ${spread} ms ahead of ${slow.machine}`,
        {
          machine: odd.machine,
          severity: 'warning',
        },
      )
    }

    return evaluateAll(findings, 'clocks-differ', `within ${spread} ms`)
  },
})

const leastFreeBytes = 2 * 1024 ** 3
const gib = (bytes: number): string => `${(bytes / 1024 ** 3).toFixed(1)} GiB`

const disk = defineCheck({
  id: 'machines/disk',
  claim: `every machine has ${gib(leastFreeBytes)} or more free disk space`,
  needs: ['machines'],
  steady: true,
  userRepairs: () => true,
  judge: (cluster, observed) => {
    const findings = perMachine(cluster, observed, (one) => {
      // 0 can mean a full disk. If the memory is 0 too, the machine reported nothing.
      if (!(one.diskFreeBytes >= 0) || (one.diskFreeBytes === 0 && one.memoryBytes === 0)) {
        return notSeen(one.machine, 'free space unknown')
      }

      return one.diskFreeBytes < leastFreeBytes
        ? wrong(one.machine, `${gib(one.diskFreeBytes)} free`)
        : fine(one.machine)
    })

    const known = observed.machines.filter((machine) => machine.reachable)
    return evaluateAll(
      findings,
      'disk-nearly-full',
      () =>
        `${gib(Math.min(...known.map((one) => one.diskFreeBytes)))} free on ${listed(leastOf(known))}`,
    )
  },
})

const leastOf = (known: readonly MachineFacts[]): string[] =>
  [...known]
    .sort((a, b) => a.diskFreeBytes - b.diskFreeBytes)
    .slice(0, 1)
    .map((one) => one.machine)

export const machineChecks: readonly Check[] = [reachable, clocks, disk]

// Health checks of etcd's alarms, and of the size of its databases.

import { toMebibytes } from '../base/quantity.js'
import { nearlyFullRatio } from '../etcd/reclaim.js'
import {
  checkFailed,
  defineCheck,
  evaluateFindings,
  findingFailed,
  findingOk,
  findingUnknown,
} from './check.js'
import { hasExternalEtcd, inspectMembers, listReachableMembers } from './etcd-findings.js'

export const alarmCheck = defineCheck({
  id: 'etcd/no-alarm',
  description: 'no etcd alarm is active',
  needs: ['etcd'],
  needsManualRepair: hasExternalEtcd,
  evaluate: (cluster, observed) => {
    const getMemberName = (id: string): string =>
      observed.etcd.find((facts) => facts.memberId === id)?.machine ?? `the member ${id}`

    const findings = inspectMembers(cluster, observed, (facts) =>
      facts.alarms ? findingOk(facts.machine) : findingUnknown(facts.machine, 'alarms unknown'),
    )

    // Several members can report the same alarm, so the description serves as a unique key.
    const alarms = new Map(
      observed.etcd
        .flatMap((facts) => facts.alarms ?? [])
        .map((entry) => [`${entry.alarm} on ${getMemberName(entry.memberId)}`, entry]),
    )

    // CORRUPT sorts before NOSPACE. It is more urgent, because etcd then rejects reads too.
    const [mostUrgent] = [...alarms.values()].sort((a, b) => a.alarm.localeCompare(b.alarm))
    if (!mostUrgent) return evaluateFindings(findings, 'etcd-alarm', 'none')

    const problemName = mostUrgent.alarm === 'CORRUPT' ? 'etcd-data-corrupt' : 'etcd-alarm'
    const evidence = [...alarms.keys()].join('; ')
    return checkFailed(problemName, evidence, { machine: getMemberName(mostUrgent.memberId) })
  },
})

/** etcd's default, if a member does not report its quota. */
const defaultQuotaBytes = 2 * 1024 ** 3

export const quotaCheck = defineCheck({
  id: 'etcd/space',
  description: 'every etcd database is below 80 % of its quota',
  needs: ['etcd'],
  needsManualRepair: () => true,
  evaluate: (cluster, observed) => {
    const findings = inspectMembers(cluster, observed, (facts) => {
      if (facts.dbSizeBytes === undefined) {
        return findingUnknown(facts.machine, 'database size unknown')
      }

      const quota = facts.dbQuotaBytes ?? defaultQuotaBytes
      const text = `${toMebibytes(facts.dbSizeBytes)} of ${toMebibytes(quota)} MiB`
      return facts.dbSizeBytes > quota * nearlyFullRatio
        ? findingFailed(facts.machine, text)
        : findingOk(facts.machine, text)
    })

    const sizes = listReachableMembers(observed).map(({ dbSizeBytes }) => dbSizeBytes ?? 0)
    const evidence = `at most ${toMebibytes(Math.max(...sizes))} MiB on ${findings.length} members`
    return evaluateFindings(findings, 'etcd-nearly-full', evidence)
  },
})

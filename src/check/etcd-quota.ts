// Health checks of etcd's alarms, and of the size of its databases.

import { toMebibytes } from '../base/quantity.js'
import { defaultQuotaBytes, describeSpaceRepair } from '../etcd/no-space.js'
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
  evaluate: (cluster, observed, { etcdDataBytes }) => {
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

    const evidence = [...alarms.keys()].join('; ')
    const machine = getMemberName(mostUrgent.memberId)
    if (mostUrgent.alarm === 'CORRUPT')
      return checkFailed('etcd-data-corrupt', evidence, { machine })

    // All members reject writes, whichever of them has raised the alarm.
    const members = listReachableMembers(observed)
    const machines = [...new Set([machine, ...members.map((facts) => facts.machine)])]
    const repair = describeSpaceRepair(cluster, members, etcdDataBytes)
    return checkFailed('etcd-alarm', evidence, { machine, machines, data: { repair } })
  },
})

export const quotaCheck = defineCheck({
  id: 'etcd/space',
  description: 'every etcd database is below 80 % of its quota',
  needs: ['etcd'],
  needsManualRepair: () => true,
  evaluate: (cluster, observed, { etcdDataBytes }) => {
    const repair = describeSpaceRepair(cluster, listReachableMembers(observed), etcdDataBytes)
    const findings = inspectMembers(cluster, observed, (facts) => {
      if (facts.dbSizeBytes === undefined) {
        return findingUnknown(facts.machine, 'database size unknown')
      }

      const quota = facts.dbQuotaBytes ?? defaultQuotaBytes
      const text = `${toMebibytes(facts.dbSizeBytes)} of ${toMebibytes(quota)} MiB`
      return facts.dbSizeBytes > quota * nearlyFullRatio
        ? findingFailed(facts.machine, text, { data: { repair } })
        : findingOk(facts.machine, text)
    })

    const sizes = listReachableMembers(observed).map(({ dbSizeBytes }) => dbSizeBytes ?? 0)
    const evidence = `at most ${toMebibytes(Math.max(...sizes))} MiB on ${findings.length} members`
    return evaluateFindings(findings, 'etcd-nearly-full', evidence)
  },
})

// Health checks of etcd's membership, leadership, data consistency and storage.

import { toMebibytes } from '../base/quantity.js'
import { discardError } from '../base/trace.js'
import { isTooLargeToHash, maxHashedBytes } from '../etcd/whole-store.js'
import { type Cluster, etcdMachines, quorumSize } from '../model/cluster.js'
import type { EtcdFacts, EtcdMemberFacts, Observed } from '../model/observed.js'
import {
  type Check,
  checkFailed,
  checkUnknown,
  defineCheck,
  describeNotReady,
  type Evaluation,
  evaluateFindings,
  type Finding,
  findingFailed,
  findingOk,
  findingUnknown,
  formatFindingNames,
  formatNameList,
  withNote,
} from './check.js'
import { groupMachinesByValue, reportDisagreement } from './disagreement.js'
import {
  findMemberFacts,
  hasExternalEtcd,
  inspectMembers,
  listExpectedMembers,
  listReachableMembers,
} from './etcd-findings.js'
import { alarmCheck, quotaCheck } from './etcd-quota.js'

const parseHostname = (url: string): string => {
  try {
    return new URL(url).hostname
  } catch (error) {
    discardError(error)
    return url
  }
}

/** Compares the member list that one member reports with the cluster file. */
const inspectMemberList = (
  cluster: Cluster,
  facts: EtcdFacts,
  reachableExtraIds: readonly string[],
): Finding => {
  const { machine, members } = facts
  if (!members || members.length === 0 || !facts.clusterId) {
    return findingUnknown(machine, 'member list unknown')
  }

  if (cluster.etcd.external) {
    const unstartedMember = members.find((member) => member.name === '' && !member.isLearner)
    return unstartedMember
      ? findingFailed(machine, `lists member ${unstartedMember.id}, which never started`)
      : findingOk(machine)
  }

  const namesByAddress = new Map(etcdMachines(cluster).map((spec) => [spec.address, spec.name]))
  const listedAddresses = new Set<string>()
  const extraMembers: string[] = []

  for (const member of members) {
    const host = member.peerUrls.map(parseHostname).find((address) => namesByAddress.has(address))
    if (!host) {
      const label = `${member.name || member.id} (${member.peerUrls.join(', ')})`
      // A voting member that is down uses up etcd's failure tolerance.
      if (!member.isLearner && !reachableExtraIds.includes(member.id)) {
        return findingFailed(
          machine,
          `lists member ${label}, which is not in the file and does not respond`,
        )
      }

      extraMembers.push(`the ${member.isLearner ? 'learner' : 'member'} ${label}`)
      continue
    }

    if (member.name === undefined) return findingUnknown(machine, 'started members unknown')
    if (member.name === '') {
      return findingFailed(machine, `lists ${namesByAddress.get(host)}, which never started`)
    }
    if (listedAddresses.has(host)) {
      return findingFailed(machine, `lists ${namesByAddress.get(host)} twice`)
    }

    listedAddresses.add(host)
  }

  const missingNames = [...namesByAddress]
    .filter(([address]) => !listedAddresses.has(address))
    .map(([, name]) => name)
  if (missingNames.length > 0) {
    return findingFailed(machine, `does not list ${formatNameList(missingNames)}`)
  }

  if (extraMembers.length === 0) return findingOk(machine)

  return findingOk(
    machine,
    `etcd also has ${formatNameList(extraMembers)}, which the file does not name`,
  )
}

const describeImpact = (spareVotes: number): string => {
  if (spareVotes < 0) return 'Without a majority of its members, etcd accepts no changes'
  if (spareVotes === 0) return 'The cluster works, but the next failure stops it'
  return 'The cluster works'
}

/** Another member has responded, so the network works and these members are really down. */
const reportUnreachableMembers = (
  cluster: Cluster,
  unreachable: readonly EtcdFacts[],
  voterCount: number,
): Evaluation => {
  const spareVotes = voterCount - quorumSize(listExpectedMembers(cluster).length)
  const hint = cluster.etcd.external
    ? { apply: 'start it; quorate does not change your own etcd' }
    : {}
  const data = { component: 'etcd', effect: describeImpact(spareVotes), ...hint }

  const findings = unreachable.map(({ machine, error = 'no response' }) =>
    findingFailed(machine, describeNotReady('etcd', error), { data }),
  )
  const evaluation = evaluateFindings(findings, 'etcd-member-not-running', '')

  // Without a quorum, the other members cannot serve requests either.
  if (spareVotes < 0 && evaluation.verdict !== 'True') {
    return { ...evaluation, machines: listExpectedMembers(cluster) }
  }

  return evaluation
}

const membersCheck = defineCheck({
  id: 'etcd/members',
  description: 'every etcd member in the file belongs to the same etcd cluster',
  needs: ['etcd'],
  needsManualRepair: hasExternalEtcd,
  evaluate: (cluster, observed, { otherMembers = [] }) => {
    const reachable = listReachableMembers(observed)
    if (reachable.length === 0) return checkUnknown('no etcd member responds')

    const withClusterId = reachable.filter(({ clusterId }) => clusterId)
    const groups = groupMachinesByValue(withClusterId, ({ clusterId }) => clusterId ?? '')
    if (groups.length > 1) {
      const details = groups.map(
        ({ value, machines }) => `${formatNameList(machines)} in cluster ${value}`,
      )
      return reportDisagreement('etcd-members-differ', groups, details.join('; '))
    }

    const unreachable = listExpectedMembers(cluster)
      .flatMap((name) => findMemberFacts(observed, name) ?? [])
      .filter((facts) => !facts.reachable)
    if (unreachable.length > 0) {
      const voters = reachable.filter(({ isLearner }) => !isLearner)
      return reportUnreachableMembers(cluster, unreachable, voters.length)
    }

    const findings = inspectMembers(cluster, observed, (facts) =>
      inspectMemberList(cluster, facts, otherMembers),
    )
    const evidence = `${formatFindingNames(findings)} in cluster ${groups[0]?.value}`

    return withNote(evaluateFindings(findings, 'etcd-members-differ', evidence), findings[0]?.text)
  },
})

const knowsLeader = ({ leaderId, raftTerm }: EtcdFacts): boolean =>
  leaderId !== undefined && raftTerm !== undefined

const leaderCheck = defineCheck({
  id: 'etcd/one-leader',
  description: 'all etcd members agree on a leader',
  needs: ['etcd'],
  needsManualRepair: hasExternalEtcd,
  evaluate: (cluster, observed) => {
    const reachable = listReachableMembers(observed)
    const leaderless = reachable.filter(
      ({ memberId, leaderId }) => memberId !== undefined && leaderId === undefined,
    )
    if (leaderless[0]) {
      const evidence = `${formatNameList(leaderless.map(({ machine }) => machine))}: no leader`
      return checkFailed('etcd-without-agreed-leader', evidence, { machine: leaderless[0].machine })
    }

    const groups = groupMachinesByValue(reachable.filter(knowsLeader), ({ leaderId, raftTerm }) => {
      const leader = reachable.find(({ memberId }) => memberId === leaderId)
      return `${leader?.machine ?? leaderId}, term ${raftTerm}`
    })
    if (groups.length > 1) {
      const details = groups.map(
        ({ value, machines }) => `${formatNameList(machines)} name ${value}`,
      )
      return reportDisagreement('etcd-without-agreed-leader', groups, details.join('; '))
    }

    const findings = inspectMembers(cluster, observed, (facts) =>
      knowsLeader(facts)
        ? findingOk(facts.machine)
        : findingUnknown(facts.machine, 'leader unknown'),
    )
    const evidence = `${formatFindingNames(findings)} name ${groups[0]?.value}`
    return evaluateFindings(findings, 'etcd-without-agreed-leader', evidence)
  },
})

const votingCheck = defineCheck({
  id: 'etcd/voting',
  description: 'every etcd member votes; no learner remains',
  needs: ['etcd'],
  needsManualRepair: hasExternalEtcd,
  evaluate: (cluster, observed) => {
    const addresses = etcdMachines(cluster).map((machine) => machine.address)
    // Learners that are not in the cluster file are left to `etcd/members`. Failing on them here
    // would block the removal of a machine that never became a voter.
    const isExpected = ({ peerUrls }: EtcdMemberFacts): boolean =>
      peerUrls.some((url) => addresses.includes(parseHostname(url)))

    const findings = inspectMembers(cluster, observed, (facts) => {
      if (facts.isLearner === undefined) {
        return findingUnknown(facts.machine, 'voting state unknown')
      }
      if (facts.isLearner) return findingFailed(facts.machine, 'is a learner')

      const learner = facts.members?.find((member) => member.isLearner && isExpected(member))
      if (!facts.members?.every((member) => typeof member.isLearner === 'boolean')) {
        return findingUnknown(facts.machine, 'voting members unknown')
      }

      return learner
        ? findingFailed(facts.machine, `lists the learner ${learner.name || learner.id}`)
        : findingOk(facts.machine)
    })

    return evaluateFindings(
      findings,
      'etcd-member-is-learner',
      `${findings.length} of ${findings.length} vote`,
    )
  },
})

/**
 * For databases that are too large to hash on demand. Relies on the CORRUPT alarm instead: the
 * members that quorate runs compare their hashes after each compaction (render/etcd.ts), which
 * interrupts nothing.
 */
const evaluateWithoutHashes = (cluster: Cluster, observed: Observed): Evaluation => {
  if (observed.etcd.some(({ alarms = [] }) => alarms.some(({ alarm }) => alarm === 'CORRUPT'))) {
    return checkUnknown('etcd has the alarm CORRUPT')
  }

  const evidence = cluster.etcd.external
    ? 'no alarm CORRUPT'
    : 'etcd compares them after each compaction, and has no alarm CORRUPT'
  const findings = inspectMembers(cluster, observed, ({ machine }) => findingOk(machine))
  const limit = `quorate does not compare databases above ${maxHashedBytes / 1024 ** 2} MiB, because that would delay writes`

  return evaluateFindings(findings, 'etcd-data-differs', `${evidence}; ${limit}`)
}

const hashCheck = defineCheck({
  id: 'etcd/equal-hash',
  description: 'all etcd members have the same data (equal hash at one revision)',
  needs: ['etcd-hash'],
  after: ['etcd/members', 'etcd/one-leader'],
  // Each comparison reads all data, so it is not polled again once it has passed.
  steady: true,
  needsManualRepair: hasExternalEtcd,
  evaluate: (cluster, observed) => {
    if (observed.etcd.some(isTooLargeToHash)) return evaluateWithoutHashes(cluster, observed)

    const findings = inspectMembers(cluster, observed, (facts) =>
      facts.hash === undefined
        ? findingUnknown(facts.machine, 'returned no hash')
        : findingOk(facts.machine),
    )
    const withHash = listReachableMembers(observed).filter(({ hash }) => hash !== undefined)

    // Hashes are comparable only if they cover the same range of revisions.
    const revisionRanges = new Set(
      withHash.map((facts) => `${facts.hashRevision}/${facts.compactRevision}`),
    )
    if (revisionRanges.size > 1) {
      return checkUnknown('the history was compacted during the comparison; run the check again')
    }

    const revision = withHash[0]?.hashRevision
    const groups = groupMachinesByValue(withHash, ({ hash }) => hash ?? '')
    if (groups.length > 1) {
      const details = groups
        .map(({ value, machines }) => `${formatNameList(machines)} ${value}`)
        .join('; ')
      return reportDisagreement('etcd-data-differs', groups, `${details} at revision ${revision}`)
    }

    const evidence = `${withHash[0]?.hash} at revision ${revision} on all ${withHash.length}`
    return evaluateFindings(findings, 'etcd-data-differs', evidence)
  },
})

const diskSpeedCheck = defineCheck({
  id: 'etcd/disk-speed',
  description: 'the disk of every etcd member stores changes within a second',
  needs: ['etcd-disks'],
  isAdvisory: true,
  applies: (cluster) => !cluster.etcd.external,
  evaluate: (cluster, _observed, { etcdDisks = [] }) => {
    const findings = etcdMachines(cluster).map(({ name }) => {
      const disk = etcdDisks.find(({ machine }) => machine === name)
      if (!disk || !(disk.slow >= 0)) return findingUnknown(name, 'its log was not read')

      // An isolated slow write can come from a pause of the whole machine, so two are tolerated.
      if (disk.slow <= 2) return findingOk(name)

      const longestSeconds = (disk.longestMs / 1000).toFixed(1)
      return findingFailed(
        name,
        `${disk.slow} changes took longer in the last 10 minutes, one of them ${longestSeconds} s`,
      )
    })

    return evaluateFindings(findings, 'etcd-disk-slow', `on ${findings.length} members`, 'warning')
  },
})

/**
 * Free space that a member needs for its write-ahead log, in addition to the copy of its database.
 */
const walReserveBytes = 512 * 1024 ** 2

const diskSpaceCheck = defineCheck({
  id: 'etcd/disk-space',
  description: 'every etcd member has room for a second copy of its database',
  needs: ['machines', 'etcd'],
  isAdvisory: true,
  applies: (cluster) => !cluster.etcd.external,
  evaluate: (cluster, observed) => {
    const findings = etcdMachines(cluster).map(({ name }) => {
      const machine = observed.machines.find((candidate) => candidate.machine === name)
      const freeBytes = machine?.etcdDiskFreeBytes ?? machine?.diskFreeBytes
      const databaseBytes = findMemberFacts(observed, name)?.dbSizeBytes
      if (!machine?.reachable || freeBytes === undefined || databaseBytes === undefined) {
        return findingUnknown(name, 'free space unknown')
      }

      const text = `${toMebibytes(freeBytes)} MiB free, ${toMebibytes(databaseBytes + walReserveBytes)} MiB needed`
      return freeBytes < databaseBytes + walReserveBytes
        ? findingFailed(name, text)
        : findingOk(name, text)
    })

    return evaluateFindings(findings, 'etcd-disk-nearly-full', `on ${findings.length} members`)
  },
})

export const etcdChecks: readonly Check[] = [
  membersCheck,
  leaderCheck,
  votingCheck,
  alarmCheck,
  hashCheck,
  quotaCheck,
  diskSpaceCheck,
  diskSpeedCheck,
]

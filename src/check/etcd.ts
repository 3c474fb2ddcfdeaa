import { discardError } from '../base/trace.js'
import { fullShare } from '../etcd/reclaim.js'
import { isTooLargeToHash, mostHashedBytes } from '../etcd/whole-store.js'
import { type Cluster, etcdMachines, quorumSize } from '../model/cluster.js'
import type { EtcdFacts, EtcdMemberFacts, Observed } from '../model/observed.js'
import {
  type Check,
  checkFailed,
  checkUnknown,
  defineCheck,
  type Evaluation,
  evaluateAll,
  type Finding,
  fine,
  listed,
  notSeen,
  stateOf,
  withNote,
  wrong,
} from './claim.js'

/**
 * Names of this cluster's members in the facts: machines in the file, or endpoints of the user's
 * own etcd.
 */
const expected = (cluster: Cluster): string[] =>
  cluster.etcd.external
    ? cluster.etcd.external.endpoints.map((text) => new URL(text).host)
    : etcdMachines(cluster).map((machine) => machine.name)

/** quorate does not change the user's own etcd. */
const isUsers = (cluster: Cluster): boolean => cluster.etcd.external !== undefined

const factsOf = (observed: Observed, name: string): EtcdFacts | undefined =>
  observed.etcd.find((one) => one.machine === name)

const answering = (observed: Observed): EtcdFacts[] => observed.etcd.filter((one) => one.reachable)

/** Returns a finding for each expected member. A member that does not respond is `unseen`. */
const perMember = (
  cluster: Cluster,
  observed: Observed,
  look: (facts: EtcdFacts) => Finding,
): Finding[] =>
  expected(cluster).map((name) => {
    const facts = factsOf(observed, name)
    if (!facts) return notSeen(name)

    return facts.reachable
      ? look(facts)
      : notSeen(name, `does not answer (${facts.error ?? 'no reason'})`)
  })

const hostOf = (url: string): string => {
  try {
    return new URL(url).hostname
  } catch (error) {
    discardError(error)
    return url
  }
}

/** Compares the member list of one member with the file. */
const listFinding = (
  cluster: Cluster,
  facts: EtcdFacts,
  responding: readonly string[],
): Finding => {
  const { machine, members } = facts
  if (!members || members.length === 0 || !facts.clusterId) {
    return notSeen(machine, 'member list unknown')
  }
  if (cluster.etcd.external) {
    const idle = members.find((member) => member.name === '' && !member.isLearner)
    return idle ? wrong(machine, `lists member ${idle.id}, which never started`) : fine(machine)
  }

  const desired = new Map(etcdMachines(cluster).map((m) => [m.address, m.name]))
  const seen = new Set<string>()
  const others: string[] = []

  for (const member of members) {
    const host = member.peerUrls.map(hostOf).find((one) => desired.has(one))
    if (!host) {
      const other = `${member.name || member.id} (${member.peerUrls.join(', ')})`
      // A voter that is down takes away the reserve of the quorum.
      if (!member.isLearner && !responding.includes(member.id)) {
        return wrong(machine, `lists member ${other}, which is not in the file and does not answer`)
      }

      others.push(`the ${member.isLearner ? 'learner' : 'member'} ${other}`)
      continue
    }

    if (member.name === undefined) return notSeen(machine, 'started members unknown')
    if (member.name === '') return wrong(machine, `lists ${desired.get(host)}, which never started`)
    if (seen.has(host)) return wrong(machine, `lists ${desired.get(host)} twice`)

    seen.add(host)
  }

  const absent = [...desired].filter(([address]) => !seen.has(address)).map(([, name]) => name)
  if (absent.length > 0) return wrong(machine, `does not list ${listed(absent)}`)

  return fine(
    machine,
    others.length > 0 ? `etcd also has ${listed(others)}, which the file does not name` : '',
  )
}

/** If one member responds, the network works, so a member without a response does not serve. */
const evaluateSilent = (
  cluster: Cluster,
  silent: readonly EtcdFacts[],
  voting: number,
): Evaluation => {
  const spare = voting - quorumSize(expected(cluster).length)
  const effect =
    spare < 0
      ? 'Without a majority of its members, etcd accepts no changes'
      : `The cluster works${spare === 0 ? ', but the next failure stops it' : ''}`
  const next = cluster.etcd.external
    ? { apply: 'start it; quorate does not change your own etcd' }
    : {}
  const findings = silent.map(({ machine, error = 'no answer' }) =>
    wrong(machine, stateOf('etcd', error), { data: { effect, ...next } }),
  )

  const evaluation = evaluateAll(findings, 'etcd-member-not-running', '')
  // Without a majority, the other members do not serve either.
  return spare < 0 && evaluation.verdict !== 'True'
    ? { ...evaluation, machines: expected(cluster) }
    : evaluation
}

const members = defineCheck({
  id: 'etcd/members',
  claim: 'every etcd member in the file belongs to the same etcd cluster',
  needs: ['etcd'],
  userRepairs: isUsers,
  judge: (cluster, observed, { otherMembers = [] }) => {
    const awake = answering(observed)
    if (awake.length === 0) return checkUnknown('no etcd member answers')

    const ids = new Map<string, string[]>()
    for (const one of awake) {
      if (one.clusterId) ids.set(one.clusterId, [...(ids.get(one.clusterId) ?? []), one.machine])
    }

    if (ids.size > 1) {
      const groups = [...ids].sort((a, b) => a[1].length - b[1].length)
      const odd = groups[0]?.[1][0]
      return checkFailed(
        'etcd-members-differ',
        groups.map(([id, names]) => `${listed(names)} in cluster ${id}`).join('; '),
        odd ? { machine: odd } : {},
      )
    }

    const silent = expected(cluster)
      .flatMap((name) => factsOf(observed, name) ?? [])
      .filter((one) => !one.reachable)
    if (silent.length > 0) {
      return evaluateSilent(cluster, silent, awake.filter((one) => !one.isLearner).length)
    }

    const findings = perMember(cluster, observed, (facts) =>
      listFinding(cluster, facts, otherMembers),
    )
    const evidence = `${listed(findings.map((finding) => finding.name))} in cluster ${[...ids.keys()][0]}`

    return withNote(evaluateAll(findings, 'etcd-members-differ', evidence), findings[0]?.text)
  },
})

const oneLeader = defineCheck({
  id: 'etcd/one-leader',
  claim: 'all etcd members agree on a leader',
  needs: ['etcd'],
  userRepairs: isUsers,
  judge: (cluster, observed) => {
    const awake = answering(observed)
    const lost = awake.filter((one) => one.memberId !== undefined && one.leaderId === undefined)
    if (lost[0]) {
      return checkFailed(
        'etcd-without-agreed-leader',
        `${listed(lost.map((one) => one.machine))}: no leader`,
        { machine: lost[0].machine },
      )
    }

    const views = new Map<string, string[]>()
    const nameOf = (id: string | undefined) =>
      awake.find((one) => one.memberId === id)?.machine ?? id

    for (const { leaderId, raftTerm, machine } of awake) {
      if (leaderId === undefined || raftTerm === undefined) continue
      const view = `${nameOf(leaderId)}, term ${raftTerm}`
      views.set(view, [...(views.get(view) ?? []), machine])
    }

    if (views.size > 1) {
      const sorted = [...views].sort((a, b) => a[1].length - b[1].length)
      return checkFailed(
        'etcd-without-agreed-leader',
        sorted.map(([view, names]) => `${listed(names)} name ${view}`).join('; '),
        sorted[0]?.[1][0] ? { machine: sorted[0][1][0] } : {},
      )
    }

    const findings = perMember(cluster, observed, (one) =>
      one.leaderId === undefined || one.raftTerm === undefined
        ? notSeen(one.machine, 'leader unknown')
        : fine(one.machine),
    )

    return evaluateAll(
      findings,
      'etcd-without-agreed-leader',
      (all) => `${listed(all.map((f) => f.name))} name ${[...views.keys()][0]}`,
    )
  },
})

const noLearner = defineCheck({
  id: 'etcd/voting',
  claim: 'every etcd member votes; no learner remains',
  needs: ['etcd'],
  userRepairs: isUsers,
  judge: (cluster, observed) => {
    const addresses = etcdMachines(cluster).map((machine) => machine.address)
    // `etcd/members` reports others. A machine that never became a voter can leave the cluster only
    // if its learner does not prevent that.
    const isExpected = ({ peerUrls }: EtcdMemberFacts): boolean =>
      peerUrls.some((url) => addresses.includes(hostOf(url)))

    const findings = perMember(cluster, observed, (one) => {
      if (one.isLearner === undefined) return notSeen(one.machine, 'voting state unknown')
      if (one.isLearner) return wrong(one.machine, 'is a learner')

      const learner = one.members?.find((member) => member.isLearner && isExpected(member))
      if (!one.members?.every((member) => typeof member.isLearner === 'boolean')) {
        return notSeen(one.machine, 'voting members unknown')
      }

      return learner
        ? wrong(one.machine, `lists the learner ${learner.name || learner.id}`)
        : fine(one.machine)
    })

    return evaluateAll(
      findings,
      'etcd-member-is-learner',
      (all) => `${all.length} of ${all.length} vote`,
    )
  },
})

const noAlarm = defineCheck({
  id: 'etcd/no-alarm',
  claim: 'no etcd alarm is active',
  needs: ['etcd'],
  userRepairs: isUsers,
  judge: (cluster, observed) => {
    const holderOf = (id: string): string =>
      observed.etcd.find((one) => one.memberId === id)?.machine ?? `the member ${id}`

    const findings = perMember(cluster, observed, (one) =>
      one.alarms ? fine(one.machine) : notSeen(one.machine, 'alarms unknown'),
    )

    const alarms = new Map(
      observed.etcd
        .flatMap((one) => one.alarms ?? [])
        .map((one) => [`${one.alarm} ${holderOf(one.memberId)}`, one]),
    )

    // Corrupt data is more urgent: etcd then rejects reads too.
    const [first] = [...alarms.values()].sort((a, b) => a.alarm.localeCompare(b.alarm))
    if (!first) return evaluateAll(findings, 'etcd-alarm', 'none')

    const name = first.alarm === 'CORRUPT' ? 'etcd-data-corrupt' : 'etcd-alarm'
    return checkFailed(
      name,
      [...alarms.keys()].map((text) => text.replace(' ', ' on ')).join('; '),
      { machine: holderOf(first.memberId) },
    )
  },
})

/**
 * The members that quorate runs compare their hashes after each compaction (render/etcd.ts), which
 * interrupts nothing.
 */
const evaluateWithoutHashes = (cluster: Cluster, observed: Observed): Evaluation => {
  if (observed.etcd.some(({ alarms = [] }) => alarms.some(({ alarm }) => alarm === 'CORRUPT'))) {
    return checkUnknown('etcd has the alarm CORRUPT')
  }

  const evidence = cluster.etcd.external
    ? 'no alarm CORRUPT'
    : 'etcd compares them after each compaction, and has no alarm CORRUPT'
  const findings = perMember(cluster, observed, ({ machine }) => fine(machine))
  const limit = `quorate does not compare databases above ${mostHashedBytes / 1024 ** 2} MiB, because that would delay writes`

  return evaluateAll(findings, 'etcd-data-differs', () => `${evidence}; ${limit}`)
}

const equalHash = defineCheck({
  id: 'etcd/equal-hash',
  claim: 'all etcd members have the same data (equal hash at one revision)',
  needs: ['etcd-hash'],
  after: ['etcd/members', 'etcd/one-leader'],
  // Each comparison reads all data.
  steady: true,
  userRepairs: isUsers,
  judge: (cluster, observed) => {
    if (observed.etcd.some(isTooLargeToHash)) return evaluateWithoutHashes(cluster, observed)

    const findings = perMember(cluster, observed, (one) =>
      one.hash === undefined ? notSeen(one.machine, 'returned no hash') : fine(one.machine),
    )
    const hashed = answering(observed).filter((one) => one.hash !== undefined)

    // Hashes are comparable only if they cover the same range of revisions.
    const spans = new Set(hashed.map((one) => `${one.hashRevision}/${one.compactRevision}`))
    const hashes = new Map<string, string[]>()
    for (const one of hashed) {
      hashes.set(one.hash ?? '', [...(hashes.get(one.hash ?? '') ?? []), one.machine])
    }

    if (spans.size === 1 && hashes.size > 1) {
      const sorted = [...hashes].sort((a, b) => a[1].length - b[1].length)
      const odd = sorted[0]?.[1][0]
      return checkFailed(
        'etcd-data-differs',
        `${sorted.map(([hash, names]) => `${listed(names)} ${hash}`).join('; ')} at revision ${hashed[0]?.hashRevision}`,
        odd ? { machine: odd } : {},
      )
    }

    if (spans.size > 1) {
      return checkUnknown('the history was compacted during the comparison; run the check again')
    }

    return evaluateAll(
      findings,
      'etcd-data-differs',
      () => `${hashed[0]?.hash} at revision ${hashed[0]?.hashRevision} on all ${hashed.length}`,
    )
  },
})

/** etcd's default, if a member does not report its quota. */
const defaultQuotaBytes = 2 * 1024 ** 3
const mib = (bytes: number): number => Math.round(bytes / 1024 ** 2)

const space = defineCheck({
  id: 'etcd/space',
  claim: 'every etcd database is below 80 % of its quota',
  needs: ['etcd'],
  userRepairs: () => true,
  judge: (cluster, observed) => {
    const findings = perMember(cluster, observed, (one) => {
      if (one.dbSizeBytes === undefined) return notSeen(one.machine, 'database size unknown')

      const quota = one.dbQuotaBytes ?? defaultQuotaBytes
      const text = `${mib(one.dbSizeBytes)} of ${mib(quota)} MiB`
      return one.dbSizeBytes > quota * fullShare
        ? wrong(one.machine, text)
        : fine(one.machine, text)
    })

    return evaluateAll(
      findings,
      'etcd-nearly-full',
      (all) =>
        `at most ${mib(Math.max(...answering(observed).map((one) => one.dbSizeBytes ?? 0)))} MiB on ${all.length} members`,
    )
  },
})

const slowDisk = defineCheck({
  id: 'etcd/disk-speed',
  claim: 'the disk of every etcd member stores changes within a second',
  needs: ['etcd-disks'],
  advice: true,
  applies: (cluster) => !cluster.etcd.external,
  judge: (cluster, _observed, { etcdDisks = [] }) => {
    const findings = etcdMachines(cluster).map(({ name }) => {
      const seen = etcdDisks.find((disk) => disk.machine === name)
      if (!seen || !(seen.slow >= 0)) return notSeen(name, 'its log was not read')

      // A single one can be a pause of the whole machine.
      const text = `${seen.slow} changes took longer in the last 10 minutes, one of them ${(seen.longestMs / 1000).toFixed(1)} s`
      return seen.slow > 2 ? wrong(name, text) : fine(name)
    })

    return evaluateAll(findings, 'etcd-disk-slow', (all) => `on ${all.length} members`, 'warning')
  },
})

/** Free space that a member needs for its log, beside the copy of its database. */
const logBytes = 512 * 1024 ** 2

const diskSpace = defineCheck({
  id: 'etcd/disk-space',
  claim: 'every etcd member has room for a second copy of its database',
  needs: ['machines', 'etcd'],
  advice: true,
  applies: (cluster) => !cluster.etcd.external,
  judge: (cluster, observed) => {
    const findings = etcdMachines(cluster).map(({ name }) => {
      const machine = observed.machines.find((candidate) => candidate.machine === name)
      const free = machine?.etcdDiskFreeBytes ?? machine?.diskFreeBytes
      const size = factsOf(observed, name)?.dbSizeBytes
      if (!machine?.reachable || free === undefined || size === undefined) {
        return notSeen(name, 'free space unknown')
      }

      const text = `${mib(free)} MiB free, ${mib(size + logBytes)} MiB needed`
      return free < size + logBytes ? wrong(name, text) : fine(name, text)
    })

    return evaluateAll(findings, 'etcd-disk-nearly-full', (all) => `on ${all.length} members`)
  },
})

export const etcdChecks: readonly Check[] = [
  members,
  oneLeader,
  noLearner,
  noAlarm,
  equalHash,
  space,
  diskSpace,
  slowDisk,
]

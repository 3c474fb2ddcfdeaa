import { describeError } from '../base/reason.js'
import type { EtcdClient, EtcdStatus } from '../client/etcd.js'
import { areComparable, hashStores } from '../etcd/hashes.js'
import { isTooLargeToHash } from '../etcd/whole-store.js'
import type { EtcdFacts, EtcdMemberFacts } from '../model/observed.js'

interface Asked {
  deadlineMs: number
  signal?: AbortSignal
  /**
   * Also hash every store at the same revision, unless one is too large for that. This reads the
   * whole store of each member, so do not use it for frequent checks.
   */
  hash?: boolean
}

/** Omits values that the member did not report, and an unknown leader. */
const factsOf = (machine: string, endpoint: string, status: EtcdStatus): EtcdFacts => ({
  machine,
  endpoint,
  reachable: true,
  memberId: status.memberId,
  clusterId: status.clusterId,
  ...(status.leaderId === '0' ? {} : { leaderId: status.leaderId }),
  raftTerm: status.raftTerm,
  raftIndex: status.raftIndex,
  revision: status.revision,
  version: status.version,
  dbSizeBytes: status.dbSizeBytes,
  dbSizeInUseBytes: status.dbSizeInUseBytes,
  ...(status.dbQuotaBytes > 0 ? { dbQuotaBytes: status.dbQuotaBytes } : {}),
  isLearner: status.isLearner,
  errors: status.errors,
  alarms: status.alarms,
})

const observeMember = async (
  machine: string,
  client: EtcdClient,
  { deadlineMs, signal }: Asked,
): Promise<EtcdFacts> => {
  const options = { deadlineMs, ...(signal ? { signal } : {}) }
  try {
    // The member's own list, so that different lists are detected.
    const [status, members] = await Promise.all([
      client.status(options),
      client.memberList({ ...options, linearizable: false }),
    ])

    return { ...factsOf(machine, client.endpoint, status), members }
  } catch (error) {
    if (signal?.aborted) throw signal.reason
    return { machine, endpoint: client.endpoint, reachable: false, error: describeError(error) }
  }
}

/** A compaction during the comparison makes it useless. It is rare, so the next one succeeds. */
const hashAttempts = 2

/**
 * Observes every member's own view, in parallel. With `hash`, a second round compares their stores
 * at the lowest common revision.
 */
export const observeEtcd = async (
  members: readonly { machine: string; client: EtcdClient }[],
  asked: Asked,
  attempt = 1,
): Promise<EtcdFacts[]> => {
  const facts = await Promise.all(
    members.map(({ machine, client }) => observeMember(machine, client, asked)),
  )
  const revisions = facts.flatMap((one) =>
    one.reachable && !one.isLearner && one.revision !== undefined ? [one.revision] : [],
  )
  if (!asked.hash || revisions.length === 0 || facts.some(isTooLargeToHash)) return facts

  const hashed = members.filter((_, i) => facts[i]?.reachable && !facts[i]?.isLearner)
  const hashes = await hashStores(hashed, Math.min(...revisions), asked)
  if ((hashes.length < hashed.length || !areComparable(hashes)) && attempt < hashAttempts) {
    return observeEtcd(members, asked, attempt + 1)
  }

  return facts.map((one) => {
    const found = hashes.find(({ machine }) => machine === one.machine)
    return found
      ? {
          ...one,
          hash: found.hash,
          hashRevision: found.revision,
          compactRevision: found.compactRevision,
        }
      : one
  })
}

/**
 * Ids of the voting members that respond, among those that `known` lists and that are none of
 * `known` themselves.
 */
export const respondingOthers = async (
  known: readonly EtcdFacts[],
  open: (url: string) => EtcdClient,
  asked: Asked,
): Promise<string[]> => {
  const listed = known.find((one) => one.members)?.members ?? []

  const isKnown = ({ id, clientUrls }: EtcdMemberFacts): boolean =>
    known.some(
      ({ memberId, endpoint }) =>
        memberId === id || clientUrls.some((url) => url.endsWith(`//${endpoint}`)),
    )

  const responses = listed
    .filter((member) => !member.isLearner && !isKnown(member))
    .map(async ({ id, name, clientUrls: [url] }) => {
      if (!url) return []
      const client = open(url)
      const { memberId } = await observeMember(name, client, asked).finally(() => client.close())
      return memberId === id ? [id] : []
    })

  return (await Promise.all(responses)).flat()
}

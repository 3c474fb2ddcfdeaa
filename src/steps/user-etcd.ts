import { describeError } from '../base/reason.js'
import { fallBackTo } from '../base/trace.js'
import { TransportError } from '../client/transport.js'
import { quorumSize } from '../model/cluster.js'
import { ProblemError, problem } from '../model/problem.js'
import type { StepContext } from './context.js'
import type { StepStatus, StepWork } from './step.js'

/**
 * Minimum version of an external etcd for kubeadm v1.36 and v1.37 (kubeadm: constants,
 * MinExternalEtcdVersion).
 */
export const minimumEtcdVersion = '3.5.24'

const queryTimeoutMs = 4000

/** Compares the numbers of versions such as "3.5.24". Below 0 = a is older. */
export const compareVersions = (a: string, b: string): number => {
  const [left, right] = [a, b].map((text) => text.replace(/^v/, '').split(/[.-]/).map(Number))
  for (const i of [0, 1, 2]) {
    const difference = (left?.[i] || 0) - (right?.[i] || 0)
    if (difference !== 0) return difference
  }

  return 0
}

/** Whether nothing has answered. A rejected certificate is an answer. */
const isSilence = (error: unknown): boolean =>
  error instanceof TransportError && (error.phase === 'dial' || error.timedOut)

/**
 * Queries each endpoint over TLS with the user's certificate. API servers need only a quorum, so
 * the repair of a cluster does not wait for a member that is down. But the first build and a change
 * of the endpoints do, because an address without an answer can be wrong.
 */
const examineUserEtcd = async (
  ctx: Pick<StepContext, 'etcd' | 'signal' | 'usesSameEtcd'>,
): Promise<StepStatus> => {
  // The longer limit for the connection lets the deadline of the call end a handshake without an
  // answer, so that it counts as silence.
  const options = {
    deadlineMs: queryTimeoutMs,
    connectMs: 2 * queryTimeoutMs,
    ...(ctx.signal ? { signal: ctx.signal } : {}),
  }

  const asked = await Promise.all(
    ctx.etcd.map(async ({ machine, client }) => {
      try {
        const [status, members] = await Promise.all([
          client.status(options),
          client.memberList({ ...options, linearizable: false }),
        ])

        return { machine, client, status, members }
      } catch (error) {
        return { machine, error }
      }
    }),
  )

  const seen = asked.flatMap((one) => (one.status ? [one] : []))
  const failed = asked.flatMap((one) => (one.status ? [] : [one]))
  const mayMiss = ctx.usesSameEtcd && seen.length > 0
  const needed = failed.find(({ error }) => !mayMiss || !isSilence(error))
  if (needed) {
    return blocked('external-etcd-unreachable', {
      endpoint: needed.machine,
      reason: describeError(needed.error),
    })
  }

  for (const { machine, status, members } of seen) {
    if (compareVersions(status.version, minimumEtcdVersion) < 0) {
      return blocked('external-etcd-too-old', {
        endpoint: machine,
        version: status.version,
        minimum: minimumEtcdVersion,
      })
    }

    const alarm = status.alarms[0]
    if (alarm) {
      return blocked('external-etcd-alarm', {
        endpoint: machine,
        alarm: alarm.alarm,
        member: alarm.memberId,
      })
    }

    if (status.leaderId === '0') return withoutQuorum(machine, 'it has no leader', members.length)
  }

  const clusters = new Set(seen.map((one) => one.status.clusterId))
  const [first] = seen
  if (first && clusters.size > 1) {
    return blocked('external-etcd-without-quorum', {
      endpoint: first.machine,
      why: `the endpoints belong to ${clusters.size} different clusters`,
      members: 0,
      quorum: 0,
    })
  }

  if (!first || failed.length === 0) return { state: 'done' }

  // A member reports its last leader until the next election. Only a quorum can answer this
  // request.
  const agreed = await Promise.any(seen.map(({ client }) => client.memberList(options))).catch(
    fallBackTo(undefined),
  )
  if (!agreed) {
    return withoutQuorum(first.machine, 'it does not reach the other members', first.members.length)
  }

  const silent = failed.map(({ machine, error }) => `${machine} (${describeError(error)})`)
  return { state: 'todo', reason: `no answer from ${silent.join(', ')}` }
}

const blocked = (...about: Parameters<typeof problem>): StepStatus => ({
  state: 'blocked',
  problem: problem(...about),
})

const withoutQuorum = (endpoint: string, why: string, members: number): StepStatus =>
  blocked('external-etcd-without-quorum', { endpoint, why, members, quorum: quorumSize(members) })

/** Checks the user's own etcd before any change. */
export const checkUserEtcd: StepWork = {
  observe: async (ctx) =>
    ctx.etcd.length === 0
      ? { state: 'todo', reason: 'certificates are not issued yet' }
      : examineUserEtcd(ctx),
  run: async (ctx) => {
    const seen = await examineUserEtcd(ctx)
    if (seen.state === 'blocked') throw new ProblemError(seen.problem)
  },
}

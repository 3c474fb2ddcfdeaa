// The step that validates an external etcd, which the user operates, before any change: it must be
// reachable, recent enough, free of alarms, and one cluster with a quorum.

import { describeError } from '../base/describe-error.js'
import { fallBackTo } from '../base/trace.js'
import { isOlderVersion } from '../base/version.js'
import { TransportError } from '../client/transport.js'
import { quorumSize } from '../model/cluster.js'
import { ProblemError, problem } from '../model/problem.js'
import type { ProblemName } from '../model/problem-codes.js'
import type { ProblemData } from '../model/problem-data.js'
import type { StepContext } from './context.js'
import type { StepStatus, StepWork } from './step.js'

/**
 * Minimum version of an external etcd for kubeadm v1.36 and v1.37 (kubeadm: constants,
 * MinExternalEtcdVersion).
 */
export const minimumEtcdVersion = '3.5.24'

const queryTimeoutMs = 4000

/** Whether the endpoint did not respond at all. Rejecting a certificate is a response. */
const isUnreachable = (error: unknown): boolean =>
  error instanceof TransportError && (error.phase === 'dial' || error.timedOut)

const block = <Name extends ProblemName>(name: Name, data: ProblemData<Name>): StepStatus => ({
  state: 'blocked',
  problem: problem(name, data),
})

const blockWithoutQuorum = (endpoint: string, reason: string, members: number): StepStatus =>
  block('external-etcd-without-quorum', {
    endpoint,
    why: reason,
    members,
    quorum: quorumSize(members),
  })

type Endpoint = StepContext['etcd'][number]
type EndpointStatus = Awaited<ReturnType<Endpoint['client']['status']>>

/** Returns an endpoint's status and its own view of the member list, or else the error. */
const queryEndpoint = async (
  { machine, client }: Endpoint,
  options: { deadlineMs: number; connectMs: number; signal?: AbortSignal },
) => {
  try {
    const [status, members] = await Promise.all([
      client.status(options),
      client.memberList({ ...options, linearizable: false }),
    ])

    return { machine, client, status, members }
  } catch (error) {
    return { machine, error }
  }
}

const blockIfUnusable = (
  endpoint: string,
  { version, alarms, leaderId }: EndpointStatus,
  memberCount: number,
): StepStatus | undefined => {
  if (isOlderVersion(version, minimumEtcdVersion)) {
    return block('external-etcd-too-old', { endpoint, version, minimum: minimumEtcdVersion })
  }

  const [alarm] = alarms
  if (alarm) {
    return block('external-etcd-alarm', { endpoint, alarm: alarm.alarm, member: alarm.memberId })
  }

  if (leaderId === '0') return blockWithoutQuorum(endpoint, 'it has no leader', memberCount)

  return undefined
}

/**
 * Queries each endpoint over TLS with the user's certificate. API servers need only a quorum, so a
 * cluster repair does not wait for a member that is down. The first build and a change of the
 * endpoints do, because an unreachable address may be wrong.
 */
const validateUserEtcd = async (
  ctx: Pick<StepContext, 'etcd' | 'signal' | 'usesSameEtcd'>,
): Promise<StepStatus> => {
  // With the longer connect timeout, it is the call's deadline that aborts a stalled handshake, so
  // the endpoint counts as unreachable.
  const options = {
    deadlineMs: queryTimeoutMs,
    connectMs: 2 * queryTimeoutMs,
    ...(ctx.signal ? { signal: ctx.signal } : {}),
  }

  const results = await Promise.all(ctx.etcd.map((endpoint) => queryEndpoint(endpoint, options)))
  const responses = results.filter((result) => result.status !== undefined)
  const failures = results.filter((result) => result.status === undefined)

  const toleratesUnreachable = ctx.usesSameEtcd && responses.length > 0
  const fatalFailure = failures.find(({ error }) => !toleratesUnreachable || !isUnreachable(error))
  if (fatalFailure) {
    return block('external-etcd-unreachable', {
      endpoint: fatalFailure.machine,
      reason: describeError(fatalFailure.error),
    })
  }

  for (const { machine, status, members } of responses) {
    const blockedStatus = blockIfUnusable(machine, status, members.length)
    if (blockedStatus) return blockedStatus
  }

  const [firstResponse] = responses
  if (!firstResponse) return { state: 'done' }

  const clusterIds = new Set(responses.map(({ status }) => status.clusterId))
  if (clusterIds.size > 1) {
    return block('external-etcd-without-quorum', {
      endpoint: firstResponse.machine,
      why: `the endpoints belong to ${clusterIds.size} different clusters`,
      members: 0,
      quorum: 0,
    })
  }

  if (failures.length === 0) return { state: 'done' }

  // A member reports its last leader until the next election. Only a quorum can serve this
  // linearizable read.
  const quorumReads = responses.map(({ client }) => client.memberList(options))
  const agreedMembers = await Promise.any(quorumReads).catch(fallBackTo(undefined))
  if (!agreedMembers) {
    const { machine, members } = firstResponse
    return blockWithoutQuorum(machine, 'it does not reach the other members', members.length)
  }

  const descriptions = failures.map(({ machine, error }) => `${machine} (${describeError(error)})`)
  return { state: 'todo', reason: `no response from ${descriptions.join(', ')}` }
}

export const checkUserEtcd: StepWork = {
  observe: async (ctx) =>
    ctx.etcd.length === 0
      ? { state: 'todo', reason: 'certificates are not issued yet' }
      : validateUserEtcd(ctx),
  run: async (ctx) => {
    const status = await validateUserEtcd(ctx)
    if (status.state === 'blocked') throw new ProblemError(status.problem)
  },
}

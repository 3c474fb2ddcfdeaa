// Diagnoses the failures that somebody has caused with a setting of a running component: in the
// permissions of the cluster, or in haproxy. None of them ends by itself.

import { realClock } from '../../base/clock.js'
import { fallBackTo } from '../../base/trace.js'
import type { StuckCheck } from '../../check/stuck-workloads.js'
import { formatSshHint } from '../../machine/ssh-hint.js'
import type { CheckResult } from '../../model/check.js'
import type { Cluster } from '../../model/cluster.js'
import { formatHint } from '../../model/hint-context.js'
import { type Diagnosis, ProblemError } from '../../model/problem.js'
import { listPermissions } from '../../observe/permissions.js'
import { haproxyAdminSocket, haproxyBackend, haproxyChecks } from '../../render/haproxy.js'
import type { StepContext } from '../context.js'
import { diagnoseDamagedObjects, diagnosePermissions } from './access.js'

type Context = Pick<StepContext, 'cluster' | 'api'>

const diagnoseBackend = (cluster: Cluster, { problem }: CheckResult): Diagnosis | undefined => {
  const { name: balancer, machine: server, status, checkCode } = problem?.data ?? {}

  if (checkCode === 401) {
    return {
      causes: [{ text: `the API server of ${server} does not accept anonymous health checks` }],
      hint: formatHint(
        'allow them in its flags or its authentication file (quorate plan shows edits, quorate explain Q1742 an example). Then: {apply}',
      ),
    }
  }

  if (!/^(MAINT|DRAIN)\b/.test(String(status))) return undefined

  const commands = [haproxyChecks, haproxyBackend].map(
    (backend) => `set server ${backend}/${server} state ready`,
  )
  const script = `echo "${commands.join('; ')}" | socat - ${haproxyAdminSocket}`
  return {
    causes: [{ machine: String(balancer), text: `somebody has taken ${server} out of service` }],
    hint: `to use it again: ${formatSshHint(cluster, String(balancer), script)}`,
  }
}

const dependsOnPermissions = (cluster: Cluster, checkId: string): boolean =>
  checkId === 'cluster/controllers' ||
  listPermissions(cluster).some(({ affects }) => affects?.includes(checkId))

/** Undefined if no setting explains the failure, or if the API does not respond. */
export const diagnoseSettings = async (
  { cluster, api }: Context,
  result: CheckResult,
): Promise<Diagnosis | undefined> => {
  const { id, problem } = result
  // On a busy machine, haproxy may not have shown the status of the response.
  const { checkStatus, checkCode = checkStatus === 'L7STS' ? 403 : undefined } = problem?.data ?? {}
  if (id === 'balancer/backends' && checkCode !== 403) {
    // The proxy of an observed cluster has its own names, and may send credentials.
    return cluster.observed ? undefined : diagnoseBackend(cluster, result)
  }

  if (id !== 'cluster/objects' && !dependsOnPermissions(cluster, id)) return undefined

  // A server that is ready has finished creating the default roles.
  const client = await api(2000)
  if (!client) return undefined

  const diagnosis =
    id === 'cluster/objects'
      ? diagnoseDamagedObjects(client, cluster)
      : diagnosePermissions(client, cluster, id)
  return diagnosis.catch(fallBackTo(undefined))
}

/** Long enough for an API server to learn of a permission, and for haproxy to see the result. */
const confirmationMs = 20_000

/**
 * Returns the function for one wait. It takes the pending checks, and finds the error that ends the
 * wait once a setting has explained one of them for a while.
 */
export const createSettingErrorFinder = (
  ctx: Context,
  clock = realClock,
): ((
  pending: readonly CheckResult[],
  podFailures?: readonly StuckCheck[],
) => Promise<ProblemError | undefined>) => {
  let explainedSinceMs = new Map<string, number>()

  return async (pending, podFailures = []) => {
    const previous = explainedSinceMs
    explainedSinceMs = new Map()

    for (const result of pending) {
      const { id, verdict, problem } = result
      // A pod that has a node can become ready without the scheduler and the controllers.
      const mayPass = podFailures.some(({ checkId, pod }) => checkId === id && pod?.spec?.nodeName)
      if (verdict !== 'False' || !problem || mayPass) continue

      const diagnosis = await diagnoseSettings(ctx, result)
      if (!diagnosis) continue

      const sinceMs = previous.get(id) ?? clock.nowMs()
      if (clock.nowMs() - sinceMs >= confirmationMs) {
        return new ProblemError({ ...problem, diagnosis })
      }
      explainedSinceMs.set(id, sinceMs)
    }

    return undefined
  }
}

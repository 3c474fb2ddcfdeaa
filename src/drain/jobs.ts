// A Job counts an evicted pod as a failure. Without a retry left, it then fails for good.

import type { PodFailurePolicyRule } from '../client/kubernetes-controller.js'
import { isReady } from '../client/kubernetes-object.js'
import { isPodTerminating, type Pod } from '../client/kubernetes-pod.js'
import type { Replicas } from './controllers.js'
import { diagnosePod } from './stuck-pods.js'

/** The exit codes of a container after SIGKILL and SIGTERM. */
const evictionExitCodes = [137, 143]

const defaultBackoffLimit = 6

const matchesEviction = ({ onPodConditions = [], onExitCodes }: PodFailurePolicyRule): boolean => {
  const matchesCode = (code: number): boolean =>
    onExitCodes?.values.includes(code) === (onExitCodes?.operator === 'In')

  if (onExitCodes) return evictionExitCodes.some(matchesCode)
  return onPodConditions.some(
    ({ type, status = 'True' }) => type === 'DisruptionTarget' && status === 'True',
  )
}

/** A pod that cannot start has no work to lose, and would never finish. */
const isAtWork = (pod: Pod): boolean =>
  !isPodTerminating(pod) && (isReady(pod) || diagnosePod(pod)?.kind === 'starting')

/** Whether the Job of this pod would fail if its pods on the `leaving` nodes were evicted. */
export const endsJob = (
  pod: Pod,
  { controller, pods }: Replicas,
  leaving: readonly string[],
): boolean => {
  if (controller?.kind !== 'Job' || !isAtWork(pod)) return false

  const { spec = {}, status = {} } = controller
  const { action = 'Count' } = spec.podFailurePolicy?.rules.find(matchesEviction) ?? {}
  if (action !== 'Count') return action !== 'Ignore'

  if (spec.backoffLimitPerIndex !== undefined) {
    const failures = pod.metadata.annotations?.['batch.kubernetes.io/job-index-failure-count']
    if (Number(failures ?? 0) >= spec.backoffLimitPerIndex) return true
  }

  // The status does not count a terminating pod yet.
  const stoppingPods = pods.filter(
    (other) => isPodTerminating(other) || leaving.includes(other.spec?.nodeName ?? ''),
  )
  return (status.failed ?? 0) + stoppingPods.length > (spec.backoffLimit ?? defaultBackoffLimit)
}

import { dirname } from 'node:path/posix'
import { mapFewAtOnce } from '../../../base/few-at-once.js'
import { until } from '../../../base/until.js'
import type { KubernetesClient, KubernetesObject } from '../../../client/kubernetes.js'
import { askApiServer } from '../../../drain/access.js'
import { problemError } from '../../../model/problem.js'
import { isByPolicy, refusalOf } from '../../../observe/restrictions.js'
import type { StepContext } from '../../../steps/context.js'
import { findObject } from '../../../steps/edits/managed-objects.js'
import { describeUnready, hasCondition, lastEvent, unreadyReason } from '../observe.js'
import { timeoutSecondsOf } from './apply.js'

/** A Job can end and delete itself between two looks. A watch from the version that was seen last still shows how it has ended. */
const lastStateOf = async (client: KubernetesClient, seen: KubernetesObject): Promise<KubernetesObject> => {
  const { name, resourceVersion = '' } = seen.metadata
  const options = { resourceVersion, fieldSelector: `metadata.name=${name}`, timeoutMs: 10_000, idleMs: 15_000 }
  for await (const { type, object } of client.watch(dirname(await client.pathOf(seen)), options)) if (type === 'DELETED') return object
  return seen
}

interface Workload {
  template?: { metadata?: object; spec?: { volumes?: object[] } }
  volumeClaimTemplates?: KubernetesObject[]
}

/** Whether a policy refuses the pods of a workload. The report of its controller can be older than the correction, so a dry run confirms it. */
const isRefused = async (client: KubernetesClient, live: KubernetesObject): Promise<boolean> => {
  const { template, volumeClaimTemplates = [] } = (live.spec ?? {}) as Workload
  if (!template || !(hasCondition(live, 'ReplicaFailure') || (await lastEvent(client, live, 'FailedCreate')))) return false
  const claims = volumeClaimTemplates.map(({ metadata: { name } }) => ({ name, persistentVolumeClaim: { claimName: name } }))
  const spec = { ...template.spec, volumes: [...(template.spec?.volumes ?? []), ...claims] }
  const pod = { metadata: { ...template.metadata, generateName: `${live.metadata.name}-` }, spec }
  const refusal = await refusalOf(client, `/api/v1/namespaces/${live.metadata.namespace}/pods`, pod, { deadlineMs: 15_000 })
  // A quota becomes free when previous pods end.
  return refusal !== undefined && isByPolicy(refusal) && !refusal.text.includes('exceeded quota')
}

/** Waits until these live objects are ready, and tells `onSeen` their states. Throws addon-not-ready, at once if waiting cannot help. */
export const awaitReady = async (
  ctx: StepContext,
  objects: readonly KubernetesObject[],
  onSeen: (live: KubernetesObject) => void,
): Promise<void> => {
  const startMs = performance.now()
  let pending = objects.filter(unreadyReason)
  const failed: KubernetesObject[] = []
  const lookAt = async (client: KubernetesClient, seen: KubernetesObject): Promise<KubernetesObject[]> => {
    const live = await findObject(client, seen)
    const state = live ?? (await lastStateOf(client, seen))
    onSeen(state)
    if (!unreadyReason(state)) return []
    if (!live || hasCondition(live, 'Failed') || (await isRefused(client, live))) failed.push(state)
    return [state]
  }
  const look = async (): Promise<true | undefined> => {
    pending = (await mapFewAtOnce(pending, 8, (seen) => askApiServer(ctx, (client) => lookAt(client, seen)))).flat()
    return pending.length === 0 || failed.length > 0 || undefined
  }
  const isEarly = await until({ everyMs: 1000, withinMs: timeoutSecondsOf(ctx) * 1000, signal: ctx.signal }, look, () => false)
  if (pending.length === 0) return
  const seconds = isEarly ? Math.round((performance.now() - startMs) / 1000) : timeoutSecondsOf(ctx)
  const reasons = await askApiServer(ctx, (client) => describeUnready(client, (isEarly ? failed : pending).slice(0, 5)))
  throw problemError('addon-not-ready', { seconds, reasons: reasons.join('; ') })
}

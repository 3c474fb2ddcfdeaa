import { describeError } from '../base/describe-error.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { podName } from '../client/kubernetes-pod.js'
import { queryApiServer } from '../drain/access.js'
import type { StepContext } from './context.js'

/** Deletes a temporary pod, even after the signal has aborted. Only warns if that fails. */
export const removeTestPod = async (ctx: StepContext, pod: KubernetesObject): Promise<void> => {
  const { signal: _, ...uncancellableCtx } = ctx
  const path = `/api/v1/namespaces/${pod.metadata.namespace}/pods/${pod.metadata.name}`

  try {
    await queryApiServer(uncancellableCtx, (client) => client.delete(path, { graceMs: 0 }))
  } catch (error) {
    const text = `the pod ${podName(pod)} is left: ${describeError(error)}`
    ctx.emit({ type: 'note', level: 'warning', text })
  }
}

// Only `up` and `apply` delete an add-on. Until then it runs, so another command must still give
// new nodes its image, keep its ports open and record it as a part of the cluster.

import { listChangedFields } from '../../../config/changed-fields.js'
import type { Cluster } from '../../../model/cluster.js'
import type { Emit } from '../../../model/event.js'
import { hasKubeProxy } from '../../../model/node.js'
import type { Target } from '../../../operate/access/cluster-target.js'
import { readApplied, readIntended } from '../../../operate/state/applied.js'
import { usesIptables } from '../../proxy-mode/model.js'

const switches = ['metricsServer', 'localStorage', 'networkPolicies'] as const

/** Enables what `running` has, `desired` disables, and the default bundle has no image for. */
const withRunningAddons = (desired: Cluster, running: Cluster): Cluster => {
  const cluster = { ...desired }

  for (const name of switches) {
    const value = running.addons?.[name]
    if (value && cluster.addons?.[name] !== true)
      cluster.addons = { ...cluster.addons, [name]: value }
  }
  if (running.addons?.volumeReclaimPolicy && !desired.addons?.localStorage) {
    const { volumeReclaimPolicy } = running.addons
    cluster.addons = { volumeReclaimPolicy, ...cluster.addons }
  }
  if (running.loadBalancer) cluster.loadBalancer ??= running.loadBalancer

  const hasOwnProxyImage = usesIptables(running) && !running.keep?.kubeProxy
  if (hasOwnProxyImage && running.kubeProxy && !hasKubeProxy(desired)) {
    cluster.kubeProxy = running.kubeProxy
  }

  return cluster
}

/**
 * Returns the target and the cluster in the file for a command that deletes no add-on. Both keep
 * the add-ons of the last change, completed or not. Warns if the file disables one of them.
 */
export const keepDisabledAddons = async (
  target: Target,
  inFile: Cluster | undefined,
  emit: Emit,
): Promise<{ target: Target; inFile: Cluster | undefined }> => {
  const { state, provider } = target
  const [applied, intended] = await Promise.all([readApplied(state), readIntended(state)])
  // A command that completes the first build applies the whole file.
  if (!applied) return { target, inFile }

  const running = (intended ?? applied).cluster
  const cluster = withRunningAddons(target.cluster, running)
  const fields = listChangedFields(cluster, target.cluster).join(', ')
  if (!fields) return { target, inFile }

  const hint = `To apply it, run quorate ${provider.applyCommand}`
  emit({
    type: 'note',
    level: 'warning',
    text: `leaves out what the file disables: ${fields}. ${hint}`,
  })

  return { target: { ...target, cluster }, inFile: inFile && withRunningAddons(inFile, running) }
}

import type { KubernetesClient } from '../../../client/kubernetes.js'
import { queryApiServer } from '../../../drain/access.js'
import type { Target } from '../../../operate/access/cluster-target.js'
import { withSession } from '../../../operate/access/find-target.js'
import type { CommandOptions } from '../../../operate/options.js'
import { needsKeptProxy } from '../model.js'

/**
 * Calico supports kube-proxy's nftables mode only with its own nftables data plane, which the user
 * has to enable.
 */
export const hasCalico = async (client: Pick<KubernetesClient, 'list'>): Promise<boolean> => {
  const { items } = await client.list('/apis/apps/v1/daemonsets')
  return items.some(({ metadata }) => ['calico-node', 'canal'].includes(metadata.name))
}

/** Whether an upgrade preserves the user's kube-proxy mode. Throws API errors. */
export const keepsProxyMode = async (target: Target, options: CommandOptions): Promise<boolean> => {
  if (!target.cluster.keep?.kubeProxy) return false
  if (needsKeptProxy(target.cluster)) return true

  const isCalico = await withSession(target, options, ({ ctx }) => queryApiServer(ctx, hasCalico))
  if (isCalico) {
    const text =
      'kube-proxy keeps its mode because of Calico. When Calico uses nftables, you can remove spec.keep.kubeProxy'
    options.emit({ type: 'note', level: 'info', text })
  }

  return isCalico
}

import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { Target } from '../../../operate/access/place.js'
import { withSession } from '../../../operate/access/target.js'
import type { CommandOptions } from '../../../operate/options.js'
import { requireApi } from '../../../steps/ask-api.js'
import { needsKeptProxy } from '../model.js'

/**
 * Calico supports the mode nftables of kube-proxy only with its own data plane of that name, which
 * its owner has to choose.
 */
export const hasCalico = async (client: Pick<KubernetesClient, 'list'>): Promise<boolean> => {
  const { items } = await client.list('/apis/apps/v1/daemonsets')
  return items.some(({ metadata }) => ['calico-node', 'canal'].includes(metadata.name))
}

/**
 * Whether an upgrade leaves the owner's mode of kube-proxy as it is. Throws the errors of the API.
 */
export const keepsProxyMode = async (target: Target, options: CommandOptions): Promise<boolean> => {
  if (!target.cluster.keep?.kubeProxy) return false
  if (needsKeptProxy(target.cluster)) return true

  const isCalico = await withSession(target, options, async ({ ctx }) =>
    hasCalico(await requireApi(ctx)),
  )
  if (isCalico) {
    const text =
      'kube-proxy keeps its mode because of Calico. When Calico uses nftables, you can remove spec.keep.kubeProxy'
    options.emit({ type: 'note', level: 'info', text })
  }

  return isCalico
}

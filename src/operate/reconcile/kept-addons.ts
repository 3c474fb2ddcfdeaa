import { reasonOf } from '../../base/reason.js'
import type { Cluster } from '../../model/cluster.js'
import { hasCoredns, hasKubeProxy } from '../../model/node.js'
import { reconcileCharts } from '../../steps/addons/charts.js'
import { reconcileBuiltIn, reconcileManifests } from '../../steps/addons/sets.js'
import { declareObjects } from '../../steps/cluster.js'
import type { StepContext } from '../../steps/context.js'
import type { StepWork } from '../../steps/step.js'
import { withSwitchedOff } from '../../steps/switched-off.js'
import { withoutSpareSlice } from '../../steps/takeover/kubernetes-service.js'
import { withSession } from '../access/target.js'
import type { Context } from '../change/context.js'
import type { Tree } from '../change/engine.js'
import type { ApplyOptions } from '../options.js'

/** Whether a manifest or a chart may provide the pod network, Services or DNS. */
const podsMayNeedAddons = (cluster: Cluster): boolean => {
  const { manifests = [], charts = [] } = cluster.addons ?? {}
  const hasOwn = cluster.network.plugin.kind !== 'none' && hasKubeProxy(cluster) && hasCoredns(cluster)
  return !hasOwn && manifests.length + charts.length > 0
}

/**
 * Changes a tree without the phases of add-ons so that it also keeps components that the file switches off. It still declares what the cluster
 * file switches on, including the manifest of the network plugin: these follow the addresses of the machines, and nothing of them is pruned.
 *
 * A network plugin among the add-ons may not work until `apply` gives it a new endpoint. Then failed checks must not keep the change from being
 * recorded, because `apply` refuses to leave the recorded machines all at once.
 */
export const keepingAddons = (cluster: Cluster, tree: Tree): Tree => ({
  ...tree,
  work: { ...tree.work, 'cluster/objects': withoutSpareSlice(declareObjects) },
  mayFail: podsMayNeedAddons(cluster) ? ['claims/hold'] : [],
})

/** Only removes the components that the file switches off. */
const switchOff = withSwitchedOff({ observe: async () => ({ state: 'done' }), run: async () => {} })

const differenceOf = async (ctx: StepContext, work: StepWork): Promise<string[]> => {
  try {
    const seen = await work.observe(ctx, '')
    return seen.state === 'todo' ? [seen.reason] : []
  } catch (error) {
    ctx.signal?.throwIfAborted()
    // The cluster serves again, even if this computer lacks a manifest.
    return [`not compared: ${reasonOf(error)}`]
  }
}

/** Warns if `apply` would change the add-ons. Changes nothing. */
export const warnOfOtherAddons = ({ target, options }: Context<ApplyOptions>): Promise<void> =>
  withSession(target, options, async ({ ctx }) => {
    const works = [switchOff, reconcileBuiltIn, reconcileManifests, reconcileCharts]
    const differences = (await Promise.all(works.map((work) => differenceOf(ctx, work)))).flat()
    if (differences.length === 0) return
    const next = `To make them as in the files, read quorate plan and run quorate ${target.lab ? 'up' : 'apply'}`
    options.emit({
      type: 'note',
      level: 'warning',
      text: `the add-ons were left as they are, and differ from the files: ${differences.join('; ')}. ${next}`,
    })
  })

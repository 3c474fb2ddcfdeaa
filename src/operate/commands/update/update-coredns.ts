import { nodes } from '../../../model/cluster.js'
import { hasCoredns } from '../../../model/node.js'
import { corednsEffects, observeCoredns, replaceCoredns } from '../../../steps/coredns/version.js'
import { isNewer, updateText } from '../../../steps/newer-version.js'
import { bundlesOf } from '../../reconcile/install/bundles-by-architecture.js'
import { programsOf } from '../../reconcile/install/prepare-bundle.js'
import { uploadImages } from '../../reconcile/install/upload.js'
import type { FindUpdate } from './component-update.js'

/** A newer CoreDNS in this release of quorate. Its Deployment replaces one pod after another. */
export const findCorednsUpdate: FindUpdate = async ({ cluster, ctx }, options) => {
  const to = (await programsOf(cluster)).bundleVersions.coredns ?? ''

  const see = async () => {
    if (!hasCoredns(cluster)) return { versions: [], reason: '' }

    const { version: from, complete } = await observeCoredns(ctx)
    const versions = isNewer(to, from) ? [{ name: 'coredns', from, to }] : []
    return {
      versions,
      reason: updateText(
        versions,
        complete || from !== to || versions.length > 0 ? [] : ['coredns'],
      ),
    }
  }

  const found = await see()
  return {
    machines: found.reason === '' ? [] : [found],
    prepare: async () => {
      const bundles = bundlesOf({ cluster, fleet: ctx.fleet }, options)
      await Promise.all(
        nodes(cluster)
          .map(({ name }) => ctx.fleet.machine(name))
          .map(async (node) => uploadImages(node, await bundles.for(node), ['coredns'])),
      )
    },
    work: {
      observe: async () => {
        const { reason } = await see()
        return reason === ''
          ? { state: 'done' }
          : { state: 'todo', reason, ...(await corednsEffects(ctx)) }
      },
      run: () => replaceCoredns(ctx),
    },
  }
}

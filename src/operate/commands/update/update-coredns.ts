import { isNewerVersion } from '../../../base/version.js'
import { nodes } from '../../../model/cluster.js'
import { hasCoredns } from '../../../model/node.js'
import {
  observeCoredns,
  previewCorednsUpdate,
  replaceCoredns,
} from '../../../steps/coredns/version.js'
import { describeVersionUpdates } from '../../../steps/newer-version.js'
import type { StepWork } from '../../../steps/step.js'
import { getBundleMetadata } from '../../reconcile/install/prepare-bundle.js'
import { uploadImages } from '../../reconcile/install/upload.js'
import type { FindUpdate } from './component-update.js'

/**
 * Finds out whether this quorate release has a newer CoreDNS. Its Deployment replaces one pod after
 * another.
 */
export const findCorednsUpdate: FindUpdate = async ({ cluster, ctx }, _options, bundles) => {
  const desiredVersion = (await getBundleMetadata(cluster)).bundleVersions.coredns ?? ''

  const findPendingUpdate = async () => {
    if (!hasCoredns(cluster)) return { versions: [], reason: '' }

    const { version: runningVersion, complete } = await observeCoredns(ctx)
    const versions = isNewerVersion(desiredVersion, runningVersion)
      ? [{ name: 'coredns', from: runningVersion, to: desiredVersion }]
      : []
    const isRolloutUnfinished =
      !complete && runningVersion === desiredVersion && versions.length === 0

    return {
      versions,
      reason: describeVersionUpdates(versions, isRolloutUnfinished ? ['coredns'] : []),
    }
  }

  const prepare = async (): Promise<void> => {
    const machines = nodes(cluster).map(({ name }) => ctx.fleet.machine(name))

    await Promise.all(
      machines.map(async (machine) => {
        const bundle = await bundles.for(machine)
        await uploadImages({ machine, bundle, emit: ctx.emit, signal: ctx.signal }, ['coredns'])
      }),
    )
  }

  const work: StepWork = {
    observe: async () => {
      const { reason } = await findPendingUpdate()
      if (reason === '') return { state: 'done' }

      return { state: 'todo', reason, ...(await previewCorednsUpdate(ctx)) }
    },
    run: () => replaceCoredns(ctx),
  }

  const update = await findPendingUpdate()
  return { machines: update.reason === '' ? [] : [update], prepare, work }
}

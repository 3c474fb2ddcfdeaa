import { nodes } from '../../../model/cluster.js'
import type { MachineFacts } from '../../../model/observed.js'
import { installBinaries } from '../../../steps/binaries.js'
import { describeVersionUpdates, planBinaryUpdate } from '../../../steps/newer-version.js'
import { notifyUnit } from '../../../steps/pending-units.js'
import { withBinarySmokeTest, withSmokeTestBaseline } from '../../../steps/smoke-test/binaries.js'
import { smokeTestPendingReason } from '../../../steps/smoke-test/pending.js'
import { binarySmokeTestPath } from '../../../steps/smoke-test/record.js'
import type { StepWork } from '../../../steps/step.js'
import { getBundleMetadata } from '../../reconcile/install/prepare-bundle.js'
import { uploadSelectedBinaries } from '../../reconcile/install/upload.js'
import type { ComponentUpdate, FindUpdate } from './component-update.js'

/** The container runtime binaries. containerd is tested with this version of runc. */
const binaries = ['containerd', 'containerd-shim-runc-v2', 'ctr', 'runc'] as const
const unit = 'containerd.service'

/**
 * Finds nodes whose containerd is older than this quorate release's. Its configuration stays as it
 * is. Running containers continue with their previous shim.
 */
export const findContainerdUpdate: FindUpdate = async (
  { cluster, ctx },
  _options,
  bundles,
): Promise<ComponentUpdate> => {
  const { bundleVersions } = await getBundleMetadata(cluster)

  const findPendingUpdate = (facts: MachineFacts) => {
    const { versions, unfinished } = planBinaryUpdate(binaries, facts, bundleVersions)
    return { versions, reason: describeVersionUpdates(versions, unfinished) }
  }

  const machines = await Promise.all(
    nodes(cluster).map(async ({ name }) => {
      const facts = await ctx.facts(name)
      const { versions, reason } = findPendingUpdate(facts)
      return {
        machine: name,
        versions,
        reason: reason || (binarySmokeTestPath in facts.files ? smokeTestPendingReason : ''),
      }
    }),
  )

  const work: StepWork = {
    observe: async (_, machine) => {
      const { reason } = findPendingUpdate(await ctx.facts(machine))
      return reason === '' ? { state: 'done' } : { state: 'todo', reason, interrupts: ['kubelet'] }
    },
    run: async (_, machine) => {
      const { versions } = findPendingUpdate(await ctx.facts(machine))
      if (versions.length > 0) await installBinaries.run(ctx, machine)

      await notifyUnit(ctx, machine, unit, 'restart')
      ctx.invalidateCache(machine)
    },
  }

  const prepare = async (): Promise<void> => {
    const outdatedNodes = machines
      .filter(({ versions }) => versions.length > 0)
      .map(({ machine }) => ctx.fleet.machine(machine))

    await Promise.all(
      outdatedNodes.map(async (machine) => {
        const bundle = await bundles.for(machine)
        const recipient = { machine, bundle, emit: ctx.emit, signal: ctx.signal }
        await uploadSelectedBinaries(recipient, binaries)
      }),
    )
  }

  return {
    machines: machines.filter(({ reason }) => reason !== ''),
    prepare,
    work: withBinarySmokeTest(withSmokeTestBaseline(work)),
  }
}

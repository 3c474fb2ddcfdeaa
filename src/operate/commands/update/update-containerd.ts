import { nodes } from '../../../model/cluster.js'
import type { MachineFacts } from '../../../model/observed.js'
import { programUpdate, updateText } from '../../../steps/newer-version.js'
import { notEvaluated } from '../../../steps/node-trial/open.js'
import { beginsTrial, endsTrial } from '../../../steps/node-trial/programs.js'
import { programsTrialPath } from '../../../steps/node-trial/record.js'
import { notifyUnit } from '../../../steps/pending.js'
import { installPrograms } from '../../../steps/programs.js'
import type { StepWork } from '../../../steps/step.js'
import { bundlesOf } from '../../reconcile/install/bundles-by-architecture.js'
import { programsOf } from '../../reconcile/install/prepare-bundle.js'
import { uploadPrograms } from '../../reconcile/install/upload.js'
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
  options,
): Promise<ComponentUpdate> => {
  const { bundleVersions } = await programsOf(cluster)

  const findPendingUpdate = (facts: MachineFacts) => {
    const { versions, unfinished } = programUpdate(binaries, facts, bundleVersions)
    return { versions, reason: updateText(versions, unfinished) }
  }

  const machines = await Promise.all(
    nodes(cluster).map(async ({ name }) => {
      const facts = await ctx.facts(name)
      const { versions, reason } = findPendingUpdate(facts)
      return {
        machine: name,
        versions,
        reason: reason || (programsTrialPath in facts.files ? notEvaluated : ''),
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
      if (versions.length > 0) await installPrograms.run(ctx, machine)

      await notifyUnit(ctx, machine, unit, 'restart')
      ctx.forget(machine)
    },
  }

  const prepare = async (): Promise<void> => {
    const bundles = bundlesOf({ cluster, fleet: ctx.fleet }, options)
    const outdatedNodes = machines
      .filter(({ versions }) => versions.length > 0)
      .map(({ machine }) => ctx.fleet.machine(machine))

    await Promise.all(
      outdatedNodes.map(async (node) => uploadPrograms(node, await bundles.for(node), binaries)),
    )
  }

  return {
    machines: machines.filter(({ reason }) => reason !== ''),
    prepare,
    work: endsTrial(beginsTrial(work)),
  }
}

import { describeError } from '../../../base/describe-error.js'
import { withSession } from '../../../operate/access/find-target.js'
import type { ChangeContext } from '../../../operate/change/context.js'
import { applyNetworkPlugin } from '../../../steps/cluster-objects.js'
import type { StepContext } from '../../../steps/context.js'
import type { StepWork } from '../../../steps/step.js'
import { reconcileCharts } from '../steps/charts.js'
import { removeComponents } from '../steps/disabled-components.js'
import { reconcileBuiltIn, reconcileManifests } from '../steps/sets.js'

const describeDifference = async (ctx: StepContext, work: StepWork): Promise<string[]> => {
  try {
    const status = await work.observe(ctx, '')
    return status.state === 'todo' ? [status.reason] : []
  } catch (error) {
    ctx.signal?.throwIfAborted()
    // The command has already succeeded, so a missing local manifest must not fail it.
    return [`not compared: ${describeError(error)}`]
  }
}

/** Warns if `apply` would change the add-ons. Changes nothing. */
export const warnOfAddonDifferences = ({ target, options }: ChangeContext): Promise<void> =>
  withSession(target, options, async ({ ctx }) => {
    const plugin = target.cluster.network.plugin.kind === 'manifest' ? [applyNetworkPlugin] : []
    const steps = [
      removeComponents('at-once'),
      ...plugin,
      reconcileBuiltIn,
      reconcileManifests,
      reconcileCharts,
    ]
    const differences = (
      await Promise.all(steps.map((work) => describeDifference(ctx, work)))
    ).flat()
    if (differences.length === 0) return

    const hint = `To make them match the files, read quorate plan and run quorate ${target.provider.applyCommand}`
    options.emit({
      type: 'note',
      level: 'warning',
      text: `the add-ons were left as they are, and differ from the files: ${differences.join('; ')}. ${hint}`,
    })
  })

import type { Component } from '../model/component.js'
import { problemError } from '../model/problem.js'
import { dryRunStatus } from './apply-result.js'
import { clusterFile } from './cluster-file.js'
import type { Given } from './command.js'
import type { Context } from './context.js'
import { printStructured } from './output/format.js'
import { permissionsOf } from './permission-flags.js'
import { probesOf } from './probe-flag.js'
import type { ApplyOptions } from './verbs.js'

/**
 * Runs `quorate upgrade --only COMPONENT`. Throws invalid-usage if combined with --to or --back.
 */
export const updateComponent = async (input: Given, context: Context): Promise<number> => {
  const { args, flags } = input
  const { output, dryRun } = flags
  const component = flags.only as Component

  if (flags.to !== undefined || flags.back) {
    throw problemError('invalid-usage', {
      command: 'upgrade',
      what: `--only ${component} does not change the Kubernetes version`,
      remedy: 'leave out --to and --back, or --only',
    })
  }

  const file = clusterFile(args[0], context)
  const [{ withProgress }, operations, view] = await Promise.all([
    import('./progress/stream.js'),
    context.load.operations(),
    import('./draw/update.js'),
  ])

  const options = {
    signal: context.signal,
    source: flags.source as ApplyOptions['source'],
    ...probesOf(input),
    ...permissionsOf(input),
  }

  const style = view.stdoutStyle(context)
  if (dryRun) {
    const updatePlan = await withProgress('upgrade plan', context, output, (run) =>
      operations.planUpdate(file, component, { ...run, ...options }),
    )
    if (!(await printStructured(updatePlan, output, context))) {
      context.out.write(`${view.updatePlanLines(updatePlan, style).join('\n')}\n`)
    }

    return dryRunStatus(updatePlan.plan)
  }

  const result = await withProgress('upgrade', context, output, (run) =>
    operations.update(file, component, { ...run, ...options }),
  )
  if (output !== 'events' && !(await printStructured(result, output, context))) {
    context.out.write(`${view.updateLines(result, style).join('\n')}\n`)
  }

  return 0
}

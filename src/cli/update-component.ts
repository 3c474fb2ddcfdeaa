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
 * `quorate upgrade --only COMPONENT`. Throws invalid-usage together with flags for the version of
 * Kubernetes.
 */
export const updateComponent = async (given: Given, context: Context): Promise<number> => {
  const { args, flags } = given
  const { output, dryRun } = flags
  const component = flags.only as Component

  if (flags.to !== undefined || flags.back) {
    throw problemError('invalid-usage', {
      command: 'upgrade',
      what: `--only ${component} does not change the version of Kubernetes`,
      remedy: 'leave out --to and --back, or --only',
    })
  }

  const file = clusterFile(args[0], context)
  const [{ withProgress }, operations, drawing] = await Promise.all([
    import('./progress/stream.js'),
    context.load.operations(),
    import('./draw/update.js'),
  ])

  const options = {
    signal: context.signal,
    source: flags.source as ApplyOptions['source'],
    ...probesOf(given),
    ...permissionsOf(given),
  }

  const style = drawing.stdoutStyle(context)
  if (dryRun) {
    const planned = await withProgress('upgrade plan', context, output, (run) =>
      operations.planUpdate(file, component, { ...run, ...options }),
    )
    if (!(await printStructured(planned, output, context))) {
      context.out.write(`${drawing.updatePlanLines(planned, style).join('\n')}\n`)
    }

    return dryRunStatus(planned.plan)
  }

  const result = await withProgress('upgrade', context, output, (run) =>
    operations.update(file, component, { ...run, ...options }),
  )
  if (output !== 'events' && !(await printStructured(result, output, context))) {
    context.out.write(`${drawing.updateLines(result, style).join('\n')}\n`)
  }

  return 0
}

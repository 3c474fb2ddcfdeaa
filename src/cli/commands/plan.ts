import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { outputFlag, printStructured } from '../output/format.js'
import { acceptLossFlag, overwriteFlag, parsePermissionFlags } from '../permission-flags.js'

export const plan = defineCommand({
  path: 'plan',
  summary: 'Show what apply or up would change',
  about:
    'Compares the machines with the file and lists the steps, the changed lines of files and objects, what applications would lose, and why the change would be refused. Changes nothing. With --exit-code, the exit status shows whether changes are needed.',
  arguments: [fileArgument],
  flags: [
    outputFlag(['text', 'wide', 'json', 'yaml', 'name'], 'The plan'),
    { flags: '--exit-code', about: 'Exit with status 3 if changes are needed' },
    overwriteFlag,
    acceptLossFlag,
  ],
  examples: [
    { run: 'quorate plan prod.yaml', comment: 'what would apply change?' },
    { run: 'quorate plan -o wide', comment: 'every step with its id, state and risk' },
    {
      run: 'quorate plan prod.yaml --exit-code --quiet',
      comment: 'detect drift in a nightly job: 0 no changes, 3 changes needed',
    },
  ],
  changes: 'Nothing.',
  readOnly: 'remote',
  exits: [0, 1, 3, 5, 130],
  run: async (input, context) => {
    const [{ withProgress }, operations] = await Promise.all([
      import('../progress/stream.js'),
      context.load.operations(),
    ])
    const file = resolveClusterFile(input.args[0], context)
    const { plan: clusterPlan } = await withProgress('plan', context, undefined, (run) =>
      operations.plan(file, { ...run, signal: context.signal, ...parsePermissionFlags(input) }),
    )
    const { output } = input.flags

    const { renderPlan, renderPlanTable } = await import('../draw/plan.js')
    const { listPlannedSteps } = await import('../../model/plan.js')
    const pendingSteps = listPlannedSteps(clusterPlan).filter((step) => step.state !== 'done')

    if (!(await printStructured(clusterPlan, output, context))) {
      const { stdoutStyle } = await import('../draw/stdout-style.js')
      if (output === 'wide') {
        context.out.write(renderPlanTable(clusterPlan, stdoutStyle(context)))
      } else if (output === 'name') {
        context.out.write(pendingSteps.map((step) => `step/${step.id}\n`).join(''))
      } else {
        context.out.write(`${renderPlan(clusterPlan, stdoutStyle(context)).join('\n')}\n`)
      }
    }

    // A refusal alone is not a failure: scripts plan a removal first, and then apply it with the
    // flag that allows it.
    if (pendingSteps.some((step) => step.state === 'blocked')) return 1

    return input.flags.exitCode && (pendingSteps.length > 0 || clusterPlan.leftOut) ? 3 : 0
  },
})

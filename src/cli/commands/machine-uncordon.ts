import { dryRunFlag } from '../apply-result.js'
import { fileArgument, machineArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'

export const machineUncordon = defineCommand({
  path: 'machine uncordon',
  summary: 'Allow new pods on a machine again',
  about:
    'Reverts quorate machine drain, kubectl cordon and, once the machine is back, quorate machine fence. Pods that were moved do not return automatically.',
  arguments: [machineArgument, fileArgument],
  flags: [dryRunFlag],
  examples: [{ run: 'quorate machine uncordon w-1', comment: 'after the work on w-1' }],
  changes: 'Whether the scheduler uses this machine.',
  exits: [0, 1, 5, 130],
  run: async (input, context) => {
    const [{ withProgress }, operations] = await Promise.all([
      import('../progress/stream.js'),
      context.load.operations(),
    ])
    const [machine = ''] = input.args
    const file = resolveClusterFile(input.args[1], context)
    const changed = await withProgress('machine uncordon', context, undefined, (run) =>
      operations.uncordonMachine(file, machine, { ...run, signal: context.signal }),
    )

    context.out.write(`${machine} takes new pods${changed ? ' again' : ' already'}\n`)
    return 0
  },
})

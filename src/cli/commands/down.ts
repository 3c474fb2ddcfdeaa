import { dryRunFlag } from '../apply-result.js'
import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { formatElapsed } from '../duration.js'
import { outputFlag, printStructured } from '../output/format.js'

export const down = defineCommand({
  path: 'down',
  summary: 'Delete the machines that quorate up created',
  about:
    'Stops the lab machines of a cluster and deletes their disks, network and state. Keeps the bundle in the cache and the results of drills. Never changes existing hosts.',
  arguments: [fileArgument],
  flags: [outputFlag(['text', 'json', 'yaml', 'name'], 'What was removed'), dryRunFlag],
  examples: [
    { run: 'quorate down', comment: 'the default cluster' },
    { run: 'quorate down demo', comment: 'by name, without the file' },
  ],
  changes:
    'Deletes the machines, disks, network namespace and state of this cluster on this computer. Requires root.',
  exits: [0, 1, 130],
  run: async (input, context) => {
    const [{ withProgress }, operations] = await Promise.all([
      import('../progress/stream.js'),
      context.load.operations(),
    ])
    const target = resolveClusterFile(input.args[0], context)
    const { output } = input.flags
    const result = await withProgress('down', context, output, (run) =>
      operations.down(target, { ...run, signal: context.signal }),
    )
    if (await printStructured(result, output, context)) return 0

    for (const name of result.removed) {
      context.out.write(output === 'name' ? `machine/${name}\n` : `machine/${name} removed\n`)
    }
    if (output !== 'name' && !context.quiet) {
      context.err.write(
        result.removed.length === 0
          ? 'Nothing to remove.\n'
          : `Done in ${formatElapsed(result.ms)}.\n`,
      )
    }

    return 0
  },
})

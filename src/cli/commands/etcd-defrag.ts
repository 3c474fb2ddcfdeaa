import { formatMebibytes } from '../../base/quantity.js'
import { dryRunFlag } from '../apply-result.js'
import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { outputFlag, printStructured } from '../output/format.js'

export const etcdDefrag = defineCommand({
  path: 'etcd defrag',
  summary: 'Defragment the etcd databases, to free disk space',
  about:
    'Rewrites the database of one member after another. The leader is last and transfers its leadership first. A member does not respond meanwhile, so the others must have a quorum. Skips members that would free less than 100 MiB, because etcd reuses free space itself. Clusters with several members do the same every night. If a database has reached its quota and etcd rejects writes (alarm NOSPACE), also compacts the history and disarms the alarm.',
  arguments: [fileArgument],
  flags: [
    outputFlag(['text', 'json', 'yaml'], 'Freed space of each member'),
    { flags: '--always', about: 'Include members that would free little space' },
    dryRunFlag,
  ],
  examples: [
    {
      run: 'quorate etcd defrag',
      comment: 'after many objects were deleted, or when check reports a store near its quota',
    },
  ],
  changes: 'The files of the etcd members, one at a time. No objects.',
  exits: [0, 1, 5, 130],
  run: async (input, context) => {
    const [{ withProgress }, operations] = await Promise.all([
      import('../progress/stream.js'),
      context.load.operations(),
    ])
    const { output, always } = input.flags
    const file = resolveClusterFile(input.args[0], context)
    const results = await withProgress('etcd defrag', context, output, (run) =>
      operations.etcdDefrag(file, { ...run, signal: context.signal, always: always === true }),
    )
    if (await printStructured(results, output, context)) return 0

    if (results.length === 0) {
      context.out.write(
        'No member would free enough space. To defragment them anyway: quorate etcd defrag --always\n',
      )
    }

    for (const { member, fromBytes, toBytes } of results) {
      context.out.write(`${member}: ${formatMebibytes(fromBytes)} -> ${formatMebibytes(toBytes)}\n`)
    }
    return 0
  },
})

import { dryRunFlag } from '../apply-result.js'
import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'

export const etcdMoveLeader = defineCommand({
  path: 'etcd move-leader',
  summary: 'Move the etcd leader away from a machine',
  about:
    'Run this before you stop the etcd member of a machine, so that the cluster needs no election. quorate does this itself before it restarts a member.',
  arguments: [
    {
      name: 'machine',
      about: 'Machine that must not have the leader',
      required: true,
      completes: 'machine',
    },
    fileArgument,
  ],
  flags: [dryRunFlag],
  examples: [{ run: 'quorate etcd move-leader cp-1', comment: 'before cp-1 is switched off' }],
  changes: 'The etcd leader.',
  exits: [0, 1, 5, 130],
  run: async (input, context) => {
    const [{ withProgress }, operations] = await Promise.all([
      import('../progress/stream.js'),
      context.load.operations(),
    ])
    const [machine = ''] = input.args
    const file = resolveClusterFile(input.args[1], context)

    await withProgress('etcd move-leader', context, undefined, (run) =>
      operations.etcdMoveLeader(file, machine, { ...run, signal: context.signal }),
    )
    context.out.write(`${machine} is not the etcd leader\n`)

    return 0
  },
})

import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { outputFlag, printStructured } from '../output/format.js'

export const etcdMembers = defineCommand({
  path: 'etcd members',
  summary: 'List the etcd members: IDs, addresses, votes',
  about:
    'Shows the member list that etcd itself uses, which determines the quorum. A learner has no vote yet. quorate apply (in a lab: up) removes members that are not in the cluster file. For sizes and alarms, use quorate etcd status.',
  arguments: [fileArgument],
  flags: [outputFlag(['table', 'json', 'yaml', 'name'], 'One row per member, or data')],
  examples: [{ run: 'quorate etcd members', comment: 'which members count for the quorum?' }],
  changes: 'Nothing.',
  readOnly: 'remote',
  exits: [0, 1, 5],
  run: async (input, context) => {
    const [operations, { formatTable }] = await Promise.all([
      context.load.operations(),
      import('../output/table.js'),
    ])
    const { output } = input.flags
    const rows = await operations.etcdMembers(resolveClusterFile(input.args[0], context), {
      emit: () => {},
      signal: context.signal,
    })
    if (await printStructured(rows, output, context)) return 0

    if (output === 'name') {
      context.out.write(rows.map((row) => `member/${row.member}\n`).join(''))
    } else {
      const cells = rows.map((row) => [
        row.member,
        row.id,
        row.votes ? 'yes' : 'learner',
        row.inFile ? 'yes' : 'no',
        row.peerUrls.join(','),
        row.clientUrls.join(','),
      ])

      context.out.write(formatTable(['MEMBER', 'ID', 'VOTE', 'IN FILE', 'PEERS', 'CLIENTS'], cells))
    }

    return 0
  },
})

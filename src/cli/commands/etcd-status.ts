import { formatMebibytes } from '../../base/quantity.js'
import { problemError } from '../../model/problem.js'
import type { MemberRow } from '../../operate/commands/etcd.js'
import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { outputFlag, printStructured } from '../output/format.js'

const formatKnownSize = (bytes: number | undefined): string | undefined =>
  bytes === undefined ? undefined : formatMebibytes(bytes)

/**
 * Throws if etcd has no quorum. Called after printing the table, which shows the members to start.
 */
const requireQuorum = (rows: readonly MemberRow[]): number => {
  if (rows.every(({ role }) => role === 'no leader' || role === 'unreachable')) {
    throw problemError('etcd-quorum-missing', {})
  }
  return 0
}

export const etcdStatus = defineCommand({
  path: 'etcd status',
  summary: 'List the etcd members: leader, size, alarms',
  about: 'Includes members that are not, or no longer, in the cluster file.',
  arguments: [fileArgument],
  flags: [outputFlag(['table', 'json', 'yaml', 'name'], 'One row per member, or data')],
  examples: [
    {
      run: 'quorate etcd status',
      comment: 'which member is the leader, and how large are the databases?',
    },
  ],
  changes: 'Nothing.',
  readOnly: 'remote',
  exits: [0, 1, 5],
  run: async (input, context) => {
    const [operations, { formatTable }] = await Promise.all([
      context.load.operations(),
      import('../output/table.js'),
    ])
    const { output } = input.flags
    const rows = await operations.etcdStatus(resolveClusterFile(input.args[0], context), {
      emit: () => {},
      signal: context.signal,
    })
    if (await printStructured(rows, output, context)) return requireQuorum(rows)

    if (output === 'name') {
      context.out.write(rows.map((row) => `member/${row.member}\n`).join(''))
    } else {
      const cells = rows.map((row) => [
        row.member,
        row.role,
        row.version,
        formatKnownSize(row.sizeBytes),
        formatKnownSize(row.inUseBytes),
        formatKnownSize(row.quotaBytes),
        row.revision === undefined ? undefined : String(row.revision),
        row.alarms.join(','),
      ])

      context.out.write(
        formatTable(
          ['MEMBER', 'ROLE', 'VERSION', 'SIZE', 'IN USE', 'QUOTA', 'REVISION', 'ALARMS'],
          cells,
        ),
      )
    }

    return requireQuorum(rows)
  },
})

import { dryRunFlag, printPlan } from '../apply-result.js'
import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import type { Context } from '../context.js'
import { outputFlag, printStructured } from '../output/format.js'

/** Like the real command, fails if an alarm would stay active. */
const previewDisarm = async (
  file: string | undefined,
  output: unknown,
  context: Context,
): Promise<number> => {
  const [{ withProgress }, operations, { catchDryRun }] = await Promise.all([
    import('../progress/stream.js'),
    context.load.operations(),
    import('../../operate/change/dry-run.js'),
  ])

  const { signal } = context
  const plan = await withProgress('etcd alarms', context, output, (run) =>
    catchDryRun(operations.etcdDisarm(file, { ...run, signal })),
  )
  const status = await printPlan(plan, output, context)
  if (status !== 0) return status

  const alarms = await operations.etcdAlarms(file, { emit: () => {}, signal })
  const remainingAlarms = alarms.filter(({ cause }) => cause !== undefined)
  for (const { member, alarm, cause } of remainingAlarms) {
    context.err.write(`${alarm} of ${member} would stay active: ${cause}\n`)
  }

  return remainingAlarms.length > 0 ? 1 : 0
}

export const etcdAlarms = defineCommand({
  path: 'etcd alarms',
  summary: 'List the etcd alarms and their causes',
  about:
    'While there is an alarm, etcd rejects writes (NOSPACE: a database has reached its quota) or all requests (CORRUPT: the data of a member differs). With --disarm, quorate disarms the alarms whose cause is gone. To remove the cause: quorate etcd defrag for NOSPACE, quorate machine replace for CORRUPT. Both also disarm the alarm.',
  arguments: [fileArgument],
  flags: [
    outputFlag(['table', 'json', 'yaml'], 'One row per alarm, or data'),
    {
      flags: '--disarm',
      about: 'Disarm the alarms whose cause is gone; exit status 1 if others remain',
    },
    dryRunFlag,
  ],
  examples: [
    { run: 'quorate etcd alarms', comment: 'why does etcd reject requests?' },
    { run: 'quorate etcd alarms --disarm', comment: 'after the cause was removed by hand' },
  ],
  changes: 'Nothing; with --disarm, the alarms.',
  exits: [0, 1, 5],
  run: async (input, context) => {
    const [{ withProgress }, operations, { formatTable }] = await Promise.all([
      import('../progress/stream.js'),
      context.load.operations(),
      import('../output/table.js'),
    ])

    const { output } = input.flags
    const disarm = input.flags.disarm === true
    const file = resolveClusterFile(input.args[0], context)
    if (disarm && context.dryRun) return previewDisarm(file, output, context)

    const rows = await withProgress('etcd alarms', context, output, (run) =>
      disarm
        ? operations.etcdDisarm(file, { ...run, signal: context.signal })
        : operations.etcdAlarms(file, { emit: run.emit, signal: context.signal }),
    )
    if (!(await printStructured(rows, output, context))) {
      const cells = rows.map(({ member, alarm, cause, ended }) => [
        member,
        alarm,
        ended ? 'ended' : 'active',
        cause ?? 'none any more',
      ])

      context.out.write(
        rows.length === 0
          ? 'No alarm is active\n'
          : formatTable(['MEMBER', 'ALARM', 'STATE', 'CAUSE'], cells),
      )
    }

    return disarm && rows.some(({ ended }) => !ended) ? 1 : 0
  },
})

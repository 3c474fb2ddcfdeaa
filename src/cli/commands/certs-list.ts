import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { outputFlag, printStructured } from '../output/format.js'

export const certsList = defineCommand({
  path: 'certs list',
  summary: 'List the certificates on all machines and when they expire',
  about:
    'Reads the certificates that the components on each machine use, and the credentials of this computer. The text shows for each machine the one that expires first; -o wide shows all.',
  arguments: [fileArgument],
  flags: [
    outputFlag(['text', 'wide', 'json', 'yaml'], 'First to expire on each machine, all, or data'),
  ],
  examples: [
    { run: 'quorate certs list', comment: 'how long are the certificates valid?' },
    {
      run: "quorate certs list -o json | jq '.[] | select(.daysLeft < 60)'",
      comment: 'those that expire soon',
    },
  ],
  changes: 'Nothing.',
  readOnly: 'remote',
  exits: [0, 1, 5, 130],
  run: async (input, context) => {
    const [{ withProgress }, operations, { formatTable }] = await Promise.all([
      import('../progress/stream.js'),
      context.load.operations(),
      import('../output/table.js'),
    ])

    const { output } = input.flags
    const file = resolveClusterFile(input.args[0], context)
    const certificates = await withProgress('certs list', context, output, ({ emit }) =>
      operations.listCertificates(file, { emit, signal: context.signal }),
    )
    if (await printStructured(certificates, output, context)) return 0

    // The list is sorted by expiry, so a group's first row expires first. Each machine has one
    // group for CAs and one for leaf certificates.
    const groupKey = (row: (typeof certificates)[number]): string =>
      `${row.machine ?? ''} ${row.isAuthority}`
    const isFirstInGroup = (row: (typeof certificates)[number], index: number): boolean =>
      certificates.findIndex((other) => groupKey(other) === groupKey(row)) === index
    const rows = output === 'wide' ? certificates : certificates.filter(isFirstInGroup)

    const cells = rows.map((row) => [
      row.machine ?? '(this computer)',
      row.name,
      row.notAfter.slice(0, 10),
      row.daysLeft < 0 ? 'expired' : `${row.daysLeft} days`,
      row.subject,
    ])

    context.out.write(formatTable(['MACHINE', 'CERTIFICATE', 'EXPIRES', 'LEFT', 'SUBJECT'], cells))
    return 0
  },
})

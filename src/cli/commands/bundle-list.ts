import { defineCommand } from '../command.js'
import { outputFlag, printStructured } from '../output/format.js'
import { architectureFlag, parseVersionArgument, versionArgument } from '../version-argument.js'

const formatMegabytes = (bytes: number | undefined): string =>
  bytes === undefined ? '<unknown>' : `${(bytes / 1e6).toFixed(1)}M`

export const bundleList = defineCommand({
  path: 'bundle list',
  summary: 'List the components of the bundle, with version and source',
  arguments: [versionArgument],
  flags: [
    architectureFlag,
    outputFlag(['table', 'wide', 'json', 'yaml', 'name'], 'One row per component, or data'),
  ],
  examples: [
    { run: 'quorate bundle list', comment: 'what quorate installs' },
    { run: 'quorate bundle list -o wide', comment: 'with checksums' },
  ],
  changes: 'Nothing.',
  readOnly: 'local',
  exits: [0, 2],
  run: async (input, context) => {
    const [bundle, { formatTable }] = await Promise.all([
      context.load.bundle(),
      import('../output/table.js'),
    ])
    const rows = await bundle.list(
      parseVersionArgument(input.args[0]),
      input.flags.arch as string | undefined,
    )
    const { output } = input.flags
    if (await printStructured(rows, output, context)) return 0
    if (output === 'name') {
      for (const row of rows) context.out.write(`${row.kind}/${row.name}\n`)
      return 0
    }

    const wide = output === 'wide'
    const titles = [
      'NAME',
      'STATUS',
      'VERSION',
      'KIND',
      'SOURCE',
      'SIZE',
      ...(wide ? ['DIGEST'] : []),
    ]

    const cells = rows.map((row) => [
      row.name,
      row.present ? 'Present' : 'Missing',
      row.version,
      row.kind,
      row.source,
      row.present ? formatMegabytes(row.sizeBytes) : '<none>',
      ...(wide ? [row.digest] : []),
    ])

    context.out.write(formatTable(titles, cells))
    return 0
  },
})

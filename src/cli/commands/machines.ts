import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { formatAge } from '../duration.js'
import { outputFlag, printStructured } from '../output/format.js'

export const machines = defineCommand({
  path: 'machines',
  summary: 'List the machines of a cluster and their state',
  arguments: [fileArgument],
  flags: [outputFlag(['table', 'wide', 'json', 'yaml', 'name'], 'One row per machine, or data')],
  examples: [
    { run: 'quorate machines', comment: 'names, zones, addresses, ages' },
    { run: 'quorate machines -o name', comment: 'names only, for scripts' },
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
    const rows = await operations.machines(resolveClusterFile(input.args[0], context), {
      emit: () => {},
      signal: context.signal,
    })
    if (await printStructured(rows, output, context)) return 0
    if (output === 'name') {
      for (const row of rows) context.out.write(`machine/${row.name}\n`)
      return 0
    }

    const wide = output === 'wide'
    const titles = [
      'NAME',
      'STATUS',
      'ROLES',
      'ZONE',
      'ADDRESS',
      ...(wide ? ['CLUSTER', 'WHERE'] : []),
      'AGE',
    ]

    const cells = rows.map((row) => [
      row.name,
      row.status,
      row.roles.join(','),
      row.zone,
      row.address,
      ...(wide ? [row.cluster, row.where] : []),
      row.ageMs === undefined ? '<unknown>' : formatAge(row.ageMs),
    ])

    context.out.write(formatTable(titles, cells))
    return 0
  },
})

/** `quorate machine list` is an alias of `quorate machines`. */
export const machineList = defineCommand({
  ...machines,
  path: 'machine list',
  examples: machines.examples.map((example) => ({
    ...example,
    run: example.run.replace('machines', 'machine list'),
  })),
})

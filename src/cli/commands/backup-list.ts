import { defineCommand } from '../command.js'
import { createNotePrinter } from '../note-printer.js'
import { outputFlag, printStructured } from '../output/format.js'

export const backupList = defineCommand({
  path: 'backup list',
  summary: 'List the backups of a cluster, or in a directory',
  arguments: [
    {
      name: 'directory',
      about:
        'The name or file of a cluster, a directory, USER@HOST:DIR or s3://BUCKET/DIR; default: the current directory',
      completes: 'file',
    },
  ],
  flags: [outputFlag(['text', 'json', 'yaml', 'name'], 'Newest first')],
  examples: [
    { run: 'quorate backup list prod', comment: 'what do its control planes have?' },
    { run: 'quorate backup list backup@nas:prod', comment: 'which backups are there?' },
  ],
  changes: 'Nothing.',
  readOnly: 'remote',
  exits: [0, 1, 130],
  run: async (input, context) => {
    const [operations, { formatTable }] = await Promise.all([
      context.load.operations(),
      import('../output/table.js'),
    ])
    const { output } = input.flags
    const backups = await operations.listBackups(input.args[0] ?? '.', createNotePrinter(context))
    if (await printStructured(backups, output, context)) return 0

    if (output === 'name') {
      for (const { name } of backups) context.out.write(`${name}\n`)
    } else if (backups.length === 0) {
      context.err.write(
        `No backups there.${input.args[0] ? '' : ' For those of a cluster, add its name.'}\n`,
      )
    } else {
      const hasPlaces = backups.some(({ place }) => place)
      context.out.write(
        formatTable(
          [
            'NAME',
            'CLUSTER',
            'TIME (UTC)',
            'SIZE',
            'RESTORE TESTED',
            ...(hasPlaces ? ['PLACE'] : []),
          ],
          backups.map(({ name, cluster, at, bytes, provenAt, place }) => [
            name,
            cluster,
            at.slice(0, 16).replace('T', ' '),
            `${(bytes / 1024 ** 2).toFixed(1)} MiB`,
            provenAt?.slice(0, 10),
            ...(hasPlaces ? [place] : []),
          ]),
        ),
      )
    }

    return 0
  },
})

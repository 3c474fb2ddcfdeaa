import { defineCommand } from '../command.js'
import { outputFlag, printStructured } from '../output/format.js'

export const backupList = defineCommand({
  path: 'backup list',
  summary: 'List the backups in a directory',
  arguments: [
    {
      name: 'folder',
      about: 'A directory, USER@HOST:FOLDER or s3://BUCKET/FOLDER; default: the current directory',
      completes: 'file',
    },
  ],
  flags: [outputFlag(['text', 'json', 'yaml', 'name'], 'Newest first')],
  examples: [{ run: 'quorate backup list backup@nas:prod', why: 'which backups are there?' }],
  changes: 'Nothing.',
  exits: [0, 1, 130],
  run: async (given, context) => {
    const [operations, { table }] = await Promise.all([
      context.load.operations(),
      import('../output/table.js'),
    ])
    const { output } = given.flags
    const rows = await operations.listBackups(given.args[0] ?? '.')
    if (await printStructured(rows, output, context)) return 0

    if (output === 'name') {
      for (const { name } of rows) context.out.write(`${name}\n`)
    } else if (rows.length === 0) {
      context.err.write('No backups there.\n')
    } else {
      context.out.write(
        table(
          ['NAME', 'CLUSTER', 'TIME (UTC)', 'SIZE', 'RESTORE TESTED'],
          rows.map(({ name, cluster, at, bytes, provenAt }) => [
            name,
            cluster,
            at.slice(0, 16).replace('T', ' '),
            `${(bytes / 1024 ** 2).toFixed(1)} MiB`,
            provenAt?.slice(0, 10),
          ]),
        ),
      )
    }

    return 0
  },
})

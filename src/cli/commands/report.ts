import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { outputFlag, printStructured } from '../output/format.js'

const redactionNotice =
  'Names and addresses stay in the archive. No filter can recognise a secret that looks like a name, an address, a number or an ordinary word.'

export const report = defineCommand({
  path: 'report',
  summary: 'Write an archive for a bug report',
  about: `Collects the versions, the cluster file, the results of all checks, the end of the journal, the trace of the last command that ran with --debug, and the last lines of the components' logs on each machine. It collects no key, no Secret and no log of an application. Each file has only the fields and words that are known to be safe. ${redactionNotice} Read the archive before you send it. What cannot be collected is listed, so the command also works with a broken file or cluster.`,
  arguments: [fileArgument],
  flags: [
    { flags: '--to <file>', about: 'Path of the archive. Default: quorate-report-TIME.tar.gz' },
    outputFlag(['text', 'json', 'yaml'], 'The path and the content of the archive'),
  ],
  examples: [
    { run: 'quorate report', comment: 'after an unexpected error' },
    { run: 'quorate report prod --to /tmp/prod.tar.gz', comment: 'of a cluster by its name' },
  ],
  changes: 'Writes the archive.',
  exits: [0, 1, 130],
  run: async ({ args, flags }, context) => {
    const [operations, { resolve }] = await Promise.all([
      context.load.operations(),
      import('node:path'),
    ])
    const name =
      flags.to ?? `quorate-report-${new Date().toISOString().replace(/[-:]|\.\d+/g, '')}.tar.gz`
    const path = resolve(context.cwd, String(name))
    const archive = await operations.bugReport(resolveClusterFile(args[0], context), path, {
      emit: () => {},
      signal: context.signal,
    })

    context.err.write(`${redactionNotice}\n`)
    if (await printStructured(archive, flags.output, context)) return 0

    for (const item of archive.missing) context.err.write(`not included: ${item}\n`)
    context.out.write(
      `${path}: ${archive.files.length} files. Read them before you send it: tar -xOzf ${path} | less\n`,
    )

    return 0
  },
})

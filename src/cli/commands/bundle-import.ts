import { defineCommand } from '../command.js'

export const bundleImport = defineCommand({
  path: 'bundle import',
  summary: 'Import a bundle archive into the cache of this computer',
  about:
    'Verifies the checksum of every file. An archive of another release can lack parts, which are then downloaded or compiled.',
  arguments: [
    { name: 'archive', about: 'File that bundle export wrote', required: true, completes: 'file' },
  ],
  examples: [
    {
      run: 'quorate bundle import quorate-bundle.tar && quorate up',
      comment: 'build a cluster without a network',
    },
  ],
  changes: 'The cache of this computer.',
  exits: [0, 1, 130],
  run: async (input, context) => {
    const [{ withProgress }, bundle] = await Promise.all([
      import('../progress/stream.js'),
      context.load.bundle(),
    ])
    const [file = ''] = input.args
    const options = { signal: context.signal }
    const result = await withProgress('bundle import', context, undefined, ({ emit }) =>
      bundle.importFrom(file, { ...options, emit }),
    )

    context.out.write(`bundle imported: ${result.items} parts\n`)
    return 0
  },
})

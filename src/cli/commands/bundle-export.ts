import { defineCommand } from '../command.js'

export const bundleExport = defineCommand({
  path: 'bundle export',
  summary: 'Export the bundle to an archive, for installation without a network',
  arguments: [{ name: 'archive', about: 'File to write', required: true, completes: 'file' }],
  examples: [
    {
      run: 'quorate bundle export quorate-bundle.tar',
      comment: 'copy it to a computer without a network',
    },
  ],
  changes: 'Only the archive.',
  exits: [0, 1, 130],
  run: async (input, context) => {
    const [{ withProgress }, bundle] = await Promise.all([
      import('../progress/stream.js'),
      context.load.bundle(),
    ])
    const [file = ''] = input.args
    const options = { signal: context.signal }
    const result = await withProgress('bundle export', context, undefined, ({ emit }) =>
      bundle.exportTo(file, { ...options, emit }),
    )

    context.out.write(
      `bundle exported: ${result.path}, ${(result.sizeBytes / 1e6).toFixed(0)} MB\n`,
    )
    return 0
  },
})

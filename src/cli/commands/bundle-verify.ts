import { defineCommand } from '../command.js'
import { outputFlag, printStructured } from '../output/format.js'

export const bundleVerify = defineCommand({
  path: 'bundle verify',
  summary: 'Verify the checksums of the bundle',
  flags: [outputFlag(['text', 'json', 'yaml'], 'The result')],
  examples: [{ run: 'quorate bundle verify', comment: 'after a disk error, or before an export' }],
  changes: 'Nothing.',
  readOnly: 'remote',
  exits: [0, 1, 130],
  run: async (input, context) => {
    const [{ withProgress }, bundle] = await Promise.all([
      import('../progress/stream.js'),
      context.load.bundle(),
    ])
    const { output } = input.flags
    const result = await withProgress('bundle verify', context, output, ({ emit }) =>
      bundle.verify({ emit, signal: context.signal }),
    )
    const { getProblemsExitStatus, renderProblems } = await import('../problems.js')

    const status = getProblemsExitStatus(result.problems)
    if (await printStructured(result, output, context)) return status

    if (result.problems.length > 0) {
      context.err.write(renderProblems(result.problems, context.errPalette, () => undefined))
    } else {
      context.out.write(`bundle verified: ${result.checked} parts\n`)
    }

    return status
  },
})

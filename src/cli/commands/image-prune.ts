import { defineCommand } from '../command.js'
import { outputFlag, printStructured } from '../output/format.js'

export const imagePrune = defineCommand({
  path: 'image prune',
  summary: 'Empty the cache of images that this computer has pulled',
  about:
    'Labs pull their images through a cache on this computer. What no pull has used for 30 days is deleted when a lab starts; this command deletes everything. Machines keep their images, and loaded images stay.',
  flags: [
    { flags: '--dry-run', about: 'Only show how much space it occupies' },
    outputFlag(['text', 'json', 'yaml']),
  ],
  examples: [{ run: 'quorate image prune --dry-run', comment: 'how much space it would free' }],
  changes: 'The cache of this computer. No cluster.',
  exits: [0, 1],
  run: async ({ flags }, context) => {
    const [operations, { formatMemorySize }] = await Promise.all([
      context.load.operations(),
      import('../../drill/report/format.js'),
    ])
    const result = await operations.pruneImages({ dryRun: flags.dryRun === true })
    if (await printStructured(result, flags.output, context)) return 0

    if (result.bytes === 0) {
      context.out.write('The cache has no images.\n')
    } else if (flags.dryRun) {
      context.out.write(
        `${formatMemorySize(result.bytes)} of images. To delete them: quorate image prune\n`,
      )
    } else {
      context.out.write(`Deleted ${formatMemorySize(result.bytes)} of images.\n`)
    }

    return 0
  },
})

import { dryRunFlag } from '../apply-result.js'
import { fileFlag, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { outputFlag } from '../output/format.js'

export const imageRemove = defineCommand({
  path: 'image remove',
  summary: 'Delete loaded images from all nodes',
  about:
    'Refuses to delete an image that a pod or a pod template needs, because pods could not start without a registry.',
  arguments: [
    {
      name: 'image',
      about: 'A name that quorate image list shows',
      required: true,
      variadic: true,
    },
  ],
  flags: [
    fileFlag,
    { flags: '--force', about: 'Also delete images that pods or workloads need' },
    outputFlag(
      ['text', 'json', 'yaml', 'name', 'events'],
      'The images and the result on each node, or print events as JSON lines',
    ),
    dryRunFlag,
  ],
  examples: [
    { run: 'quorate image remove web:1.0', comment: 'after the rollout of the next version' },
  ],
  changes: 'The images on all nodes, and their copy in the state directory.',
  exits: [0, 1, 5, 130],
  run: async ({ args, flags }, context) => {
    const [{ withProgress }, { printImageChange }, operations] = await Promise.all([
      import('../progress/stream.js'),
      import('../image-result.js'),
      context.load.operations(),
    ])

    const file = resolveClusterFile(flags.file as string | undefined, context)
    const change = await withProgress('image remove', context, flags.output, (run) =>
      operations.removeImages(file, args, {
        ...run,
        signal: context.signal,
        force: flags.force === true,
      }),
    )

    const lines = change.images.map(({ name }) => `${name} is removed.`)
    return printImageChange(
      change,
      flags.output,
      context,
      lines.length > 0 ? lines : ['Already removed.'],
    )
  },
})

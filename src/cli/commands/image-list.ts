import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { outputFlag, printStructured } from '../output/format.js'

export const imageList = defineCommand({
  path: 'image list',
  summary: 'List the loaded images and the nodes that have them',
  arguments: [fileArgument],
  flags: [outputFlag(['text', 'json', 'yaml', 'name'])],
  examples: [{ run: 'quorate image list', comment: 'does every node have the images?' }],
  changes: 'Nothing.',
  readOnly: 'remote',
  exits: [0, 1, 130],
  run: async ({ args, flags }, context) => {
    const [{ withProgress }, { formatTable }, operations] = await Promise.all([
      import('../progress/stream.js'),
      import('../output/table.js'),
      context.load.operations(),
    ])

    const images = await withProgress('image list', context, flags.output, ({ emit }) =>
      operations.listImages(resolveClusterFile(args[0], context), { emit, signal: context.signal }),
    )
    if (await printStructured(images, flags.output, context)) return 0

    if (flags.output === 'name') {
      for (const { name } of images) context.out.write(`${name}\n`)
    } else if (images.length === 0) {
      context.err.write('No image is loaded. To load one: quorate image load ARCHIVE\n')
    } else {
      context.out.write(
        formatTable(
          ['NAME', 'DIGEST', 'SIZE', 'NODES', 'NOT ON'],
          images.map(({ name, digest, sizeBytes, present, missing, unknown }) => [
            name,
            digest.slice(0, 19),
            `${(sizeBytes / 1024 ** 2).toFixed(1)} MiB`,
            `${present.length}/${present.length + missing.length + unknown.length}`,
            [...missing, ...unknown.map((node) => `${node} (no response)`)].join(', ') || undefined,
          ]),
        ),
      )
    }

    return 0
  },
})

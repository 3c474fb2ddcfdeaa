import { dryRunFlag } from '../apply-result.js'
import { fileFlag, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { outputFlag } from '../output/format.js'

export const imageLoad = defineCommand({
  path: 'image load',
  summary: 'Put images on all nodes, without a registry',
  about:
    'Reads an OCI or Docker archive, which may be compressed with gzip. A name is looked up in Docker, then in podman, then in its registry. The kubelet does not delete these images, and nodes that join later get them too. Images of the cluster itself are never replaced.',
  arguments: [
    {
      name: 'source',
      about: 'An archive, or the name of an image',
      required: true,
      variadic: true,
      completes: 'file',
    },
  ],
  flags: [
    fileFlag,
    { flags: '--name <image>', about: 'The name that pods use, instead of the one in the source' },
    outputFlag(
      ['text', 'json', 'yaml', 'name', 'events'],
      'The images and the result on each node, or print events as JSON lines',
    ),
    dryRunFlag,
  ],
  examples: [
    { run: 'quorate image load web.tar', comment: 'the result of docker save or podman save' },
    { run: 'quorate image load web:1.0', comment: 'an image that you have built on this computer' },
  ],
  changes:
    'The images on all nodes, and the state directory, which keeps a copy. Running pods keep their image.',
  exits: [0, 1, 5, 130],
  run: async ({ args, flags }, context) => {
    const [{ withProgress }, { printImageChange }, { plural }, operations] = await Promise.all([
      import('../progress/stream.js'),
      import('../image-result.js'),
      import('../../drill/report/format.js'),
      context.load.operations(),
    ])

    const file = resolveClusterFile(flags.file as string | undefined, context)
    const change = await withProgress('image load', context, flags.output, (run) =>
      operations.loadImages(file, args, {
        ...run,
        signal: context.signal,
        name: flags.name as string | undefined,
      }),
    )

    const { images, machines } = change
    const loadedNodes = machines.filter((machine) => !machine.problem)
    const nodeCount = `${loadedNodes.length < machines.length ? `${loadedNodes.length} of ` : ''}${plural(machines.length, 'node')}`
    const alreadyPrefix = machines.some((machine) => machine.changed || machine.problem)
      ? ''
      : 'already '
    const state =
      machines.length === 0
        ? 'is stored. The nodes get it when the cluster is built'
        : `is ${alreadyPrefix}on ${nodeCount}`

    return printImageChange(
      change,
      flags.output,
      context,
      images.map(({ name }) => `${name} ${state}.`),
    )
  },
})

// When quorate replaces etcd data or a manually edited file, it keeps the old copy on the machine
// ("sets it aside"). These commands list and delete those copies, and released local volumes.

import { problemError } from '../../model/problem.js'
import type { SetAsideList } from '../../operate/commands/set-aside-list.js'
import { dryRunFlag } from '../apply-result.js'
import { promptForClusterName, yesFlag } from '../ask-name.js'
import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import type { Context } from '../context.js'
import { outputFlag, printStructured } from '../output/format.js'

const kindLabels = {
  etcd: 'etcd data',
  files: 'replaced files',
  original: 'original, restored by leave',
}

const renderItems = async (items: SetAsideList['items']): Promise<string> => {
  const [{ formatTable }, { formatMemorySize }] = await Promise.all([
    import('../output/table.js'),
    import('../../drill/report/format.js'),
  ])

  const rows = items.map(({ machine, path, kind, sizeBytes, since }) => [
    machine,
    path,
    kindLabels[kind],
    formatMemorySize(sizeBytes),
    since.slice(0, 10),
  ])

  return formatTable(['MACHINE', 'PATH', 'CONTENT', 'SIZE', 'SINCE'], rows)
}

const renderVolumes = async (volumes: SetAsideList['volumes']): Promise<string> =>
  (await import('../draw/released-volumes.js')).renderVolumeTable(volumes)

/** Throws volume-not-released. */
const selectVolumes = (
  { volumes, unknown }: SetAsideList,
  names: readonly string[],
): SetAsideList['volumes'] => {
  const name = names.find((candidate) => !volumes.some((volume) => volume.name === candidate))
  if (name === undefined) return volumes.filter((volume) => names.includes(volume.name))

  const reason = `no released volume ${unknown.length > 0 ? 'that could be seen ' : ''}has this name`
  throw problemError('volume-not-released', { name, reason })
}

const loadSetAside = async (file: string | undefined, context: Context): Promise<SetAsideList> => {
  const list = await (await context.load.operations()).listSetAside(file, {
    emit: () => {},
    signal: context.signal,
  })
  for (const { machine, reason } of list.unknown) {
    context.err.write(`${machine} is not included: ${reason}\n`)
  }

  return list
}

export const setAsideList = defineCommand({
  path: 'set-aside list',
  summary: 'List replaced etcd data and files, and the local volumes of deleted claims',
  arguments: [fileArgument],
  flags: [outputFlag(['text', 'json', 'yaml'])],
  examples: [
    { run: 'quorate set-aside list', comment: 'after a recovery, a restore or --overwrite' },
  ],
  changes: 'Nothing.',
  exits: [0, 1, 130],
  run: async ({ args, flags }, context) => {
    const list = await loadSetAside(resolveClusterFile(args[0], context), context)
    if (!(await printStructured(list, flags.output, context))) {
      const tables = [
        ...(list.items.length > 0 ? [await renderItems(list.items)] : []),
        ...(list.volumes.length > 0 ? [await renderVolumes(list.volumes)] : []),
      ]
      context.out.write(tables.join('\n') || 'Found nothing that is set aside.\n')
    }

    return list.unknown.length === 0 ? 0 : 1
  },
})

export const setAsidePrune = defineCommand({
  path: 'set-aside prune',
  summary: 'Delete the etcd data and the files that are set aside, or a released volume',
  about:
    'Lists what it would delete, and asks for the name of the cluster. After a recovery, etcd data that is set aside can contain the only copy of a write. The original files of a host stay, because quorate leave puts them back. A released volume is deleted only if --volume names it.',
  arguments: [fileArgument],
  flags: [
    {
      flags: '--volume <name>',
      about: 'Delete this released volume, and nothing else. Can be repeated',
      kind: 'list',
    },
    outputFlag(['text', 'json', 'yaml'], 'What was deleted'),
    yesFlag,
    dryRunFlag,
  ],
  examples: [
    { run: 'quorate set-aside prune', comment: 'frees the space when you no longer need the data' },
    {
      run: 'quorate set-aside prune --volume pvc-0b5c2a1e-7d34-4f6a-9c81-3e2f5a7b9d10',
      comment: 'erases the data of a deleted claim',
    },
  ],
  changes: 'Deletes what is set aside on the machines. Nothing that the cluster uses.',
  exits: [0, 1, 2, 5, 130],
  run: async (input, context) => {
    const [{ withProgress }, operations] = await Promise.all([
      import('../progress/stream.js'),
      context.load.operations(),
    ])
    const file = resolveClusterFile(input.args[0], context)
    const list = await loadSetAside(file, context)

    const volumes = selectVolumes(list, (input.flags.volume as string[] | undefined) ?? [])

    let deleted: SetAsideList['items' | 'volumes'] = []
    // Never prune a host's original files: `quorate leave` restores them.
    const items = list.items.filter(({ kind }) => kind !== 'original')
    if (volumes.length + items.length > 0) {
      const table = volumes.length > 0 ? await renderVolumes(volumes) : await renderItems(items)
      const confirmation = await promptForClusterName(
        [table, `This deletes the above from the machines of ${list.cluster}.`],
        input,
        context,
      )

      deleted = await withProgress(
        'set-aside prune',
        context,
        input.flags.output,
        (run): Promise<typeof deleted> => {
          const options = { ...run, signal: context.signal }
          return volumes.length > 0
            ? operations.pruneVolumes(file, volumes, confirmation, options)
            : operations.pruneSetAside(file, items, confirmation, options)
        },
      )
    }

    if (!(await printStructured(deleted, input.flags.output, context))) {
      context.out.write(
        deleted.map(({ machine, path }) => `${machine}: deleted ${path}\n`).join('') ||
          'Found nothing to delete.\n',
      )
    }
    if (volumes.length > 0) return 0

    if (list.volumes.length > 0) {
      context.err.write('Released volumes stay. To delete one, add --volume NAME.\n')
    }

    return list.unknown.length === 0 ? 0 : 1
  },
})

import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { outputFlag, printStructured } from '../output/format.js'

export const etcdSnapshot = defineCommand({
  path: 'etcd snapshot',
  summary: 'Save all etcd data to a file on this computer',
  about:
    'Reads from the most up-to-date follower and verifies the checksum. Works without a quorum. If it fails, no incomplete file remains. Keep the file secret. It lacks the key of encrypted Secrets, so the command names that key. quorate restore reads it with the keys that this computer has.',
  arguments: [
    { name: 'target', about: 'File to write', required: true, completes: 'file' },
    fileArgument,
  ],
  flags: [outputFlag(['text', 'json', 'yaml'], 'Size, revision and checksum')],
  examples: [{ run: 'quorate etcd snapshot before-upgrade.db', comment: 'before a risky change' }],
  changes: 'Nothing on the cluster.',
  exits: [0, 1, 5, 130],
  run: async (input, context) => {
    const [{ withProgress }, operations] = await Promise.all([
      import('../progress/stream.js'),
      context.load.operations(),
    ])
    const [target = ''] = input.args
    const { output } = input.flags
    const file = resolveClusterFile(input.args[1], context)
    const snapshot = await withProgress('etcd snapshot', context, output, (run) =>
      operations.etcdSnapshot(file, target, { emit: run.emit, signal: context.signal }),
    )
    if (await printStructured(snapshot, output, context)) return 0

    const size = `${Math.ceil(snapshot.bytes / 1024 ** 2)} MiB`
    context.out.write(
      `${snapshot.path}: ${size} from ${snapshot.machine}, everything up to revision ${snapshot.revision}\nsha256 ${snapshot.sha256}\n`,
    )

    if (snapshot.encryption) {
      const { keys, path } = snapshot.encryption
      context.out.write(
        `Its Secrets need the key ${keys.join(' and ')}, which is not in this file. Keep ${path} too, or use quorate backup create, which includes it.\n`,
      )
    }

    return 0
  },
})

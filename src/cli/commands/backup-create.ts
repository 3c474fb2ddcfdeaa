import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { renderObservedBackupNotice } from '../draw/backup-notice.js'
import { formatElapsed } from '../duration.js'
import { encryptFlags, parseKeyFlags } from '../key-flags.js'
import { outputFlag, printStructured } from '../output/format.js'

export const backupCreate = defineCommand({
  path: 'backup create',
  summary: 'Save a cluster to one encrypted file',
  about:
    'The file holds everything that quorate restore needs: the etcd data, certificate authorities and keys, and the cluster file. It is encrypted in the age format. The data is read from an etcd follower, so clients are not affected. Volumes are not included. For a cluster that quorate only observes, it holds the etcd data and the keys and configuration of the machines, for a restore with etcdutl and kubeadm.',
  arguments: [fileArgument],
  flags: [
    {
      flags: '--to <directory>',
      about:
        'Where to write it: a directory, USER@HOST:DIR over SSH, or s3://BUCKET/DIR; default: the current directory',
    },
    ...encryptFlags,
    outputFlag(['text', 'json', 'yaml'], 'Name, size and content'),
  ],
  examples: [
    { run: 'quorate backup create prod.yaml --to /mnt/backups', comment: 'to a directory' },
    {
      run: 'quorate backup create prod.yaml --to backup@nas:prod --recipient age1...',
      comment: 'to another computer, for the holder of a key',
    },
    {
      run: 'quorate backup create prod.yaml --to s3://backups/prod',
      comment: 'to a bucket; quorate explain Q4119 lists the settings',
    },
  ],
  changes: 'Nothing on the cluster. Writes one file.',
  exits: [0, 1, 2, 5, 130],
  run: async (input, context) => {
    const [{ withProgress }, operations] = await Promise.all([
      import('../progress/stream.js'),
      context.load.operations(),
    ])
    const { output, to } = input.flags
    const file = resolveClusterFile(input.args[0], context)

    const backup = await withProgress('backup create', context, output, ({ emit }) =>
      operations.createBackup(file, {
        emit,
        signal: context.signal,
        to: typeof to === 'string' ? to : '.',
        ...parseKeyFlags(input),
      }),
    )

    if (await printStructured(backup, output, context)) return 0

    const { manifest, name, place: location, bytes, ms, keyFile } = backup
    const { objects, revision } = manifest.etcd
    context.out.write(
      `${location}/${name}: ${(bytes / 1024 ** 2).toFixed(1)} MiB, ${objects} objects up to revision ${revision}, in ${formatElapsed(ms)}\n`,
    )
    context.out.write(renderObservedBackupNotice(manifest))
    if (keyFile) {
      context.err.write(
        `The key in ${keyFile} opens it. Keep a copy of that file in another place.\n`,
      )
    }

    return 0
  },
})

import type { OpenBackup } from '../../operate/commands/open-backup.js'
import { applyFlags, goneFlag, parseGoneFlag, runApplyCommand } from '../apply-result.js'
import { promptForClusterName, yesFlag } from '../ask-name.js'
import { defineCommand } from '../command.js'
import { decryptFlags, parseKeyFlags } from '../key-flags.js'
import type { ApplyOptions } from '../operations.js'

const formatTime = (at: string): string => `${at.slice(0, 19).replace('T', ' ')} UTC`

/** Describes what would be lost, before the user confirms. */
export const renderRestoreWarning = ({
  name,
  cluster,
  manifest,
  present: currentData,
  target,
}: Pick<OpenBackup, 'name' | 'cluster' | 'manifest' | 'present'> & {
  target: Pick<OpenBackup['target'], 'cluster'>
}): string[] => {
  const { at, etcd, versions } = manifest
  const { kubernetesVersion } = target.cluster
  return [
    `${name}: ${etcd.objects} objects of ${cluster} from ${formatTime(at)}, up to revision ${etcd.revision}.`,
    ...(currentData
      ? [
          `${cluster} has ${currentData.objects} objects now, at revision ${currentData.revision}. Every change since ${formatTime(at)} will be lost.`,
          'The API is unavailable for about 30 seconds. Pods that are in the backup continue to run.',
        ]
      : [
          `No etcd member of ${cluster} responds. Its machines keep their previous data in another directory.`,
        ]),
    ...(kubernetesVersion === versions.kubernetes
      ? []
      : [
          `${cluster} will run Kubernetes ${kubernetesVersion}, as in its file. In the backup, it ran ${versions.kubernetes}.`,
        ]),
  ]
}

export const restore = defineCommand({
  path: 'restore',
  summary: 'Restore a cluster from a backup',
  about:
    'Installs the cluster on empty machines with the data, keys and certificates of the backup, or replaces the data of a running cluster. Before any change, shows what would be lost and asks for the name of the cluster.',
  arguments: [
    {
      name: 'backup',
      about:
        'A file of quorate backup create, an etcd snapshot, USER@HOST:FILE or s3://BUCKET/FILE; or the name of a cluster, for its latest backup, or of a backup on its control planes',
      required: true,
      completes: 'file',
    },
    { name: 'file', about: 'Cluster file to use instead of that in the backup', completes: 'file' },
  ],
  flags: [yesFlag, ...decryptFlags, goneFlag, ...applyFlags],
  examples: [
    { run: 'quorate restore prod', comment: 'the latest backup on its control planes' },
    {
      run: 'quorate restore /mnt/backups/prod-20261217T101502Z-1a2b3c4d.tar.gz.age',
      comment: 'after all machines were lost or reinstalled',
    },
    {
      run: 'quorate restore backup@nas:prod/prod-20261217T101502Z-1a2b3c4d.tar.gz.age --key backup-key.txt',
      comment: 'from a new computer',
    },
  ],
  changes:
    'All machines of the cluster. Each etcd member keeps its previous data in /var/lib/etcd/before-restore-TIME.',
  exits: [0, 1, 2, 4, 5, 130],
  run: async (input, context) => {
    const [{ withProgress }, operations] = await Promise.all([
      import('../progress/stream.js'),
      context.load.operations(),
    ])
    const [backup = '', file] = input.args
    const { signal } = context

    const openedBackup = await withProgress('restore', context, input.flags.output, ({ emit }) =>
      operations.openBackup(backup, file, {
        emit,
        signal,
        gone: parseGoneFlag(input),
        source: input.flags.source as ApplyOptions['source'],
        ...parseKeyFlags(input),
      }),
    )

    try {
      // Prompt before the progress view takes over the terminal.
      const confirmation = await promptForClusterName(
        renderRestoreWarning(openedBackup),
        input,
        context,
      )
      return await runApplyCommand(
        'restore',
        file ?? openedBackup.cluster,
        input,
        context,
        (operations, options) => operations.restore(openedBackup, confirmation, options),
        {
          describeOutcome: (cluster) =>
            `Restored ${cluster} to its state of ${formatTime(openedBackup.manifest.at)}`,
          next: [
            ['status', 'show the state of all machines'],
            ['set-aside list', 'show the etcd data that was replaced, if any'],
          ],
        },
      )
    } finally {
      await openedBackup.discard()
    }
  },
})

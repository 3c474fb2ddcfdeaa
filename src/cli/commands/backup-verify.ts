import type { RestoreTestResult } from '../../operate/commands/test-restore.js'
import { type CommandInput, defineCommand } from '../command.js'
import type { Context } from '../context.js'
import { renderObservedBackupNotice } from '../draw/backup-notice.js'
import { formatElapsed } from '../duration.js'
import { decryptFlags, parseKeyFlags } from '../key-flags.js'
import { createNotePrinter } from '../note-printer.js'
import { outputFlag, printStructured } from '../output/format.js'

const restoreInLab = async (
  backup: string,
  input: CommandInput,
  context: Context,
): Promise<RestoreTestResult> => {
  const [{ withProgress }, operations] = await Promise.all([
    import('../progress/stream.js'),
    context.load.operations(),
  ])

  return withProgress('backup verify', context, input.flags.output, (run) =>
    operations.testBackupRestore(backup, {
      ...run,
      signal: context.signal,
      source: 'auto',
      ...parseKeyFlags(input),
    }),
  )
}

export const backupVerify = defineCommand({
  path: 'backup verify',
  summary: 'Check that a backup is complete and can be opened',
  about:
    'Decrypts the whole file and compares everything in it with the checksums that were stored when it was created. With --restore, also builds the cluster of the backup in a lab on this computer, runs all health checks there and deletes the lab. The real cluster is not changed.',
  arguments: [
    {
      name: 'backup',
      about:
        'The file, USER@HOST:FILE or s3://BUCKET/FILE; or the name of a cluster, for its latest backup, or of a backup on its control planes',
      required: true,
      completes: 'file',
    },
  ],
  flags: [
    {
      flags: '--restore',
      about: 'Also restore it to lab machines on this computer; requires root',
    },
    ...decryptFlags,
    outputFlag(['text', 'json', 'yaml'], 'What is in it'),
  ],
  examples: [
    {
      run: 'quorate backup verify /mnt/backups/prod-20261217T101502Z-1a2b3c4d.tar.gz.age',
      comment: 'after it was copied',
    },
    {
      run: 'quorate backup verify --restore prod-20261217T101502Z-1a2b3c4d.tar.gz.age',
      comment: 'would it bring the cluster back?',
    },
  ],
  changes: 'Nothing on the cluster. With --restore, creates lab machines and deletes them.',
  exits: [0, 1, 2, 4, 130],
  run: async (input, context) => {
    const operations = await context.load.operations()
    const { output } = input.flags
    const [backup = ''] = input.args
    const restoreTest = input.flags.restore ? await restoreInLab(backup, input, context) : undefined
    const manifest =
      restoreTest?.manifest ??
      (await operations.verifyBackup(backup, parseKeyFlags(input), createNotePrinter(context)))
    if (await printStructured(restoreTest ?? manifest, output, context)) return 0

    const { cluster, at, etcd, versions } = manifest
    context.out.write(
      `Complete: ${cluster} on ${at.slice(0, 16).replace('T', ' ')} UTC, ${etcd.objects} objects up to revision ${etcd.revision}, Kubernetes ${versions.kubernetes}\n`,
    )
    context.out.write(renderObservedBackupNotice(manifest))
    if (restoreTest) {
      context.out.write(
        `Restored in a lab in ${formatElapsed(restoreTest.ms)}: all ${restoreTest.checks} checks passed. The lab is deleted.\n`,
      )
    }

    return 0
  },
})

import { runProcess } from '../machine/process.js'
import { problemError } from '../model/problem.js'
import { withParentDeathSignal } from './parent-death-signal.js'
import type { ReportAmount } from './progress.js'

/** tar counts in records of 20 blocks. */
const recordBytes = 10_240
const checkpointRecords = 4_000

/**
 * Runs tar for whole trees: it preserves owners, links, devices and file capabilities, which the
 * root file system needs. With GNU tar, it reports progress about every 40
 * MB. Throws command-failed with tar's output. A file that "changed" during archiving is not an
 * error: machines create links to files of the cache, which changes their inode. The content is
 * compared with its digest before, and again at import.
 */
export const runTar = async (
  args: readonly string[],
  totalBytes: number,
  reportProgress: ReportAmount,
  signal?: AbortSignal,
): Promise<void> => {
  const isGnu = (await runProcess(['tar', '--version'])).stdout.includes('GNU tar')
  const gnuFlags = [
    '--xattrs',
    '--xattrs-include=*',
    `--checkpoint=${checkpointRecords}`,
    '--checkpoint-action=echo=%u',
  ]

  const createFlags = args.includes('-cf')
    ? ['--format=posix', isGnu ? '--sort=name' : '--no-xattrs']
    : []
  const flags = ['--numeric-owner', ...createFlags, ...(isGnu ? gnuFlags : [])]
  reportProgress(0, totalBytes, 'bytes')

  const argv = withParentDeathSignal(['tar', ...flags, ...args])
  const result = await runProcess(argv, {
    name: 'tar',
    timeoutMs: 3_600_000,
    // Otherwise, the tar of macOS adds a file ._NAME for each file with attributes.
    env: { COPYFILE_DISABLE: '1' },
    allowFailure: true,
    ...(signal ? { signal } : {}),
    onLine: (line) => {
      const [, records] = /^tar: (\d+)$/.exec(line) ?? []
      if (records) {
        reportProgress(Math.min(totalBytes, Number(records) * recordBytes), totalBytes, 'bytes')
      }
    },
  })

  const isFileChangedWarning = isGnu && result.exit === 1 && args.includes('-cf')
  const errorLines = result.stderr
    .split('\n')
    .filter((line) => line !== '' && !/^tar: \d+$/.test(line))
  if (result.exit !== 0 && !isFileChangedWarning) {
    throw problemError('command-failed', {
      command: `tar ${args.join(' ')}`,
      exit: result.exit,
      stderr: errorLines.join('\n').slice(-600),
    })
  }

  reportProgress(totalBytes, totalBytes, 'bytes')
}

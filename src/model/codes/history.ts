import type { CodeEntries } from '../problem.js'

/** Recorded runs on disk: Q69. */
export const historyCodes = {
  'Q6901 no-recorded-run': {
    title: 'No recorded drill',
    message: '{directory} contains no recorded drill: {reason}',
    remedy: 'name the directory that quorate drill printed; it contains run.json',
    explain: `A drill records everything in its run directory: run.json, and for each fault the
client operations, watch events, final states and timeline. quorate judge and --compare read this
directory.`,
    exit: 2,
  },
  'Q6902 record-damaged': {
    title: 'Damaged record',
    message: '{file} line {line} is not a valid record: {reason}',
    remedy: 'run quorate judge DIR on an unmodified copy of the run directory',
    explain: `Records have one JSON object per line. Only the last line may be incomplete, which
happens when a drill is killed. Any other invalid line means that the file was modified or that the
disk is failing.

quorate gives no verdict on incomplete records, because it could miss a lost write.`,
    exit: 1,
  },
  'Q6903 record-version-unsupported': {
    title: 'Unsupported record version',
    message: '{file} has format version {found}; this release of quorate reads version {known}',
    remedy: 'use the release of quorate that wrote it; run.json contains its version',
    explain: `The format of recorded drills has a version, so that quorate never misreads a record
of another release.`,
    exit: 2,
  },
  'Q6904 record-not-written': {
    title: 'Cannot write the record',
    message: 'cannot write {file}: {reason}',
    remedy: 'free some disk space, or choose a directory on another disk, and run the drill again',
    explain: `Without its record a drill cannot be evaluated, so it stops. quorate reverts the
current fault; quorate heal reverts anything that remains.`,
    exit: 1,
  },
} satisfies CodeEntries

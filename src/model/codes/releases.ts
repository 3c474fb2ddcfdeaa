import type { CodeEntries } from '../problem.js'

/** Problems with files and state from earlier quorate releases. */
export const releaseCodes = {
  'Q1902 former-timing-profile': {
    title: 'Previous timing profile',
    message: 'the timing profile {found} is another name for {profile}',
    remedy: 'write timing: {profile}',
    explain: `In an earlier version of quorate, the profile guide had the slow settings of common
tutorials. A cluster with this profile gets the settings of standard, which detect failures sooner.
quorate plan shows what changes.`,
    exit: 2,
  },
  'Q4391 state-not-migrated': {
    title: 'Cannot convert the state directory',
    message: 'cannot convert {path}, which an earlier version of quorate wrote: {reason}',
    remedy: 'correct this, then run the command again',
    explain: `The first command that finds the state of an earlier version moves its files to their
current locations. It deletes nothing, and the next command continues where it stopped. It needs
permission to write to the state directory, and some free space.`,
    exit: 1,
  },
  'Q4392 bundle-archive-lacks-parts': {
    title: 'Bundle archive is incomplete',
    message:
      '{path} is from another version of quorate and is missing {parts}, which cannot be built here: {reason}',
    remedy:
      'import it on a computer with access to the internet, then run there: quorate bundle export bundle.tar',
    explain: `quorate takes all binaries from such an archive that have the required version, and
downloads or compiles only the others. The content of the archive stays in the cache.`,
    exit: 1,
  },
} satisfies CodeEntries

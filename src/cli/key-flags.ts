import type { BackupKeys } from '../backup/keys.js'
import type { CommandInput, FlagSpec } from './command.js'

const passphraseFlag: FlagSpec = {
  flags: '--passphrase-file <file>',
  about: 'File whose first line is the passphrase',
}

export const encryptFlags: readonly FlagSpec[] = [
  {
    flags: '--recipient <keys>',
    about:
      'Public keys (age1...), comma-separated, instead of the key of this computer; any of them opens the backup, as do the keys of the cluster',
  },
  passphraseFlag,
]

export const decryptFlags: readonly FlagSpec[] = [
  {
    flags: '--key <file>',
    about: 'File with the secret key (AGE-SECRET-KEY-...); default: the keys on this computer',
  },
  passphraseFlag,
]

export const parseKeyFlags = ({
  flags: { recipient, key, passphraseFile },
}: CommandInput): BackupKeys => ({
  ...(typeof recipient === 'string'
    ? { recipients: recipient.split(',').map((publicKey) => publicKey.trim()) }
    : {}),
  ...(typeof key === 'string' ? { identityFile: key } : {}),
  ...(typeof passphraseFile === 'string' ? { passphraseFile } : {}),
})

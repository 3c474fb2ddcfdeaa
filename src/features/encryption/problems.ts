import type { CodeEntries } from '../../model/problem.js'

/** Problems with the encryption of Secrets at rest. */
export const encryptionCodes = {
  'Q4522 encryption-change-unsafe': {
    title: 'Data would become unreadable',
    message: 'with the new encryption configuration, {reason}',
    remedy: '{next}',
    explain: `The first provider of a resource encrypts, and all of them decrypt. Without a
configuration, there is only identity. API servers restart one at a time, so change the provider or
key in separate steps, and apply each:

  1. Add the new one after the current one.
  2. Move the new one to the first position.
  3. Write all objects again: quorate kubectl get secrets -A -o json | quorate kubectl replace -f -
  4. Remove the previous one. If only identity is left, you can remove the file.`,
    exit: 2,
  },
  'Q7101 encryption-keys-outdated': {
    title: 'Outdated Secret encryption keys',
    message: 'this control plane has newer Secret encryption keys than {path}; nothing was changed',
    remedy: 'fetch them: quorate adopt {address}',
    explain: `Another operator has changed the keys, or the state directory is an older copy. With
the keys of this computer, the API servers could not read the stored Secrets. For a lab, copy
/etc/kubernetes/encryption-keys.json from the machine.`,
    exit: 1,
  },
  'Q7102 encryption-keys-missing': {
    title: 'Secret encryption keys missing',
    message: 'the cluster encrypts its Secrets, and {path} does not exist; nothing was changed',
    remedy: 'fetch the keys from a control plane with quorate adopt USER@HOST, or restore a backup',
    explain: `A new key could not read the stored Secrets. Each control plane has the keys in
/etc/kubernetes/encryption-keys.json, and so does each backup.`,
    exit: 1,
  },
  'Q7103 encryption-keys-in-use': {
    title: "Secrets need quorate's keys",
    message:
      "Secrets are encrypted with quorate's keys, which are missing from your encryption-provider-config; nothing was changed",
    remedy:
      'first apply a file without your flag and with spec.security.encryptSecrets: false, which decrypts them. Then add your flag',
    explain:
      "An API server has one configuration for encryption. With yours, it could not read what it has written with quorate's.",
    exit: 1,
  },
  'Q7104 own-encryption-in-use': {
    title: 'Secrets need your keys',
    message:
      "quorate's encryption would replace your encryption-provider-config ({where}); nothing was changed",
    remedy:
      'keep your flag encryption-provider-config in the cluster file, so that the encryption stays yours',
    explain: `With quorate's keys, the API servers could not read the Secrets that yours have
encrypted. To change to quorate's keys, put the provider identity first in your configuration, write
all Secrets again, and apply a file without your flag and with spec.security.encryptSecrets: false.
Then set that field to true.`,
    exit: 1,
  },
  'Q7105 secret-not-rewritten': {
    title: 'A Secret cannot be rewritten',
    message: 'the Secret {secret} could not be rewritten: {reason}',
    remedy:
      'remove the cause, often an admission webhook or policy, and run the same command again',
    explain: `A Secret gets another key when it is written. Until all have it, the API servers keep
the previous key too, so every Secret stays readable.`,
    exit: 1,
  },
  'Q7106 secrets-not-encrypted': {
    title: 'No encryption key to rotate',
    message: 'quorate has no encryption key for the Secrets of {cluster}, because {reason}',
    remedy:
      'to encrypt them with a key of quorate, set spec.security.encryptSecrets to true and run {apply}',
    explain:
      'quorate replaces only its own key. It never changes your own encryption-provider-config.',
    exit: 1,
  },
  'Q7107 keys-changed-during-backup': {
    title: 'Keys changed during a backup',
    message:
      'the Secret encryption keys changed while the backup was being created, so it was not saved',
    remedy: 'create the backup again when the other command has finished',
    explain: 'A backup must contain the keys of all Secrets in its snapshot.',
    exit: 1,
  },
  'Q7108 snapshot-key-unknown': {
    title: 'Key of a snapshot unknown',
    message:
      'Secrets in {name} are encrypted with the key {key}, which this computer does not have; nothing was changed',
    remedy:
      'restore it from a computer that operated the cluster at that time, or restore a backup',
    explain:
      'A backup contains the keys of its Secrets. An etcd snapshot does not, so the state directory keeps previous keys.',
    exit: 1,
  },
} satisfies CodeEntries

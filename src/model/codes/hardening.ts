import type { CodeEntries } from '../problem.js'

/** Q178 and Q71: the hardened profile, and the keys of Secrets. */
export const hardeningCodes = {
  'profile-needs-machines': {
    title: 'No hardened profile for a hosted control plane',
    message: 'the hardened profile needs control planes on machines, and this one is hosted',
    remedy: 'remove spec.security.profile, and set the flags that you need in spec.controlPlane',
    explain: `The control planes keep the audit log on their disks, and the keys of Secrets for other operators and for backups. The pods of
a hosted control plane can do neither. Their host cluster can have the profile.`,
    exit: 2,
  },
  'profile-partly-replaced': {
    title: 'A flag replaces a part of the hardened profile',
    message: 'your flag {flag} of the API server replaces {what} of the hardened profile',
    remedy: 'make sure that your setting protects the cluster as well, or remove the flag',
    explain: 'Your own flags always win. The other parts of the profile still apply.',
    exit: 2,
  },
  'encryption-keys-outdated': {
    title: 'Outdated keys for Secrets',
    message: 'this control plane has newer keys for Secrets than {path}; nothing was changed',
    remedy: 'fetch them: quorate adopt {address}',
    explain: `Another operator has changed the keys, or the state directory is an older copy. With the keys of this computer, the API
servers could not read the stored Secrets. For a lab, copy /etc/kubernetes/encryption-keys.json from the machine.`,
    exit: 1,
  },
  'encryption-keys-missing': {
    title: 'Keys for Secrets missing',
    message: 'the cluster encrypts its Secrets, and {path} does not exist; nothing was changed',
    remedy: 'fetch the keys from a control plane with quorate adopt USER@HOST, or restore a backup',
    explain: `A new key could not read the stored Secrets. Each control plane has the keys in /etc/kubernetes/encryption-keys.json, and
so does each backup.`,
    exit: 1,
  },
  'encryption-keys-in-use': {
    title: "Secrets need quorate's keys",
    message:
      'Secrets are encrypted with the keys of the hardened profile, which your encryption-provider-config lacks; nothing was changed',
    remedy: 'first use a file without the profile and without your flag, which decrypts them. Then add both',
    explain: "An API server has one configuration for encryption. With yours, it could not read what it has written with quorate's.",
    exit: 1,
  },
  'own-encryption-in-use': {
    title: 'Secrets need your keys',
    message: 'the hardened profile would replace your encryption-provider-config ({where}); nothing was changed',
    remedy: 'keep your flag encryption-provider-config in the cluster file; the profile then leaves the encryption to you',
    explain: `With quorate's keys, the API servers could not read the Secrets that yours have encrypted. To change to quorate's keys, put
the provider identity first in your configuration, write all Secrets again, and apply a file without your flag and without the
profile. Then add the profile.`,
    exit: 1,
  },
  'secret-not-rewritten': {
    title: 'A Secret cannot be written again',
    message: 'the Secret {secret} could not be written again: {reason}',
    remedy: 'remove the cause, often an admission webhook or policy, and run the same command again',
    explain: `A Secret gets another key when it is written. Until all have it, the API servers keep the previous key too, so every Secret
stays readable.`,
    exit: 1,
  },
  'secrets-not-encrypted': {
    title: 'No key to replace',
    message: 'quorate has no key for the Secrets of {cluster}, because {reason}',
    remedy: 'to encrypt them with a key of the profile, set spec.security.profile to hardened and run {apply}',
    explain: 'quorate replaces only the key of the hardened profile. It never changes your own encryption-provider-config.',
    exit: 1,
  },
  'keys-changed-during-backup': {
    title: 'Keys changed during a backup',
    message: 'the keys for Secrets changed while the backup was made, so it was not saved',
    remedy: 'create the backup again when the other command has ended',
    explain: 'A backup must contain the keys of all Secrets in its snapshot.',
    exit: 1,
  },
  'snapshot-key-unknown': {
    title: 'Key of a snapshot unknown',
    message: 'Secrets in {name} are encrypted with the key {key}, which this computer does not have; nothing was changed',
    remedy: 'restore it from a computer that operated the cluster at that time, or restore a backup',
    explain: 'A backup contains the keys of its Secrets. A snapshot of etcd does not, so the state directory keeps former keys.',
    exit: 1,
  },
  'external-ips-frozen': {
    title: 'Services with externalIPs',
    message: 'with the hardened profile, {names} keep their externalIPs, but cannot get others or be created again',
    remedy: 'use the type LoadBalancer, or add the flag disable-admission-plugins: DenyServiceExternalIPs for the API server',
    explain: `Whoever can set externalIPs can receive the traffic of all pods to any address. So the profile enables the admission plugin
DenyServiceExternalIPs.`,
    exit: 1,
  },
} satisfies CodeEntries

import type { CodeEntries } from '../problem.js'

/** Problems when creating, verifying or restoring backups. */
export const backupCodes = {
  'Q4111 backup-key-unusable': {
    title: 'Key for backups not usable',
    message: 'cannot use {key} for backups: {reason}',
    remedy:
      'pass a file created by age-keygen with --key, a file with the passphrase with --passphrase-file, or a public key (age1...) with --recipient',
    explain: `Backups are encrypted in the age format. Without --recipient or --passphrase-file,
quorate uses the key of this computer, backup-key.txt in its state directory, and the keys of the
cluster.

The public key (age1...) encrypts backups and is not secret. The secret key (AGE-SECRET-KEY-...)
decrypts them.`,
    exit: 2,
  },
  'Q4112 backup-key-wrong': {
    title: 'Wrong key for this backup',
    message: 'the key or passphrase cannot decrypt {name}',
    remedy: 'pass the key with which it was created: --key FILE, or --passphrase-file FILE',
    explain: `Without --key, quorate tries the keys in its state directory: backup-key.txt, and those
of clusters in backup-keys. While a control plane responds, quorate adopt fetches the key of its
cluster. Otherwise copy such a file from another computer, and pass it with --key.

Nobody can decrypt a backup without its key. Store a copy of the key separately from the backups and
the cluster.`,
    exit: 1,
  },
  'Q4123 backup-not-found': {
    title: 'Backup not found',
    message: 'there is no file {name}, and {reason}',
    remedy:
      'name a file, or a backup from quorate backup list CLUSTER. On a new computer, run quorate adopt HOST first',
    explain: `With the name of a cluster or of one of its backups, quorate looks on the control planes,
in spec.backup.folder and in the default directory. That needs only SSH, not the API.`,
    exit: 1,
  },
  'Q4113 backup-damaged': {
    title: 'Backup damaged',
    message: '{name} cannot be used: {reason}',
    remedy:
      'use another backup; quorate backup list shows them. Then check the disk or the copy of this one',
    explain: `The file ends early, or its content does not match its checksums. etcd would accept
incomplete data without an error, so quorate restores nothing from this file.`,
    exit: 1,
  },
  'Q4114 backup-too-new': {
    title: 'Backup of a newer version of quorate',
    message: '{name} has format version {version}, which this version of quorate does not support',
    remedy: 'use the version of quorate that created the backup, or a newer one',
    explain: `docs/reference/backup-format.md describes the format. quorate can read backups of all
earlier versions.`,
    exit: 1,
  },
  'Q4115 backup-place-unusable': {
    title: 'Cannot use the directory for backups',
    message: '{place}: {reason}',
    remedy:
      'check the directory, its free space and its permissions; for USER@HOST:DIR, that ssh USER@HOST works without a password prompt',
    explain: `quorate writes a backup to a temporary file and renames it when it is complete, so an
incomplete backup never has the name of a complete one.`,
    exit: 1,
  },
  'Q4119 backup-bucket-unusable': {
    title: 'Cannot use the bucket for backups',
    message: '{place}: {reason}',
    remedy:
      'check the bucket, AWS_ENDPOINT_URL, AWS_REGION and the credentials; quorate explain Q4119 lists all settings',
    explain: `quorate reads address and credentials for s3:// where other tools read them. The first
value found is used:
  credentials  AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN; or the profile AWS_PROFILE in ~/.aws/credentials
  server       AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL; or endpoint_url in the profile; default: Amazon S3
  region       AWS_REGION, AWS_DEFAULT_REGION; or region in the profile; default: us-east-1
  CAs          AWS_CA_BUNDLE; or ca_bundle in the profile; default: those of this computer
  proxy        HTTPS_PROXY, unless NO_PROXY names the server

A backup appears in the bucket only when it is complete.`,
    exit: 1,
  },
  'Q4120 backup-file-missing': {
    title: 'Control plane file missing from the backup',
    message:
      'cannot read {path}, which the API server flag {flag} refers to; no backup was created',
    remedy: 'put the file on all control planes, or correct spec.controlPlane.extraArgs',
    explain: `A backup contains the files that your API server flags refer to. Without the keys in
encryption-provider-config, for example, nobody could read the Secrets in the backup.`,
    exit: 1,
  },
  'Q4116 backup-of-another-cluster': {
    title: 'Backup of another cluster',
    message:
      '{name} is a backup of {backup}, with other certificate authorities than the cluster {cluster}; nothing was changed',
    remedy:
      'choose a backup of this cluster. To build the cluster of the backup, use its own machines or empty ones',
    explain: `A restore replaces all data of a cluster. With data and keys of another cluster, every
node and user would lose access.

If the cluster was created again under the same name, its older backups belong to the previous
one.`,
    exit: 1,
  },
  'Q4121 restore-unfinished': {
    title: 'Restore not finished',
    message:
      'a restore was interrupted: some machines have stopped for the data of the backup, others may have the previous data; nothing was changed',
    remedy: 'restore again: quorate restore {backup}',
    explain: `A restore stops all control planes before it replaces their data. If it is interrupted
in between, quorate does not start the stopped machines: they would create a second etcd cluster.

The restore can run again, also with another backup of the cluster. The previous data of each
machine stays in /var/lib/etcd/before-restore-TIME.`,
    exit: 1,
  },
  'Q4122 restore-incomplete': {
    title: 'Restore not completed',
    message: '{claim}: failed. {evidence}',
    remedy: 'quorate {next}',
    explain: `A restore was interrupted. Some machines may still have the previous data, or run pods
that are not in the backup.

While some machines have the previous data, only another quorate restore can continue. After that,
quorate apply (in a lab: quorate up) completes the restore.`,
    exit: 4,
  },
  'Q4117 backup-version-unsupported': {
    title: 'Backup needs another version',
    message:
      '{name} contains data of {program} {have}, which {program} {want} cannot read; nothing was changed',
    remedy:
      'restore it with the version of quorate that created it ({quorate}), then upgrade the cluster. If you gave a cluster file, first check spec.kubernetesVersion in it',
    explain: `etcd and the API server can read data of their own minor version and of the previous
one.`,
    exit: 1,
  },
  'Q4118 backup-not-proven': {
    title: 'Test restore failed',
    message: '{name} was restored on this computer, but {reason}',
    remedy:
      'create a new backup and test it too. If it fails the same way, report the error with both messages',
    explain: `quorate backup verify --restore builds the cluster of the backup in a lab on this
computer and runs all health checks there. A backup that passes can replace the cluster after a
total loss.

The real cluster was not touched, and the lab was deleted.`,
    exit: 4,
  },
} satisfies CodeEntries

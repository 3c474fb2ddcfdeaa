import type { CodeEntries } from '../problem.js'

/** Q437: restoring etcd snapshots, alone or as part of a backup. */
export const snapshotCodes = {
  'Q4371 snapshot-needs-cluster': {
    title: 'Cluster of a snapshot not named',
    message: '{name} is an etcd snapshot, which has no cluster file; nothing was changed',
    remedy: 'add the cluster file or the name of the cluster: quorate restore {name} FILE',
    explain: `A backup describes its cluster. A snapshot of quorate etcd snapshot or etcdctl
snapshot save has only the etcd data.`,
    exit: 2,
  },
  'Q4372 snapshot-needs-keys': {
    title: 'No keys for a snapshot',
    message:
      '{name} is an etcd snapshot without keys, and this computer does not have those of {cluster}; nothing was changed',
    remedy:
      'fetch the keys from a control plane with quorate adopt USER@HOST, or restore a backup, which contains them',
    explain: `Nodes, users and service accounts in the snapshot depend on the certificate
authorities of the cluster. With new ones, all of them would lose access.`,
    exit: 1,
  },
  'Q4373 snapshot-of-another-cluster': {
    title: 'Snapshot of another cluster',
    message:
      '{name} has the data of a cluster with another certificate authority than {cluster}; nothing was changed',
    remedy:
      'choose a snapshot of this cluster. If another operator has replaced its CAs, first run quorate adopt USER@HOST',
    explain: `quorate compares the ConfigMap kube-root-ca.crt in the snapshot with the certificate
authority of the cluster, and with those that quorate certs rotate-ca has replaced.`,
    exit: 1,
  },
  'Q4374 snapshot-not-identified': {
    title: 'Origin of a snapshot unknown',
    message:
      'cannot tell whether {name} is a snapshot of {cluster}: its ConfigMap kube-root-ca.crt is encrypted or missing',
    remedy:
      'continue only if you know that it is, and that the control planes still have the keys that encrypted it',
    explain: `quorate recognises the cluster of a snapshot by this ConfigMap. With encryption at
rest for ConfigMaps, only the API server can read it. A backup of quorate backup create names its
cluster and contains these keys.`,
    exit: 1,
  },
  'Q4375 snapshot-unreadable': {
    title: 'Snapshot not usable',
    message: '{name} cannot be restored: {reason}; nothing was changed',
    remedy: 'use another snapshot or backup of this cluster',
    explain: `quorate starts etcd on this computer with a copy of the data, in the version that the
cluster runs. etcd cannot read the data of a newer minor version.`,
    exit: 1,
  },
  'Q4376 snapshot-too-large': {
    title: 'Data too large for the etcd quota',
    message:
      'the objects in {name} need {size} MiB, and the etcd quota is {quota} MiB: the restored cluster would accept no writes; nothing was changed',
    remedy:
      'restore an older backup, or delete objects from a copy of this one: quorate explain Q4376 shows how',
    explain: `The backup was created when etcd was full. quorate has compacted and defragmented a
copy, but the objects themselves fill the quota. To delete some of them, for example all events, on
a computer that only you use:
  age --decrypt -i backup-key.txt BACKUP | tar xz etcd.db
  etcdutl snapshot restore etcd.db --data-dir copy
  etcd --data-dir copy --quota-backend-bytes 8589934592 &
  etcdctl del --prefix /registry/events/
  etcdctl snapshot save smaller.db
  quorate restore smaller.db FILE`,
    exit: 1,
  },
  'Q4377 snapshot-nearly-full': {
    title: 'Restored data nearly fills etcd',
    message:
      'the objects in {name} need {size} MiB, and the etcd quota is {quota} MiB: the restored cluster may soon reject writes',
    remedy: 'after the restore, delete objects that are not needed, and run quorate etcd defrag',
    explain: `The restored cluster accepts writes. quorate check fails until the database needs less
than 80 % of the quota.`,
    exit: 1,
  },
  'Q4378 snapshot-is-no-backup': {
    title: 'Snapshot instead of a backup',
    message: '{name} is an etcd snapshot, without the keys and the description that a backup has',
    remedy:
      'quorate restore {name} FILE checks it before it asks for confirmation. To create a backup: quorate backup create',
    explain: `quorate backup verify tests that one file can bring a cluster back. A snapshot also
needs the keys on this computer.`,
    exit: 2,
  },
} satisfies CodeEntries

import type { CodeEntries } from '../problem.js'

/** Q84: backups of observed clusters. */
export const observedBackupCodes = {
  'Q8401 backup-of-observed-cluster': {
    title: 'Backup of an observed cluster',
    message:
      '{name} is the backup of a cluster that quorate only observed, so it has no cluster file to build machines from',
    remedy:
      'extract it and restore it with etcdutl and kubeadm; quorate explain Q8401 has the steps',
    explain: `The backup has the etcd data, and the keys and the configuration of the machines. To
extract it:
  age --decrypt -i KEY BACKUP | tar xz

quorate backup create names the file with the key. Then:
  machines/NAME.tar.gz  holds /etc/kubernetes and the files of the balancer. On a new host: tar -C / -xzf NAME.tar.gz
  etcd.db               is a snapshot. Stop all API servers and etcd members, and on every member run
                        etcdutl snapshot restore etcd.db, with its name, peers and a new data directory

If quorate has taken the cluster over since, it restores the snapshot itself:
  quorate restore etcd.db FILE`,
    exit: 2,
  },
  'Q8402 backup-without-keys': {
    title: 'Keys not read',
    message: 'the keys of the cluster could not be read from any control plane: {reason}',
    remedy: 'make one control plane reachable over SSH; quorate status shows which respond',
    explain: `This computer does not store the certificate authorities of an observed cluster, or
the keys of its Secrets. The etcd data alone does not bring a cluster back, so no backup was
written.`,
    exit: 1,
  },
} satisfies CodeEntries

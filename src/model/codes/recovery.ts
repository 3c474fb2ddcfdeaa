import type { CodeEntries } from '../problem.js'

/** Q410: recovery from a lost etcd quorum (quorate recover). */
export const recoveryCodes = {
  'Q4101 name-not-confirmed': {
    title: 'Name of the cluster not confirmed',
    message: 'this needs the name of the cluster, {cluster}, but got {given}; nothing was changed',
    remedy: 'type the name when asked, or add --yes {cluster} in a script',
    explain: `Some commands replace or delete data of a cluster. They show what would be lost and
ask for the name of the cluster, so that they never run on the wrong one.`,
    exit: 2,
  },
  'Q4102 etcd-has-quorum': {
    title: 'etcd has a quorum',
    message: 'etcd of {cluster} has a quorum, so there is nothing to recover; nothing was changed',
    remedy:
      'see which members are down: quorate etcd status. Bring back one that lost its data with quorate machine replace NAME, and finish an interrupted recovery with {apply}',
    explain: `quorate recover starts a new etcd cluster from the data of one member. Use it only
after a majority of the members was permanently lost. Otherwise it could delete data that the other
members have.

While a majority is running, a lost member can copy the data from the others.`,
    exit: 1,
  },
  'Q4103 etcd-members-stopped': {
    title: 'Enough etcd members have their data',
    message:
      '{names} still have their data, and {quorum} of {members} members are enough: nothing was lost and nothing was changed',
    remedy:
      'start them: {apply}. If they run, read their log: quorate ssh {first} -- "tail -n 20 /var/log/pods/kube-system_etcd-*/*/*.log"',
    explain: `After a power failure of all machines, etcd continues automatically when a majority of
its members is running.

If the members run without a quorum, they cannot reach each other. Typical causes are a firewall,
expired certificates and wrong clocks. A recovery would not help, and would only delete data.`,
    exit: 1,
  },
  'Q4104 etcd-data-gone': {
    title: 'No etcd data left',
    message: 'no member of {cluster} has data that etcd can use: {reason}',
    remedy:
      'restore a backup: quorate restore BACKUP. If a machine that is off may still have its data, start it and try again',
    explain: `A recovery needs the data of at least one member. quorate copies the data of each
member and starts etcd with the copy, so it detects data that etcd cannot use before it changes
anything.`,
    exit: 1,
  },
  'Q4106 etcd-data-not-examined': {
    title: 'Data of an etcd member not inspected',
    message:
      'its etcd data may be the newest, but cannot be inspected: {reason}; nothing was changed',
    remedy:
      'correct the cause, for example free space on the disk, and run the command again. If the data is lost for good, switch the machine off',
    explain: `A recovery uses the newest data of all members. quorate copies the data of each member
on its own disk and starts etcd with the copy. If this is not possible, it does not continue with
the data of another member, because that could be older.

The directories before-recovery and before-restore-TIME in /var/lib/etcd contain data of previous
clusters. If you no longer need them, delete them with quorate set-aside prune.`,
    exit: 1,
  },
  'Q4105 etcd-is-external': {
    title: 'Your own etcd',
    message:
      'the etcd of {cluster} is your own (spec.etcd.external), and quorate does not change its members or data',
    remedy:
      'to save its data, use quorate etcd snapshot FILE; to restore or repair it, the tools with which you operate that etcd, for example etcdutl snapshot restore',
    explain: `quorate does not recover or restore an external etcd, because other clients may use it
too. So it creates no backup that only quorate restore could use.`,
    exit: 1,
  },
} satisfies CodeEntries

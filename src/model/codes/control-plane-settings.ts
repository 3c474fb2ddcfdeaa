import type { CodeEntries } from '../problem.js'

/** Q174 and Q452: flags, files and patches of the control plane and of etcd. */
export const controlPlaneSettingCodes = {
  'Q1740 invalid-flag-file': {
    title: 'Invalid file for the control plane',
    message: '{path}:{line}:{column}: {reason}',
    remedy: 'correct that file',
    explain: `quorate checks the syntax and the kind of each policy, configuration and patch, and
the fields on which the cluster depends. The component checks the rest when it starts. If it fails
then, its files are rolled back.`,
    exit: 2,
  },
  'Q1741 unusable-control-plane-setting': {
    title: 'Flag, file or patch cannot be used',
    message: '{field} cannot be used',
    remedy: '{reason}',
    explain: `Files are copied to /etc/kubernetes/quorate on each control plane, so their names must
differ. Patches have the names that kubeadm requires, and change only static pods. Kubernetes
components do not start with a feature gate that their version no longer has, and the API server
does not start with invalid OIDC flags.`,
    exit: 2,
  },
  'Q1742 health-checks-need-anonymous': {
    title: 'Health checks need anonymous requests',
    message:
      'with anonymous-auth=false, no API server would become ready: the kubelet and the load balancers check it without credentials',
    remedy:
      'remove the flag, and limit anonymous requests to the health checks: quorate explain Q1742',
    explain: `Name this file in spec.controlPlane.files.apiServer.authentication-config. All other
anonymous requests then fail.

  apiVersion: apiserver.config.k8s.io/v1
  kind: AuthenticationConfiguration
  anonymous:
    enabled: true
    conditions:
    - path: /livez
    - path: /readyz
    - path: /healthz`,
    exit: 2,
  },
  'Q1743 unusable-etcd-setting': {
    title: 'etcd setting cannot be used',
    message: '{field} cannot be used',
    remedy: '{reason}',
    explain: `Joining, backups, recovery and health checks depend on the addresses, the certificates
and the data directory of each member. So you cannot change these with flags.`,
    exit: 2,
  },
  'Q1744 even-members-allowed': {
    title: 'Even number of etcd members',
    message: '{count} etcd members survive the loss of {survives}, the same as {odd}. {cost}',
    remedy: 'use {odd} or {more} machines with the role etcd when you can',
    explain: `spec.etcd.allowEvenMembers accepts this number. etcd needs a quorum of floor(n/2)+1
members, so the last member adds a machine that can fail, and no tolerance. If the network splits
into equal halves, neither has a quorum.

With two members, the API stops while either is down, also during upgrades and other restarts of
etcd. If one is lost for good, you need quorate recover.`,
    exit: 2,
  },
  'Q4520 component-flag-rejected': {
    title: 'Unknown flag or invalid value',
    message: '{program} rejects this flag: {complaint}',
    remedy: 'correct or remove {field}',
    explain: `Before any machine changes, quorate lets the binaries of the bundle parse your flags
on this computer. They have the version that the cluster will run, so a flag that a new version has
removed stops the upgrade here.`,
    exit: 2,
  },
  'Q4521 etcd-quota-too-small': {
    title: 'etcd quota below the size of the data',
    message:
      'its etcd database has {sizeMiB} MiB. With the new quota of {quotaMiB} MiB, etcd would soon reject all writes',
    remedy:
      'raise quota-backend-bytes in spec.etcd.extraArgs, or delete objects and run quorate etcd defrag',
    explain:
      'A lower quota must leave a fifth of its space free. Without the flag, the quota is 4 GiB.',
    exit: 2,
  },
  'Q4523 backup-needs-keys': {
    title: 'Backup needs other encryption keys',
    message: 'the data of the backup may need {keys}, which {path} does not have',
    remedy: 'add that after the current providers, then run the same command again. {where}',
    explain: `A backup has the encryption configuration from the time it was created. The restored
cluster uses the file that the cluster file names, so that file must be able to read everything that
the previous one could.`,
    exit: 2,
  },
  'Q4524 etcd-disk-not-mounted': {
    title: 'etcd disk is not mounted',
    message: 'spec.etcd.ownDisk is set, but no file system is mounted at {folder}',
    remedy:
      'mount the disk there and add it to /etc/fstab. If the directory has data, copy that to the disk first, while the member is stopped',
    explain: `quorate does not format or mount disks. With spec.etcd.ownDisk, it changes nothing on
a machine whose disk is missing, and the member waits for the disk instead of using the root file
system.`,
    exit: 1,
  },
  'Q4525 etcd-data-hidden': {
    title: 'etcd data is hidden by a mount',
    message: 'the disk at {folder} has no data, and hides the data of the member below it',
    remedy:
      'unmount the disk and copy {folder}/member to it while the member is stopped, or let the member join again: quorate machine replace {machine}',
    explain: `A member that was running when the disk was mounted still uses the hidden files. After
its next restart, it would find no data. The hidden data is unchanged.`,
    exit: 1,
  },
  'Q4527 patch-rejected': {
    title: 'kubeadm cannot apply a patch',
    message: 'kubeadm cannot apply {path}: {complaint}',
    remedy: 'correct that file',
    explain: `Before any machine changes, quorate tries your patches in a dry run of kubeadm on this
computer.

kubeadm reads yes, no, on and off as booleans. Put them in quotes if you mean a string.`,
    exit: 2,
  },
} satisfies CodeEntries

import type { CodeEntries } from '../problem.js'

/** Problems while running the steps of a change: locks, etcd, kubeadm, rollouts and records. */
export const stepCodes = {
  'Q4001 unexpected-step-error': {
    title: 'Unexpected error in a step',
    message: 'unexpected error: {reason}',
    remedy:
      'run the same command again; it continues where it stopped. If it fails again, report the error with the archive that quorate report writes',
    explain: `This is a defect in quorate or a problem of this computer, not of your file. It is
safe to run the same command again: each step checks the current state first.

The journal is journal/lab-NAME.ndjson or journal/hosts-NAME.ndjson in the state directory
($QUORATE_STATE, by default /var/lib/quorate for root).`,
    exit: 1,
  },
  'Q4002 cluster-locked': {
    title: 'Another command is changing this cluster',
    message:
      '{user}@{host} has been running "quorate {verb}" on this cluster for {ageS} s (process {pid})',
    remedy: 'wait until it finishes, or stop it where it runs: kill -INT {pid}',
    explain: `Only one command at a time can change a cluster, because two changes together could
cost the quorum.

On this computer, the kernel releases the lock when the process exits. For other computers, the lock
on the hosts expires 90 seconds after its last renewal.

quorate status, check and plan need no lock.`,
    exit: 1,
  },
  'Q4005 cluster-locked-by-unknown': {
    title: 'An unknown command is changing this cluster',
    message: 'another quorate command is changing this cluster; the lock does not show which one',
    remedy: 'wait a moment and try again',
    explain: `The command may have started just now. If the message stays, somebody deleted the file
that describes the owner of the lock. To find the command:
  pgrep -af quorate

The lock itself is free when that command exits, or 90 seconds later on existing hosts.`,
    exit: 1,
  },
  'Q4003 interrupted': {
    title: 'Interrupted',
    message: 'stopped after {done} of {total} steps',
    remedy: 'run the same command again to continue',
    explain: `After the first Ctrl-C, running steps finish and no new step starts. The second Ctrl-C
stops immediately. Both are safe: each step checks the current state first.`,
    exit: 1,
  },
  'Q4004 steps-failed': {
    title: 'Steps failed',
    message: '{failed} of {total} steps failed; {notRun} steps that depend on them did not run',
    remedy: 'fix their errors and run the same command again; it continues where it stopped',
    explain: `Each failed step is listed with its own code, machine and next command. Steps that do
not depend on a failed step were completed.`,
    exit: 1,
  },
  'Q4011 machine-disk-too-small': {
    title: 'Not enough disk space',
    message: 'the disk with {folder} has {freeMiB} MiB free, but {needMiB} MiB are needed',
    remedy: 'free or add disk space on {machine}, then run the same command again',
    explain: `An etcd member stops when it cannot write, and the kubelet evicts pods when the disk
is nearly full.

To see what uses the space, for example in /var/lib: df -h /var/lib; du -xh --max-depth=2 /var/lib |
sort -h | tail`,
    exit: 1,
  },
  'Q4012 machine-unreachable': {
    title: 'Machine unreachable',
    message: 'no response over SSH at {address}: {reason}',
    remedy: '{start}. To test the connection: quorate ssh NAME true',
    explain: `quorate connects to every machine at its own address, not through the virtual IP, so
that it can repair a cluster whose endpoint is down. It uses OpenSSH with your ssh_config, agent and
jump hosts.`,
    exit: 5,
  },
  'Q4013 programs-missing': {
    title: 'Missing binaries',
    message: 'the machine does not have the binaries of this bundle',
    remedy: 'install them with {apply}, then run the same command again',
    explain: `Only quorate apply and quorate up install binaries on a machine. Another command needs
them to be there.`,
    exit: 1,
  },
  'Q4610 too-few-balancers-stay': {
    title: 'Too few load balancers stay',
    message:
      '{manager} needs {least} of its load balancers while the others leave, but this change keeps {staying}',
    remedy:
      'replace or remove one load balancer at a time; to use fewer than three, change spec.balancer first',
    explain: `Only a majority of the load balancers may hold the virtual IP. A new host for an
existing name joins after the previous one has left, and another spec.balancer takes effect after
machines have left. A load balancer with a new name joins first, so you can exchange all of them at
once in that way.`,
    exit: 1,
  },
  'Q4611 balancer-members-stuck': {
    title: 'The Corosync members cannot change',
    message: 'the load balancers do not reach the desired state: {reason}',
    remedy:
      'run corosync-quorumtool and journalctl -u corosync -u pacemaker on the load balancers, then run the same command again',
    explain: `quorate changes one vote at a time, and makes no change that would cost the majority.
A new load balancer gets its vote only after it has joined. If it does not join, allow UDP port 5405
between all load balancers. If a machine that is no longer in the file still takes part, turn it
off.`,
    exit: 1,
  },
  'Q4014 balancer-start-failed': {
    title: 'Load balancer did not start',
    message: '{units} did not start: {stderr}',
    remedy: 'read the log: quorate ssh {machine} -- journalctl -u haproxy -u keepalived -n 50',
    explain: `haproxy does not start if it cannot bind its port; keepalived does not start if its
interface does not exist. Usually another process uses the port of the endpoint on that machine.`,
    exit: 1,
  },
  'Q4015 etcd-data-lost': {
    title: 'etcd member lost its data',
    message:
      'this etcd member has lost data that it had acknowledged: {dataDir} was emptied or damaged',
    remedy:
      'check whether its disk is mounted: quorate ssh {machine} -- findmnt -T {dataDir}. If the data is lost: quorate machine replace {machine}',
    explain: `A member that restarts with an empty disk has lost its votes and acknowledged writes.
Under its old identity it could cause data loss, so quorate does not start it.

quorate machine replace removes the member and adds it again as a learner, which copies the data
from the other members. Check first that the data is really lost: a disk that is not mounted looks
the same.`,
    exit: 1,
  },
  'Q4016 kubeadm-failed': {
    title: 'kubeadm failed',
    message: '{what} failed: {output}',
    remedy:
      'read the kubelet log: quorate ssh {machine} -- journalctl -u kubelet -n 50. Then run the same command again',
    explain: `quorate uses kubeadm to write the static pods and the kubelet configuration, with
/etc/kubernetes/kubeadm.yaml. The message above is the output of kubeadm.`,
    exit: 1,
  },
  'Q4017 api-server-timed-out': {
    title: 'No API server ready',
    message: 'no API server responded to /readyz at its own address within {seconds} s',
    remedy:
      'read the log of a control plane: quorate ssh MACHINE -- "tail -n 20 /var/log/pods/kube-system_kube-apiserver-*/*/*.log"',
    explain: `An API server needs an etcd quorum. If etcd has no leader, no API server becomes
ready: compare the members with quorate status -o wide. On a slow computer, the containers may still
be starting; run the same command again to continue waiting.`,
    exit: 5,
  },
  'Q4018 checks-failed': {
    title: 'Checks failed',
    message: '{failed} of {total} checks still fail after {seconds} s',
    remedy: 'see which checks fail and why: quorate check',
    explain: `All steps finished, but the cluster does not match the file yet. quorate reports
success only when all checks pass. Each failed check names the machine, what was observed and the
next command.`,
    exit: 4,
  },
  'Q4020 etcd-quorum-at-risk': {
    title: 'etcd would lose its quorum',
    message:
      'this step stops the etcd member on {machine}, but only {healthy} of {members} members are healthy; the others must still form a quorum of {quorum}',
    remedy: 'repair the other members first: quorate check shows them',
    explain: `An etcd cluster of n members needs floor(n/2)+1 healthy members. quorate refuses every
step that would leave fewer.`,
    exit: 1,
  },
  'Q4021 etcd-membership-unchanged': {
    title: 'etcd membership change failed',
    message: '{what} failed within {seconds} s: {reason}',
    remedy:
      'check the members with quorate check, then run the same command again; it continues where it stopped',
    explain: `A new etcd member joins as a learner. It copies the data and does not vote until it
has caught up. Members join one at a time, and etcd rejects a change that could cost the quorum:

  unhealthy cluster          a member is down, or has been connected for less than 5 s
  too many learner members   another new member is still copying the data

To investigate:
  quorate check
  quorate ssh NAME -- journalctl -u quorate-etcd-join -u etcd -n 50`,
    exit: 1,
  },
  'Q4022 etcd-quorum-missing': {
    title: 'No etcd quorum',
    message: 'most etcd members do not respond, so the cluster accepts no changes',
    remedy:
      'start the machines whose members do not respond (quorate etcd status lists them). If their disks are lost: quorate recover',
    explain: `etcd needs a quorum: two of three members, or three of five. Without it, the API
cannot store anything, and members cannot join or leave. Members that start again with their data
restore the quorum by themselves.`,
    exit: 1,
  },
  'Q4023 external-balancer-unreachable': {
    title: 'Your load balancer does not reach an API server',
    message:
      'no API server responded through your load balancer at {endpoint} within {seconds} s: {reason}',
    remedy:
      'make it forward TCP connections to port 6443 of the control planes, then run the same command again; it continues where it stopped',
    explain: `With balancer: external, you operate the load balancer. quorate checks that the API
responds through it, that every machine can reach it, and that it uses every API server. quorate
cannot check its idle timeout.

Typical causes:
  - its health check uses plain HTTP or /healthz
  - it terminates TLS, which breaks client certificates
  - it keeps the source address, so a control plane cannot reach itself through it`,
    exit: 5,
  },
  'Q4024 external-etcd-unreachable': {
    title: 'External etcd unreachable',
    message:
      'the external etcd member at {endpoint} did not accept a TLS connection with your certificate: {reason}',
    remedy:
      'test it: etcdctl --endpoints https://{endpoint} --cacert CA --cert CERT --key KEY endpoint status',
    explain: `Before it changes anything, quorate connects to every endpoint in
spec.etcd.external.endpoints with caFile, certFile and keyFile. "unknown authority" or a missing SAN
is a certificate problem. A refused connection or a timeout is a problem of the network or of the
member.

If authentication is enabled in etcd, its JSON gateway rejects certificates with a common name. Use
a certificate without one.`,
    exit: 5,
  },
  'Q4025 external-etcd-too-old': {
    title: 'External etcd too old',
    message:
      'the external etcd member at {endpoint} runs {version}; Kubernetes needs {minimum} or newer',
    remedy: 'upgrade etcd one minor version at a time, then run the same command again',
    explain: `kubeadm rejects older versions. etcd 3.5 before 3.5.24 and 3.6 before 3.6.11 have
known defects that lose data or restore removed members. Use the latest patch release of your minor
version.`,
    exit: 1,
  },
  'Q4026 external-etcd-alarm': {
    title: 'External etcd has an alarm',
    message: 'the external etcd member at {endpoint} reports the alarm {alarm} of member {member}',
    remedy:
      'fix the cause first (etcdctl alarm list); for NOSPACE: compact, defragment, then etcdctl alarm disarm',
    explain: `With NOSPACE, etcd rejects writes. With CORRUPT, its members hold different data.
Kubernetes cannot run on such an etcd cluster.`,
    exit: 1,
  },
  'Q4027 external-etcd-without-quorum': {
    title: 'External etcd has no quorum',
    message:
      'cannot use the external etcd member at {endpoint}: {why} ({members} members, {quorum} are needed)',
    remedy: 'check all members: etcdctl endpoint status --cluster -w table',
    explain: `etcd needs a majority of its members for every write. All endpoints in the file must
belong to the same etcd cluster.`,
    exit: 1,
  },
  'Q4028 etcd-leader-not-moved': {
    title: 'etcd leader did not move',
    message:
      'the etcd member {member} is still the leader after {seconds} s, so it was not stopped or removed: {reason}',
    remedy: 'check the other members with quorate status -o wide, then run the same command again',
    explain: `Stopping the etcd leader interrupts all writes until the members elect another one.
Before a planned stop, quorate therefore transfers the leadership to a healthy member, which takes
less than 0.1 seconds. If a member does not take over, it is usually too slow or too far behind.
Nothing was stopped.`,
    exit: 1,
  },
  'Q4029 etcd-data-foreign': {
    title: 'etcd data of another cluster',
    message:
      '{dataDir} contains the data of another etcd cluster: {found}. This cluster is {expected}',
    remedy:
      'if this data is no longer needed, move it to another directory: quorate ssh {machine} -- mv {dataDir}/member {dataDir}.old. Then run the same command again',
    explain: `This machine was a member of another etcd cluster before. If etcd started with this
data, it would serve the other cluster or never find the other members. Nothing was changed.

To investigate:
  quorate ssh NAME -- ls -l /var/lib/etcd/member/snap /var/lib/etcd/member/wal`,
    exit: 1,
  },
  'Q4030 unknown-machine': {
    title: 'Unknown machine',
    message: 'there is no machine {machine} in this cluster; it has {names}',
    remedy: 'list the machines: quorate machines',
    explain: `The cluster file lists the machines in spec.machines. Nothing was changed.`,
    exit: 2,
  },
  'Q4031 cluster-not-built': {
    title: 'Cluster not found on this computer',
    message: 'this computer has no credentials for the cluster {cluster}',
    remedy:
      'create the cluster with quorate up; if it runs on existing hosts, get its credentials with quorate adopt USER@HOST',
    explain: `The certificates and keys of a cluster are in the state directory of the computer that
created it, and on its control planes. quorate adopt copies them from a control plane over SSH.`,
    exit: 1,
  },
  'Q4032 etcd-snapshot-failed': {
    title: 'etcd snapshot failed',
    message: 'could not take a complete etcd snapshot for {path}: {reason}',
    remedy:
      'check the members with quorate status -o wide, and the free space of {path} with df -h',
    explain: `quorate reads the snapshot from one member, which does not need a quorum, and verifies
its checksum. It deletes an incomplete file and keeps an older snapshot with the same name.`,
    exit: 1,
  },
  'Q4033 etcd-not-defragmented': {
    title: 'etcd defragmentation failed',
    message: 'the etcd member {member} did not finish defragmenting its database',
    remedy:
      'run quorate check, and check that the disk has room for a second copy of the database: quorate ssh {machine} -- df -h /var/lib/etcd',
    explain: `Defragmentation writes the database to a new file and then replaces the old one. If it
is interrupted, the member keeps the old file and no data is lost. The remaining members were not
defragmented.`,
    exit: 1,
  },
  'Q4034 etcd-still-full': {
    title: 'etcd database still full',
    message:
      'the database of the etcd member {member} needs {size} MiB after defragmentation, and its quota is {quota} MiB',
    remedy:
      'delete objects that are not needed, for example quorate kubectl delete events -A --all; then run quorate etcd defrag again',
    explain: `The database was compacted and defragmented. etcd accepts writes again, but the
objects themselves need more than 80 % of the quota, so it will soon reject writes again. To see
which objects there are:
  quorate kubectl get --raw /metrics | grep apiserver_resource_objects | sort -k2 -g | tail`,
    exit: 1,
  },
  'Q4045 rollout-stopped': {
    title: 'Change stopped',
    message: '{machines} not changed; previous configuration still in use',
    remedy: 'fix the cause, in the file or on the machine, then run the same command again',
    explain: `quorate changes a cluster in service one machine at a time. If a machine does not
recover, the change stops, and the other machines keep serving with their previous configuration.

Apply the corrected file to repair the failed machine and continue. quorate plan shows the order.`,
    exit: 1,
  },
  'Q4046 rollout-gate-not-met': {
    title: 'Cluster not healthy enough to continue',
    message: 'this check still fails after {seconds} s: {claim} ({evidence})',
    remedy: 'run quorate check, repair what it reports, then run: {apply}',
    explain: `Before quorate changes another machine of a cluster in service, all etcd members must
be healthy and agree on a leader, every API server must be ready, and the API must respond at the
endpoint. Otherwise the next restart could make the API unavailable.`,
    exit: 1,
  },
  'Q4047 control-plane-not-started': {
    title: 'Control plane does not start',
    message: '{reason}',
    remedy:
      'correct the file, usually a flag in spec.controlPlane.extraArgs, and apply it again. The log: quorate ssh {machine} -- "tail -n 20 /var/log/pods/kube-system_kube-apiserver-*/*/*.log"',
    explain: `A control plane static pod does not start or does not become ready with the new
configuration. The change stopped at this machine; the others keep serving with their previous
configuration. The previous manifests were not rolled back, because the component was not healthy
with them either, or its etcd member has just joined.

Apply a corrected file to repair this machine first.`,
    exit: 1,
  },
  'Q4048 machine-of-another-cluster': {
    title: 'Machine belongs to another cluster',
    message: 'this machine belongs to the cluster {other}; no machine was changed',
    remedy:
      'correct the address in the file. To reuse the machine, first remove it from its cluster: quorate machine remove NAME, or quorate leave',
    explain: `Each machine stores the fingerprint of its cluster's certificate authority in
/etc/quorate/cluster. quorate changes a machine only if the fingerprint matches or does not exist.

With other certificates, the machine would lose all connections to its cluster. If another tool
created that cluster, use its command to remove the machine, such as kubeadm reset.`,
    exit: 1,
  },
  'Q4049 cluster-not-known-here': {
    title: 'Cluster was created on another computer',
    message:
      '{cluster} is in service, but this computer has no credentials for it; nothing was changed',
    remedy: 'quorate adopt root@{address}',
    explain: `The certificate authorities of a cluster are created once and stored on its control
planes. Without them, quorate apply would create new ones, and all clients would lose access.

quorate adopt copies the credentials and the last applied file from a control plane. It needs root
access over SSH. Run it again after another operator has replaced the certificate authorities.`,
    exit: 1,
  },
  'Q4050 cluster-changed-elsewhere': {
    title: 'Another operator changed the cluster',
    message:
      '{by} changed {cluster} at {at} UTC, after the last change from this computer; nothing was changed',
    remedy:
      'get the current file with quorate adopt root@{address}, merge your edits into it, then apply it',
    explain: `Your file or the keys on this computer do not contain the latest change. Applying them
would revert that change, and a backup would not contain it.

The control planes store the last applied file together with a number that increases with each
change.`,
    exit: 1,
  },
  'Q4099 file-describes-lab': {
    title: 'The file describes a lab',
    message: '{file} has no ssh settings, so it describes a lab; no host was contacted',
    remedy: 'to build the lab, run quorate up {file}. For existing hosts, add spec.ssh',
    explain: `The addresses of a lab exist only on this computer. On your network, they may belong to
other machines. With ssh: {} the login comes from your ssh_config. If another computer has built
the cluster on hosts from this file, run quorate adopt USER@HOST first.`,
    exit: 2,
  },
  'Q4052 cluster-in-two-places': {
    title: 'Cluster exists in a lab and on hosts',
    message: '{cluster} exists both as a lab on this computer and on existing hosts',
    remedy:
      'choose one: export QUORATE_PLACE=lab, or QUORATE_PLACE=hosts. To delete the lab: quorate down lab/{cluster}',
    explain: `After you try a file in a lab with quorate up, the same file or name can mean the lab
or your hosts. quorate does not guess, because a command for the lab would interrupt users if it ran
on the hosts.

quorate up and down always use the lab, apply and leave always use the hosts. For all other
commands, set the variable, for example for one command:

  QUORATE_PLACE=lab quorate upgrade prod.yaml`,
    exit: 2,
  },
  'Q4053 saved-record-too-new': {
    title: 'Record of a newer quorate',
    message: '{file} was written by a newer version of quorate ({reason})',
    remedy: 'update quorate on this computer, then run the same command again',
    explain: `quorate records each change of a cluster: in the state directory, on the control
planes and in backups. A newer version can record settings that this one does not know. This version
would revert them, so it stops before it changes anything.

Use the version with which the last change was made, or a later one. Records of earlier versions
remain readable.`,
    exit: 1,
  },
  'Q4054 saved-record-damaged': {
    title: 'Damaged record of a change',
    message: '{file} is damaged: {reason}',
    remedy:
      'delete this file. If it is on this computer and the cluster runs on existing hosts, then run: quorate adopt root@CONTROL-PLANE',
    explain: `quorate records each change of a cluster and replaces the file as a whole, so a
damaged one means that the disk is failing or that somebody edited the file. Without the record,
quorate could revert the last change, so it stops before it changes anything.

Each control plane has a copy in /etc/quorate. quorate adopt copies it to this computer. The next
change writes it to all control planes.`,
    exit: 1,
  },
  'Q4051 adopt-not-possible': {
    title: 'Cannot adopt a cluster from this machine',
    message: '{address}: {reason}',
    remedy: 'name a control plane of a cluster that was created with quorate apply',
    explain: `quorate adopt reads /etc/quorate/applied.json and the certificate authorities in
/etc/kubernetes/pki. Only control planes have these files, and only after the first successful
quorate apply. If the first one was interrupted, continue it on the same computer.

If the control plane is hosted in another cluster, copy the directory clusters/NAME of the state
directory from the computer of the first operator instead.`,
    exit: 1,
  },
} satisfies CodeEntries

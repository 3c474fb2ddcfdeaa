import type { CodeEntries } from '../problem.js'

const correctFileHint =
  'correct the file, usually a flag in spec.controlPlane.extraArgs, then run {apply}'

/** Q435: static pods that are rolled back, and etcd data that is set aside. */
export const rollBackCodes = {
  'Q4351 flag-rejected': {
    title: 'A component rejects a flag',
    message: '{program} rejects its new flags: {complaint}',
    remedy: 'correct {field}, then run the same command again',
    explain: `Before a static pod restarts with other flags, quorate lets its binary parse them. The
component keeps running with its previous flags.

If the cluster file does not have this flag, look for a patch of your own in /etc/kubernetes/patches
on the machine.`,
    exit: 2,
  },
  'Q4352 manifests-taken-back': {
    title: 'New configuration rolled back',
    message:
      'the new configuration failed, and the machine serves again with the previous one. {reason}',
    remedy: correctFileHint,
    explain: `A control plane static pod did not become healthy with its new manifest. The machine
has restored the previous manifests, and their components are healthy. The change stopped there.

Certificates, installed binaries and data stay as they are. After a failed upgrade, the kubelet of
this machine already has the new version: repeat the upgrade, or roll it back with quorate upgrade
--back.`,
    exit: 1,
  },
  'Q4353 manifests-partly-taken-back': {
    title: 'New configuration partly rolled back',
    message:
      'the new configuration failed, and the machine serves again with the previous one, except for {stays}. {reason}',
    remedy: correctFileHint,
    explain: `A control plane static pod did not become healthy with its new manifest. The machine
has restored the previous manifests, except those of components that may have stored data in a new
format: etcd or an API server that has served with another minor version, and an API server that has
responded with another encryption configuration.`,
    exit: 1,
  },
  'Q4354 control-plane-stays-down': {
    title: 'Control plane does not recover',
    message:
      'the new configuration failed: {reason}. After it was rolled back as far as possible, {afterwards}',
    remedy:
      'find the cause with quorate check and the logs in /var/log/pods on {machine}, then run {apply}',
    explain: `A control plane static pod did not become healthy with its new manifest, and restoring
the previous manifests did not help. The change stopped at this machine.

The cause is usually outside the manifests: a file that a flag names, a certificate, or etcd without
a quorum. An API server that has responded with another encryption configuration keeps it, because
it may have encrypted data.`,
    exit: 1,
  },
  'Q4355 restart-unfinished': {
    title: 'Restart of the static pods not completed',
    message: 'the restart of the static pods ended early: {reason}',
    remedy: 'remove the cause, then run the same command again',
    explain: `The unit quorate-restart.service replaces the manifests, and rolls them back if
necessary. It could not write a file or start a service, or somebody stopped it. The next command
continues where it stopped.`,
    exit: 1,
  },
  'Q4356 no-room-to-set-aside': {
    title: 'No space to set data aside',
    message:
      'its etcd member must copy the data again and keep its previous data. That needs {needMiB} MiB in {folder}, but {freeMiB} MiB are free',
    remedy:
      'free space, for example with quorate set-aside prune, or move {folder}/member to another disk. Then run the same command again',
    explain: `quorate does not delete the data of a previous member, because it can contain the only
copy of a write. If you are sure that you do not need it, delete the directory member yourself.`,
    exit: 1,
  },
  'Q4357 etcd-data-newer': {
    title: 'Data that was set aside is newer',
    message:
      'its previous etcd data is newer than the recovered cluster: revision {revision}, recovered was {recovered}. It is now in {folder}',
    remedy:
      'copy the directory to a safe place. It can contain the only copy of acknowledged writes',
    explain: `The cluster was recovered while this machine did not respond. Its member had received
later writes than the member whose data was used. These writes are missing in the cluster, and
cannot be merged automatically.

To read them, start etcd with a copy of the directory and --force-new-cluster on another computer.`,
    exit: 1,
  },
  'Q4358 restart-not-survived': {
    title: 'Control plane would not start again',
    message: 'its static pods were not restarted, because they would not start again: {reason}',
    remedy: 'repair that on {machine}, then run the same command again',
    explain: `A running component has read its files when it started, so it works without them. A
restart would fail, both with the new manifests and with the previous ones. quorate explain Q5954
names the usual repairs.`,
    exit: 1,
  },
} satisfies CodeEntries

import type { CodeEntries } from '../problem.js'

/** Q433: edits of managed files and objects, and files that are rolled back. */
export const editCodes = {
  'Q4331 edit-in-the-way': {
    title: 'A change would overwrite an edit',
    message: 'somebody changed {of}, and quorate has a new version',
    remedy:
      'quorate plan shows both changes. Undo the edit, or add --overwrite, which sets it aside',
    explain: `quorate checks for edits before its first change. Each step checks again before it
writes, because somebody can edit a file or an object while a command runs. The edit is still
there.`,
    exit: 1,
  },
  'Q4332 edit-set-aside': {
    title: 'An edit was overwritten',
    message: 'replacing the edited {of}; the edited version is in {folder}',
    remedy: 'make the edit again if you still need it',
    explain: `With --overwrite, quorate replaces files and objects that somebody changed. It first
copies the edited version to the directory, on the machine that the warning names. Only root can
read the directory.`,
    exit: 1,
  },
  'Q4333 unrecorded-set-aside': {
    title: 'Something without a record was replaced',
    message:
      'replacing {of}, last written by an earlier version of quorate; the previous content is in {folder}',
    remedy: 'if you had edited any of these, make the edit again; it is kept from now on',
    explain: `quorate finds edits by comparing a file or an object with a record of what it last
wrote. Earlier versions kept no such record, so their own content cannot be distinguished from an
edit. quorate replaces it and keeps a copy, on the machine that the warning names. This happens
once.`,
    exit: 1,
  },
  'Q4334 configuration-taken-back': {
    title: 'A new configuration was rolled back',
    message:
      '{unit} did not become healthy with the new files ({reason}). It runs again with the previous {files}.\n{log}',
    remedy:
      'correct the cause in the cluster file or on the machine, then run the same command again',
    explain: `After quorate has changed the files of a machine, it waits until each unit runs with
them. If one does not, the machine gets its previous files back, and the change stops before the
next machine. Machines that were changed earlier keep the new files. Certificates, keys and binaries
are never rolled back.

The kubelet and containerd are healthy only if the node would survive a reboot, a new pod works
there, and its applications are ready again. With --accept-loss, the applications do not count.

A drop-in of your own can conflict with a new file. To list all files of a unit:
  quorate ssh MACHINE -- systemctl cat UNIT`,
    exit: 1,
  },
  'Q4335 take-back-failed': {
    title: 'A unit is healthy neither with the new nor with the previous files',
    message:
      '{unit} did not become healthy with the new files ({reason}), and rolling back to the previous {files} did not help ({failures}).\n{log}',
    remedy:
      'find the cause with journalctl -u {unit} on the machine, correct it, then run the same command again',
    explain: `The cause is probably not in these files. Certificates, keys and binaries are never
rolled back, so it can be one of them, or something else on the machine, such as a full disk or a
port in use. The change has stopped before the next machine.`,
    exit: 1,
  },
  'Q4338 node-worse-with-programs': {
    title: 'A node is degraded with its new binaries',
    message: 'the node is less healthy than before it got new binaries: {reason}',
    remedy:
      'correct the cause and run the same command again; after a Kubernetes upgrade, you can also run quorate upgrade --back',
    explain: `A node with a new kubelet, containerd or runc must be able to reboot and to run a new
pod, and its applications must be ready again. The change has stopped before the next node. Binaries
are never rolled back, and neither is the configuration that came with them. The next run tests this
node again. With --accept-loss, the applications do not count.

A frequent cause is a kubelet setting that was added together with the version. Remove it from the
cluster file.

If new pods fail on a worker in a Kubernetes upgrade, it stays cordoned until they work.`,
    exit: 1,
  },
  'Q4343 node-not-testable': {
    title: 'A node cannot be tested',
    message: 'the effect of the change on {node} cannot be tested: {reason}',
    remedy: '{advice}; or add --accept-loss to change the node without that test',
    explain: `Before and after it changes the kubelet or containerd of a node, quorate starts a test
pod there, in the namespace quorate-system. Without that pod, a setting that breaks new pods would
reach all nodes. So the change stops before this node.

The pod meets the Pod Security level restricted, and adapts its requests and limits to the policies
of its namespace. If a policy requires more, exempt the namespace. If the node is full, move a pod
or raise maxPods.`,
    exit: 1,
  },
} satisfies CodeEntries

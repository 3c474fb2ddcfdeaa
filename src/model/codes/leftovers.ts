import type { CodeEntries } from '../problem.js'

/** What quorate does not manage, and what can stop a change halfway. */
export const leftoverCodes = {
  'Q4436 stray-manifest': {
    title: 'Another file declares a static pod',
    message:
      '{evidence}, so the kubelet may ignore what quorate writes. Moving the file can restart the pod: repair one machine at a time, and wait until it serves again',
    remedy: '{command}',
    explain: `The kubelet reads every file in /etc/kubernetes/manifests whose name does not begin with a
dot, and runs only one for each pod. quorate refuses to restart the static pods of such a machine.

The hint moves the copies to /etc/kubernetes. If the pod ran from a copy, it restarts, even if both
files are equal. With one control plane, that can interrupt the API. Compare the files first: settings
that only the copy has no longer apply.`,
    exit: 1,
  },
  'Q4456 stale-node': {
    title: 'Node without a machine',
    message: 'Node without a running kubelet, and not in the cluster file: {nodes}. {effect}',
    remedy: 'quorate kubectl --file {cluster} delete node {names}',
    explain: `A Node object stays when its machine is lost or renamed. A DaemonSet counts its pod there as
unavailable, and replaces no other pod once maxUnavailable is reached. quorate refuses a change that
needs such a rollout of an add-on or the network plugin. It replaces the pods of kube-proxy itself.

Deleting the Node also deletes its pods. If its machine is only off or cut off, bring it back instead.`,
    exit: 1,
  },
} satisfies CodeEntries

import type { CodeEntries } from '../problem.js'
import { defineCheckProblem } from './check.js'

/** Checks that a cluster can do its work, and would survive a restart. */
export const functionCheckCodes = {
  'Q5605 node-cannot-reach-services': defineCheckProblem(
    'Services fail on a node',
    'find the cause: quorate kubectl -n kube-system get pods -o wide',
    `kube-proxy writes the rules that route traffic from the ClusterIP of a Service to its pods. The
rules outlive kube-proxy: they no longer follow the pods, and after a reboot the node has none.
quorate queries the health endpoint of kube-proxy on each node, connects to the kubernetes Service
and resolves its name.

To restore deleted kube-proxy objects and CoreDNS:
  {apply}

To investigate:
  quorate kubectl -n kube-system describe pods -l k8s-app=kube-proxy
  quorate kubectl -n kube-system logs -l k8s-app=kube-proxy
  quorate ssh NAME -- nft list table ip kube-proxy`,
  ),
  'Q5606 node-under-pressure': defineCheckProblem(
    'Node under resource pressure',
    'find the cause: quorate kubectl describe node {machine}',
    `The node is Ready, but gets no new pods, and its kubelet evicts pods until the condition
clears. With DiskPressure it also deletes unused images. NetworkUnavailable comes from the network
plugin.

To investigate:
  quorate ssh NAME -- 'df -h /var/lib; df -i /var/lib; free -m'`,
  ),
  'Q5221 writes-blocked': defineCheckProblem(
    'Objects cannot be created',
    'find the cause: quorate kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations',
    `quorate creates a Namespace, a ConfigMap and a Pod in a server-side dry run, which stores
nothing. This failed with a server error. The usual cause is an admission webhook with
failurePolicy: Fail whose pods do not run. Start them, or delete the configuration of a webhook that
you have uninstalled.

A webhook, quota or policy that works and refuses the objects does not count as a failure.`,
  ),
  'Q5222 aggregated-api-down': defineCheckProblem(
    'Aggregated API not available',
    'find the cause: quorate kubectl get apiservices',
    `An APIService passes a part of the API to a server of yours, such as metrics-server. While that
server is down, no namespace can be deleted, and clients that discover all APIs report errors. Start
the server, or delete the APIService if you have uninstalled it.`,
  ),
  'Q5223 objects-deleted': defineCheckProblem(
    'Managed objects are missing or incomplete',
    '{apply}',
    `Running pods keep working for a while without their ConfigMap or ServiceAccount, but cannot
restart without it. Without the bindings that kubeadm creates, no kubelet can renew its certificate,
and kubeadm join fails.

To restore what was deleted or removed:
  {apply}

That keeps an object in which something was replaced. For it, quorate check names the command that
adds what is missing.`,
  ),
  'Q5502 controller-not-permitted': defineCheckProblem(
    'Component is missing an RBAC permission',
    'find the cause: quorate kubectl get clusterrolebindings -l kubernetes.io/bootstrapping=rbac-defaults',
    `The component runs, but cannot do its work: pods stay Pending or are not created, or kubelets
cannot renew their certificates. system:anonymous stands for the health checks: without them, load
balancers consider every API server down, and the kubelet keeps restarting it.

Somebody has changed or deleted a role or a binding. quorate check names it, and the command that
grants the permission again. An API server also restores its default roles and bindings when it
starts, unless they have the annotation rbac.authorization.kubernetes.io/autoupdate: "false".`,
  ),
  'Q5954 machine-would-not-start': defineCheckProblem(
    'Machine would not work after a reboot',
    '{next}',
    `The machine may work now, but is missing something that its components need at their next
start. Repair it before a reboot.

To restore missing files, binaries and images, and to enable the kubelet, etcd and the load
balancers:
  {apply}

Add a disk that you have mounted by hand to /etc/fstab. Correct a configuration that you have
edited, and remove the file of a previous network plugin from /etc/cni/net.d. After a change of the
CPU manager policy, drain the node and delete /var/lib/kubelet/cpu_manager_state. For another unit:
  quorate ssh NAME -- 'systemctl unmask UNIT; systemctl enable UNIT'

To install everything on the machine again:
  quorate machine replace NAME`,
  ),
  'Q5955 program-differs-from-files': defineCheckProblem(
    'Running component differs from its files',
    '{next}',
    `A component reads its files when it starts, so this change takes effect at an unplanned time,
such as the next crash. Keep or undo the change, and restart the component, one machine at a time:
  quorate ssh NAME -- systemctl restart UNIT

The kubelet reads every file in /etc/kubernetes/manifests, whatever its extension. Keep copies of
manifests elsewhere. If a static pod is not running, read its log:
  quorate ssh NAME -- 'tail -n 30 /var/log/pods/kube-system_COMPONENT-*/*/*.log'`,
  ),
  'Q5966 backup-directory-unusable': defineCheckProblem(
    'Backup directory is not usable',
    '{next}',
    `spec.backup.folder does not exist, or its share is not mounted, does not respond, or is read-only.
Scheduled backups fail meanwhile, instead of filling the local disk. A mount is expected if /etc/fstab
or an enabled unit declares it, or if the last backup was on it.

To keep backups on the local disk, change spec.backup.folder. To keep the path too, remove the mount
from /etc/fstab or disable its unit, and delete /var/lib/quorate/backup-mount.`,
  ),
} satisfies CodeEntries

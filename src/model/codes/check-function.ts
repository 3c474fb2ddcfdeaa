import type { CodeEntries } from '../problem.js'
import { entry } from './check.js'

/** Checks that a cluster can do its work, and would survive a restart. */
export const functionCheckCodes = {
  'Q5605 node-cannot-reach-services': entry(
    'Services fail on a node',
    'quorate kubectl -n kube-system get pods -o wide',
    `kube-proxy writes the rules that lead from the address of a Service to its pods. The rules outlive kube-proxy: they
no longer follow the pods, and after a reboot the node has none. quorate asks kube-proxy on each node for its health,
connects to the Service kubernetes and resolves its name.

To restore deleted objects of kube-proxy and CoreDNS:
  {apply}

To investigate:
  quorate kubectl -n kube-system describe pods -l k8s-app=kube-proxy
  quorate kubectl -n kube-system logs -l k8s-app=kube-proxy
  quorate ssh NAME -- nft list table ip kube-proxy`,
  ),
  'Q5606 node-under-pressure': entry(
    'Node lacks resources',
    'quorate kubectl describe node {machine}',
    `The node is Ready, but gets no new pods, and its kubelet evicts pods until the condition ends. With DiskPressure it
also deletes unused images. NetworkUnavailable comes from the network plugin.

To investigate:
  quorate ssh NAME -- 'df -h /var/lib; df -i /var/lib; free -m'`,
  ),
  'Q5221 writes-blocked': entry(
    'Objects cannot be created',
    'quorate kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations',
    `quorate asks the API server to create a Namespace, a ConfigMap and a Pod as a dry run, which stores nothing. This failed
with an error of the server. The usual cause is an admission webhook with failurePolicy: Fail whose pods do not run.
Start them, or delete the configuration of a webhook that you have uninstalled.

A webhook, quota or policy that works and refuses the objects is no failure.`,
  ),
  'Q5222 aggregated-api-down': entry(
    'Aggregated API not available',
    'quorate kubectl get apiservices',
    `An APIService passes a part of the API to a server of yours, such as metrics-server. While that server is down,
no namespace can be deleted, and clients that discover all APIs report errors. Start the server, or delete the
APIService if you have uninstalled it.`,
  ),
  'Q5223 objects-deleted': entry(
    'Objects of quorate are missing',
    '{apply}',
    `Pods that run do not miss their ConfigMap or ServiceAccount at once, but they cannot start again without it.

To create the objects again:
  {apply}`,
  ),
  'Q5502 controller-not-permitted': entry(
    'Scheduler or controller lacks a permission',
    'quorate kubectl get clusterrolebindings -l kubernetes.io/bootstrapping=rbac-defaults',
    `The component still renews its lease, but cannot do its work: pods stay Pending, or are not created. Somebody has
changed or deleted one of the default roles or bindings of Kubernetes. An API server restores them when it starts,
unless they have the annotation rbac.authorization.kubernetes.io/autoupdate: "false".`,
  ),
  'Q5954 machine-would-not-start': entry(
    'Machine would not work after a reboot',
    'quorate plan',
    `The machine may work now, but lacks something that its programs need at their next start. Repair it before a reboot.

To restore missing files, programs and images, and to enable the kubelet, etcd and the load balancers:
  {apply}

Add a disk that you have mounted by hand to /etc/fstab. Correct a configuration that you have edited, and remove the
file of a previous network plugin from /etc/cni/net.d. After a change of the CPU manager policy, drain the node and
delete /var/lib/kubelet/cpu_manager_state. For another unit:
  quorate ssh NAME -- 'systemctl unmask UNIT; systemctl enable UNIT'

To install everything on the machine again:
  quorate machine replace NAME`,
  ),
  'Q5955 program-differs-from-files': entry(
    'Program does not run what its files say',
    'quorate plan',
    `A program reads its files when it starts, so this change takes effect at a time that nobody has chosen, such as the
next crash. Undo the change, or restart the program, on one machine at a time:
  quorate ssh NAME -- systemctl restart UNIT

The kubelet reads every file in /etc/kubernetes/manifests, whatever its ending. Keep copies of manifests elsewhere.
If a static pod is not running, read its log:
  quorate ssh NAME -- 'tail -n 30 /var/log/pods/kube-system_PROGRAM-*/*/*.log'`,
  ),
} satisfies CodeEntries

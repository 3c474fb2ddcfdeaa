import type { CodeEntries } from '../problem.js'

/** Q407 and Q408: problems when machines are drained, rebooted or removed. */
export const drainCodes = {
  'Q4070 pod-budget-never-met': {
    title: 'Disruption budget that never allows an eviction',
    message:
      'pod {pod} cannot be moved: its disruption budget {budget} ({rule}) allows no pod to be evicted, even when all {pods} are ready',
    remedy:
      'add a replica if the budget is a number of pods, or allow one eviction: kubectl -n {namespace} patch pdb {budget} --type merge -p \'{"spec":{"minAvailable":null,"maxUnavailable":1}}\'',
    explain: `A PodDisruptionBudget whose minAvailable is the number of replicas, or whose
maxUnavailable is 0, forbids every eviction. The node could never be drained, so quorate reports it
before it changes anything.

To fix it, do one of these:
  add a replica while the node is drained   kubectl -n NAMESPACE scale deployment/NAME --replicas=N+1
  allow one pod to be unavailable           kubectl -n NAMESPACE edit pdb NAME

With one replica, the second option stops the application until its new pod is ready.`,
    exit: 1,
  },
  'Q4071 pod-with-several-budgets': {
    title: 'Several disruption budgets for one pod',
    message: 'pod {pod} cannot be moved: more than one disruption budget selects it ({budgets})',
    remedy: 'delete all but one of them: kubectl -n {namespace} delete pdb NAME',
    explain: `Kubernetes does not evict a pod that is selected by several PodDisruptionBudgets.
Waiting does not help, so quorate reports this before it changes anything.`,
    exit: 1,
  },
  'Q4072 pods-without-controller': {
    title: 'Pods without a controller',
    message: 'no controller would start pod {pods} on another node',
    remedy:
      'delete it (kubectl -n {namespace} delete pod {pod}), or add --accept-loss: then the pod {consequence}',
    explain: `A Deployment, StatefulSet or Job replaces evicted pods. A pod that was created
directly has no such controller, so an eviction would delete it permanently. Kubernetes also deletes
it if its node is away for longer than the pod tolerates, for example during a slow reboot.

To see who created a pod:
  kubectl -n NAMESPACE get pod NAME -o yaml`,
    exit: 1,
  },
  'Q4090 volume-leaves-with-node': {
    title: 'Volume that exists only on a machine that is being removed',
    message: '{application} would lose its data: the volume of PVC {claim} exists only on {node}',
    remedy:
      'copy the data if you need it, and delete the PVC (kubectl -n {namespace} delete pvc {claim} --wait=false), or add --accept-loss',
    explain: `A local volume stays on the disk of its machine. If the machine leaves, pods that need
the volume stay Pending, and the data is lost. That also applies to a PersistentVolumeClaim (PVC)
that no pod uses now. Nothing was changed.

If the application has the same data on other machines, such as a replicated database, delete the
PVC and remove the machine. A StatefulSet then creates a new PVC on another machine.`,
    exit: 1,
  },
  'Q4074 drain-timed-out': {
    title: 'Node not drained in time',
    message: 'the drain of {node} still waits for {reason} after {seconds} s',
    remedy: 'correct the cause and run the same command again; until then, {node} accepts new pods',
    explain: `A drain waits until disruption budgets allow the evictions, replacements are ready,
the evicted pods have terminated and their volumes are detached. Pods that were already moved stay
on their new nodes. Without --timeout, a drain fails after ten minutes in which no pod was evicted
or terminated; the grace period of a pod is added to that. While an eviction has to wait, the progress
of the command on other nodes counts too.

A Job that has no retry left would fail for good, so a drain first waits up to ten minutes for it to
finish, and that long again after each one that does. With --accept-loss, it does not wait.

To find budgets that currently allow no eviction (ALLOWED DISRUPTIONS is 0):
  kubectl get pdb --all-namespaces`,
    exit: 1,
  },
  'Q4075 node-still-cordoned': {
    title: 'Node still cordoned',
    message: 'the drain of {node} failed, and {node} could not be uncordoned: {reason}',
    remedy: 'quorate machine uncordon {node}',
    explain: `A cordoned node keeps its pods and accepts no new ones. After a failed drain, quorate
uncordons the node, but this requires a working API server.`,
    exit: 1,
  },
  'Q4076 node-not-registered': {
    title: 'Unknown node',
    message: 'the cluster has no node {node}',
    remedy:
      'list the nodes: quorate kubectl get nodes. A machine that is only a balancer or an etcd member has no node',
    explain: `Only machines with the role control-plane or worker run a kubelet, which registers the
node.`,
    exit: 1,
  },
  'Q4077 reboot-stops-service': {
    title: 'No replacement for a machine',
    message: '{machine} is the only {parts} of the cluster, so a reboot would cause an outage',
    remedy: 'add another machine with this role first, or reboot it anyway: --force',
    explain: `A reboot causes no outage only if another machine can take over the role. Nothing was
changed.

To list all single points of failure, run quorate config validate.`,
    exit: 1,
  },
  'Q4078 machine-not-rebooted': {
    title: 'Machine did not reboot in time',
    message: 'the machine did not report a new boot ID over SSH within {minutes} minutes',
    remedy:
      'check its console. When it responds again, run the same command again to continue with the other machines',
    explain: `quorate reboots the next machine only after this one responds over SSH with a new boot
ID (/proc/sys/kernel/random/boot_id). If the machine is lost, use quorate machine replace.`,
    exit: 5,
  },
  'Q4079 node-not-ready-after-reboot': {
    title: 'Node not ready after its reboot',
    message:
      'the kubelet of this machine did not report a Ready node within {seconds} s after the reboot',
    remedy:
      'read the kubelet log: quorate ssh {machine} -- journalctl -u kubelet -n 50. Then run the same command again',
    explain: `The machine has rebooted, but its node is not Ready. Until it is, it accepts no new
pods, and quorate reboots no other machine.`,
    exit: 5,
  },
  'Q4091 services-missing-after-reboot': {
    title: 'No Services after a reboot',
    message:
      'kube-proxy has not written its rules within {seconds} s after the reboot, so pods on this machine reach no Service',
    remedy:
      'find the cause: quorate kubectl -n kube-system describe pods -l k8s-app=kube-proxy. Then run the same command again',
    explain: `A node keeps the kube-proxy rules until it reboots, even if kube-proxy can no longer
start, for example because its ConfigMap was deleted. The other nodes would lose their rules in the
same way, so quorate reboots no further machine. This node stays cordoned.

To restore the kube-proxy objects: {apply}`,
    exit: 5,
  },
  'Q4080 left-machine-unreachable': {
    title: 'Removed machine does not respond',
    message:
      'the machine was removed from the cluster, but its components may still run, because quorate could not log in at {address}',
    remedy:
      'keep the machine turned off. If it starts again, run there: systemctl disable --now kubelet keepalived',
    explain: `quorate removed the etcd member and the node of this machine. If the machine starts
again, its kubelet registers the node again, and its pods could write to volumes that other pods use
now.

Reinstall the machine before you use it in a cluster again.`,
    exit: 1,
  },
  'Q4088 left-machine-refuses': {
    title: 'Address of a removed machine refuses the login',
    message:
      'a host responds at {address}, but quorate cannot log in to remove the cluster from it: {reason}',
    remedy:
      'repair the SSH login. If {name} no longer exists and another host has its address, run the same command with --gone {name}',
    explain: `quorate cannot see whether this host is still the machine of the cluster. Nothing was
changed on it.

With --gone, quorate removes only the etcd member and the node of the machine, and does not change
the host at its address. It stops if the machine still works for the cluster (Q4089).`,
    exit: 5,
  },
  'Q4089 left-machine-runs': {
    title: 'Removed machine still runs',
    message: 'quorate cannot log in at {address} to remove the machine, but it still runs: {sign}',
    remedy: 'turn the machine off, or repair its SSH login; then run the same command again',
    explain: `Without a login, quorate can only remove the etcd member and the node of a machine. If
the machine runs, its pods would continue beside their replacements and write to the same volumes,
and its load balancer could keep the virtual IP. So it stays in the cluster.`,
    exit: 1,
  },
  'Q4084 machines-not-in-file': {
    title: 'Machines of the cluster are not in the file',
    message: 'the cluster has machines that are not in its file: {names}',
    remedy: 'add them to the file again, or remove them from the cluster: {remove}',
    explain: `quorate apply removes machines of a running cluster only if you request it. Otherwise
a file that lost some lines, for example in a merge, would remove hosts that serve users. quorate
plan shows what the removal changes.

If a machine has another address in the file, the host with the previous address leaves the cluster,
too.`,
    exit: 2,
  },
  'Q4087 host-has-another-name': {
    title: 'Host has another name in the cluster',
    message: 'the host {address} is {known} in the cluster, but {name} in the file',
    remedy:
      'keep the name {known}, or apply the file without {name} first: then the host leaves the cluster, and can join again as {name}',
    explain: `The name of a machine is also that of its node and its etcd member, and it is in its
certificates. So a host can get another name only if it leaves the cluster and joins again. In a
single change, it would be removed while it serves users. The same applies if two machines exchange
their addresses. Nothing was changed.

An address also counts as known if the change that added it was not completed.`,
    exit: 2,
  },
  'Q4081 removal-of-last-machine': {
    title: 'Last machine of its role',
    message: 'the cluster would have no {role} without {names}',
    remedy:
      'add another machine with this role first: quorate machine add NAME. To delete a lab cluster: quorate down',
    explain: `A cluster needs at least one control plane, one etcd member, one balancer for a
virtual IP, and a worker if it had one. Neither the file nor the cluster was changed.`,
    exit: 2,
  },
  'Q4082 removal-leaves-even-members': {
    title: 'Even number of etcd members',
    message:
      'without {names}, etcd would have {members} members, an even number, which does not tolerate more failures than one member less',
    remedy:
      'remove another member in the same command, or replace the host: quorate machine replace NAME --address ADDRESS',
    explain: `Use an odd number of etcd members: 1, 3, 5 or 7. To go from three members to one,
remove two machines in one command:

  quorate machine remove cp-2 cp-3

Neither the file nor the cluster was changed.`,
    exit: 2,
  },
  'Q4083 machine-exists': {
    title: 'Machine already exists',
    message: 'the file already has a machine {name} with the address {address}',
    remedy:
      'choose another name, or give the machine another address: quorate machine replace {name} --address ADDRESS',
    explain: `Machine names must be unique in a cluster. Neither the file nor the cluster was
changed.`,
    exit: 2,
  },
} satisfies CodeEntries

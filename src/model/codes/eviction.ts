import type { CodeEntries } from '../problem.js'

/**
 * Q430 and Q442: pods that cannot leave their node or could not start again, and a reboot that
 * fails after the drain.
 */
export const evictionCodes = {
  'Q4301 last-replica-without-place': {
    title: 'Application without another node',
    message:
      '{application} would lose its last ready replica on {node}, because no other node fits ({why})',
    remedy: 'give it another node or another replica, or add --accept-loss: then it {consequence}',
    explain: `The application has no ready replica on the other nodes, and the scheduler could not
place one there. quorate compares taints and tolerations, nodeSelector, node affinity, required pod
affinity and anti-affinity, topology spread constraints, the node affinity of volumes, requested
resources and host ports. For topology spread, a cordoned node remains an empty domain, unless the
constraint has nodeTaintsPolicy: Honor.

With --accept-loss, a reboot or an upgrade leaves the pod on its node, where it continues with its
volumes. A drain or a removal evicts it, and its replacement stays Pending until a node fits.`,
    exit: 1,
  },
  'Q4302 pods-return-to-node': {
    title: 'Pods return to a cordoned node',
    message:
      'pods started on {node} again after their eviction, because they tolerate the taint node.kubernetes.io/unschedulable or set nodeName: {pods}',
    remedy:
      'narrow their tolerations or scale them down, and drain again. {node} stays cordoned until: quorate machine uncordon {node}',
    explain: `A toleration with the operator Exists and without a key tolerates every taint,
including the one of a cordon. The scheduler can then put the replacement of an evicted pod on the
same node. quorate does not evict it again. All other pods have left.`,
    exit: 1,
  },
  'Q4303 pods-held-by-silent-node': {
    title: 'Pods on a node that does not report',
    message: 'the kubelet of {node} does not report, so these pods have not moved: {pods}',
    remedy:
      'start the kubelet (quorate ssh {node} -- systemctl start kubelet). If the machine is dead: quorate machine fence {node}',
    explain: `Only the kubelet can confirm that a pod has terminated. Until it does, a StatefulSet
starts no replacement and volumes stay attached, because the pod may still run and write. The node
stays cordoned.

quorate machine fence makes sure that the machine is off, and then releases its pods and volumes.`,
    exit: 1,
  },
  'Q4304 reboot-refused': {
    title: 'Machine refuses to reboot',
    message: 'systemctl reboot failed, so the services of the machine were started again: {reason}',
    remedy:
      'see what prevents it: quorate ssh {machine} -- systemd-inhibit --list. Then run the same command again',
    explain: `A process can hold an inhibitor lock, for example during a package upgrade, or
reboot.target can be masked. The node accepts pods again, and quorate reboots no other machine.`,
    exit: 1,
  },
  'Q4305 pod-loses-data': {
    title: 'Pod that would lose its data',
    message: '{application} would lose the data of pod {pod}: its PVC {claim} {reason}',
    remedy:
      'copy the data to another volume and use that, or add --accept-loss: then the pod {consequence}',
    explain: `A PersistentVolume with a hostPath is a directory of whichever node runs the pod. Unless
the volume has a node affinity, the scheduler moves the pod to another node, where it starts without
its data. To keep the pod with its data, add spec.nodeAffinity to the volume.

A PersistentVolumeClaim (PVC) that was deleted stays Terminating for as long as a pod uses it. When
that pod is gone, so is the claim, and with the reclaim policy Delete also the volume.

With --accept-loss, a reboot or an upgrade leaves the pod on its node, and the data stays in use. A
drain or a removal evicts it.`,
    exit: 1,
  },
  'Q4306 too-few-ready-replicas': {
    title: 'Application with too few ready pods',
    message: 'without pod {pod}, {application} would have {outcome}: {reason}',
    remedy: 'get more of its pods ready, or add --accept-loss: then the pod {consequence}',
    explain: `Without a PodDisruptionBudget, quorate stops a pod only if another one of its application
stays ready. A StatefulSet needs all its other members, or a majority. With a budget, the budget
decides instead.

If only the leader of an application passes its readiness probe, a standby looks like a broken
replica. --accept-loss then evicts the leader, so that a standby takes over.`,
    exit: 1,
  },
  'Q4307 pod-would-preempt': {
    title: 'Pod that fits only in the place of another application',
    message:
      '{application} would lose {outcome}, because the replacement of pod {pod} has a higher priority and fits only in its place on {node}',
    remedy: 'make room on another node, or add --accept-loss',
    explain: `If no node has room for a pod, the scheduler deletes pods of a lower priority. quorate
predicts its choice, and refuses if that costs an application its last ready pod, or a StatefulSet
its majority. Pods with a negative priority are meant to give way, and do not count.`,
    exit: 1,
  },
  'Q4421 pod-not-recreated': {
    title: 'Pod that its controller could not create again',
    message: 'pod {pod} runs, but {application} could not start another one: {reason}',
    remedy: 'remove this cause, or use --accept-loss',
    explain: `Pod Security, admission policies, quotas and webhooks apply only to new pods. A
running pod also keeps its copy of a ConfigMap or Secret that was deleted, or has lost a key. So an
application can run for months although its pods cannot be created again, and the next eviction
takes it down.

A StatefulSet creates a member from its latest template, even if the rollout of that template is
stuck. With the default podManagementPolicy, it creates one only while all earlier ones are ready.
A DaemonSet whose rollout is stuck replaces the working pod of a node that reboots. To return to the
previous template: kubectl -n NAMESPACE rollout undo KIND/NAME

If the replacement of a single replica starts first and does not become ready, quorate undoes the
restart, and the old pod keeps serving. If the application cannot run twice, for example because it
holds a lock, annotate its Deployment with quorate.dev/drain=evict.

The last ready replica also needs its images on the nodes that it may move to. Before the eviction,
a test pod pulls them there, and does not run them. A plan or dry run only says where that is
necessary. To supply an image: quorate image load

quorate creates the new pod in a server-side dry run, which stores nothing. To see the limits of a
namespace:
  kubectl get namespace NAMESPACE --show-labels
  kubectl -n NAMESPACE get resourcequotas,limitranges`,
    exit: 1,
  },
  'Q4422 webhook-blocks-itself': {
    title: 'Admission webhook that must admit its own pod',
    message:
      'pod {pod} is the only server of the webhook {webhook}, which would have to admit its replacement',
    remedy:
      'add a second replica, or exclude the namespace {namespace} in the namespaceSelector of the webhook',
    explain: `The webhook evaluates new pods, also those in its own namespace, and its failurePolicy
is Fail. Without its only pod, the API server rejects all of these pods. That includes the next pod
of the webhook, so it would never return.

To find the webhook:
  kubectl get mutatingwebhookconfigurations,validatingwebhookconfigurations`,
    exit: 1,
  },
  'Q4428 pod-budget-not-met': {
    title: 'Disruption budget with too few ready pods',
    message:
      'pod {pod} cannot be moved: its disruption budget {budget} needs more ready pods, but {reason}',
    remedy:
      'get these pods ready, or relax the budget (kubectl -n {namespace} edit pdb {budget}); then run the same command again',
    explain: `While a PodDisruptionBudget has too few ready pods, Kubernetes evicts none of its running
pods. With unhealthyPodEvictionPolicy: AlwaysAllow, it evicts those that are not ready.

quorate waits for a pod that is starting, but not for one that is stuck or overdue. With
--accept-loss, a reboot or an upgrade leaves the pods of the budget on their node.`,
    exit: 1,
  },
  'Q4432 applications-not-ready': {
    title: 'Applications not ready again',
    message: 'an application that was ready before is not ready again: {reason}',
    remedy:
      'correct this cause and run the same command again, or add --accept-loss to continue without the application',
    explain: `After a drain or a reboot, each application of the node must have as many ready pods as
before. So must an application whose pod was preempted to make room. The command has stopped before
the next machine, and has removed its cordon.

The next run waits for the same applications, unless you have changed, scaled down or deleted them.
The annotation quorate.dev/applications of the node lists them.`,
    exit: 1,
  },
  'Q4438 applications-still-starting': {
    title: 'Applications still starting',
    message: 'an application is still starting: {reason}',
    remedy: 'run the same command again to continue waiting',
    explain: `quorate gives a running pod three minutes, plus the time of its startupProbe and the
initial delays of its probes, or its Deployment's progressDeadlineSeconds if that is longer. Image
pulls and init containers get 30 minutes. The command has stopped before the next machine, and has
rolled back no setting.

To have quorate wait longer, give the application a startupProbe. With --accept-loss, it does not
wait for applications.`,
    exit: 1,
  },
} satisfies CodeEntries

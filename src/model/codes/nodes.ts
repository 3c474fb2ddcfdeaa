import type { CodeEntries } from '../problem.js'

/** Settings of nodes, kube-proxy and CoreDNS. */
export const nodeCodes = {
  'Q1720 invalid-node-setting': {
    title: 'Invalid label, taint, name server or quantity',
    message: '{field} is {found}',
    remedy: 'write {expected}',
    explain: `Labels, taints and quantities have the same form as for kubectl. Name servers are
addresses, because CoreDNS cannot resolve their names. maxPods should not exceed the addresses in a
node's pod CIDR.`,
    exit: 2,
  },
  'Q1721 setting-owned-by-quorate': {
    title: 'Setting cannot be changed here',
    message: '{field} cannot be set: {instead}',
    remedy: 'remove it',
    explain: `quorate depends on some settings of the kubelet and kube-proxy, such as their ports
and certificates, and on some labels and taints. Others have a field of their own in the cluster
file.`,
    exit: 2,
  },
  'Q1722 setting-without-effect': {
    title: 'Setting has no effect',
    message: '{field} has no effect, because {reason}',
    remedy: 'remove it',
    explain: `Only workers and control planes have a kubelet and a node. A component that is not
enabled has no settings.`,
    exit: 2,
  },
  'Q1723 nothing-provides-services': {
    title: 'No kube-proxy, and no other network plugin',
    message: 'kube-proxy is not enabled, and the routed network plugin does not provide Services',
    remedy:
      'enable kube-proxy, or install a replacement. {apply} waits for Services, and fails if they do not work',
    explain: `Without kube-proxy, another component must forward the addresses of Services,
including that of the cluster DNS. Some network plugins do so: see spec.network.plugin.`,
    exit: 2,
  },
  'Q1724 no-node-for-metallb': {
    title: 'Taints leave no node for MetalLB',
    message: 'every node that runs ordinary pods has a taint, so MetalLB cannot run',
    remedy:
      'leave one worker without taints, use the effect PreferNoSchedule, or remove spec.loadBalancer',
    explain: `The MetalLB pods tolerate no taint. Without them, Services of type LoadBalancer get no
address.`,
    exit: 2,
  },
  'Q4510 component-rejects-setting': {
    title: 'The kubelet or kube-proxy rejects a setting',
    message: '{program} {version} rejects {field}: {complaint}',
    remedy: 'correct or remove it. No machine was changed',
    explain: `Before a change, quorate lets the kubelet and kube-proxy of the bundle read their new
configuration on this computer. They do not start. An unknown field is refused too, although these
components would ignore it. Field names are case-sensitive, and depend on the Kubernetes version.`,
    exit: 2,
  },
  'Q4511 node-setting-ends-pods': {
    title: 'A node setting would terminate pods',
    message: '{application} would lose its pods on {node}: {cause}',
    remedy:
      'change the application or the settings of {node} so that they match; or add --accept-loss',
    explain: `A taint with the effect NoExecute deletes all pods that do not tolerate it, at once
and whatever their disruption budgets say. A DaemonSet leaves a node whose labels it no longer
selects.

A kubelet that restarts terminates the pods that it would not admit as new ones: those that need a
label which the node has lost, that exceed maxPods or the allocatable resources, or that use a
sysctl which is no longer allowed. It restarts for new settings, binaries and certificates, and
with the static pods of a control plane. To move the pods first: quorate machine drain NODE`,
    exit: 1,
  },
  'Q4513 coredns-would-preempt': {
    title: 'No room for a new CoreDNS pod',
    message:
      'no node has room for a new CoreDNS pod, so it would preempt other pods, such as one of {application} on {node}',
    remedy:
      'make room on a node, or lower the requests in spec.dns.resources; or add --accept-loss',
    explain: `CoreDNS has a higher priority than applications. If no node has room for its requests,
the scheduler terminates other pods. A change of CoreDNS needs room for one additional pod, because
the previous one serves until it has terminated.

To see what is requested on each node: quorate kubectl describe nodes`,
    exit: 1,
  },
  'Q5620 node-not-initialised': {
    title: 'The cloud controller has not initialised a node',
    message: '{evidence}',
    remedy: 'install the cloud controller manager of your cloud, or read its log',
    explain: `With spec.cloudProvider, a new node has the taint
node.cloudprovider.kubernetes.io/uninitialized and gets no ordinary pods. The cloud controller
manager sets its provider ID, labels and addresses, and removes the taint. It ignores nodes that
joined before the field was set. When it runs, give each of those the taint:
  kubectl taint node NAME node.cloudprovider.kubernetes.io/uninitialized=true:NoSchedule`,
    exit: 4,
  },
} satisfies CodeEntries

import type { CodeEntries } from '../../model/problem.js'

/** Problems during the takeover of a kubeadm cluster. */
export const takeoverCodes = {
  'Q8601 takeover-unfinished': {
    title: 'Cluster is not taken over yet',
    message: '{cluster} must be taken over before {what}',
    remedy: 'apply the file as adopt wrote it: quorate apply cluster.yaml',
    explain: `quorate adopt changes nothing on a cluster. The first quorate apply installs what
other commands rely on, and restarts no pod of an application. If it was interrupted, the same
command continues. Nothing was changed.`,
    exit: 1,
  },
  'Q8602 changed-since-adoption': {
    title: 'File was changed after quorate adopt',
    message: '{machine}: changed since quorate adopt: {files}',
    remedy:
      'run adopt again, which writes a cluster file with the change. Or put it into your cluster file and add --overwrite',
    explain: `quorate writes these files again from the cluster file, which does not have the
change. With --overwrite, the changed files are set aside in /var/lib/quorate/set-aside.`,
    exit: 1,
  },
  'Q8603 nothing-to-keep': {
    title: 'Machine has nothing to keep',
    message: '{machine} has the keep field, but {reason}',
    remedy: 'remove keep from this machine in the cluster file, and run the same command again',
    explain: `With keep, quorate installs neither containerd nor a kubelet. So only a host that ran
the cluster before quorate adopt can have it. A new host, or one that was reinstalled, gets
quorate's binaries.`,
    exit: 1,
  },
  'Q8604 kept-programs-outdated': {
    title: 'Kept binaries cannot change their version',
    message:
      'the file has Kubernetes {to}, but keeps kubelets or a kube-proxy of the running version',
    remedy: 'quorate upgrade {file} --to {to}',
    explain: `quorate upgrade removes the keep fields from the file, drains one node at a time, and
installs quorate's containerd and kubelet. Nothing was changed.`,
    exit: 1,
  },
  'Q8605 etcd-would-be-older': {
    title: 'etcd would be downgraded',
    message: 'etcd runs {from}, and the cluster file would give it {to}',
    remedy:
      'set spec.keep.etcdImage to the image that the members run, with a tag that begins with {from}',
    explain: 'An older etcd may not read the data of a newer one. Nothing was changed.',
    exit: 1,
  },
  'Q8606 adopted-cluster-stays': {
    title: 'quorate does not delete an adopted cluster',
    message:
      '{cluster} was built with kubeadm, and quorate leave would delete it with all its data',
    remedy:
      'to go on without quorate, see docs/how-to/go-on-with-kubeadm.md. To delete the cluster, run kubeadm reset on each node',
    explain: `quorate leave removes a cluster from its hosts. While a machine has the keep field,
its runtime and its kubelet are not quorate's, so the command is refused. Nothing was changed.`,
    exit: 1,
  },
  'Q8620 pods-cannot-reach-endpoint': {
    title: 'Pods cannot reach the virtual IP',
    message:
      'pods on {nodes} reach an API server, but not {address}, to which the takeover would send them',
    remedy:
      'set spec.keep.podsBypassBalancer to true in the cluster file, and run the same command again',
    explain: `quorate points the kubernetes Service at the load balancers, so that pods do not wait
for a dead API server. If the network plugin does not masquerade, the load balancers need a route to
the pod subnet. Nothing was changed.`,
    exit: 1,
  },
  'Q8621 pods-not-ready-again': {
    title: 'Pods not Ready after a kubelet restart',
    message:
      'the kubelet of {node} has not reported these pods as Ready again after {seconds} s: {pods}',
    remedy:
      'find the cause: quorate kubectl describe pod -n NAMESPACE NAME. When the pods are Ready, run the same command again',
    explain: `Before Kubernetes 1.35, a kubelet restart makes pods with probes not ready until their
next probe. The takeover waits for them, so that an application does not lose replicas on several
nodes at once. The next run waits for them again. With --accept-loss, it then continues anyway.`,
    exit: 1,
  },
  'Q8622 test-objects-rejected': {
    title: 'A policy rejects the objects of the test pods',
    message: 'the cluster would not admit the quorate-system namespace or its objects: {reasons}',
    remedy:
      'create the quorate-system namespace as your policies require, exempt its objects from them, and run the same command again',
    explain: `quorate tests the network with a DaemonSet and a Service in the quorate-system
namespace, and tries them with dry runs before a takeover. While that namespace does not exist, it
tries them in the default namespace, whose policies can be stricter. Nothing was changed.`,
    exit: 1,
  },
  'Q8501 takeover-obstacle': {
    title: 'A cluster file cannot express the cluster',
    message: '{what}',
    remedy: '{next}',
    explain: `quorate apply writes the configuration of the control plane, the kubelets, kube-proxy,
CoreDNS and the load balancers from the cluster file. A setting that the file cannot express would
be lost, so quorate adopt names all of them and stops.

quorate takes over plain kubeadm clusters with containerd on hosts with apt or dnf, in the versions that
it installs itself. It issues certificates, so the control planes must have the CA keys.`,
    exit: 1,
  },
  'Q8502 takeover-refused': {
    title: 'The cluster was not adopted',
    message: 'quorate cannot take over this cluster as it is; nothing was changed',
    remedy:
      'correct this and run the command again, or check, back up and drill the cluster as it is: quorate adopt --observe {host}',
    explain: `The errors before this one (Q8501) name the reasons. With --observe, quorate installs
nothing and needs no cluster file.`,
    exit: 1,
  },
  'Q8201 balancer-not-replaceable': {
    title: 'A load balancer cannot be handed over',
    message: 'quorate cannot replace this load balancer: {reason}',
    remedy:
      'apply the file with the load balancers that adopt found, and change them afterwards; or write balancer: external',
    explain: `quorate's keepalived uses VRRP version 3 with unicast. A keepalived with other
settings does not understand it, and would take the virtual IP too. So all load balancers of the
cluster are handed over in one step: each must respond, keep its role, and run keepalived as a
service. With balancer: external, quorate leaves your load balancers alone.`,
    exit: 1,
  },
  'Q8202 balancer-hand-over-taken-back': {
    title: 'The hand-over of the load balancers was rolled back',
    message:
      'the load balancers run their previous configuration again, because of this:\n{output}',
    remedy: 'correct the cause, then run the same command again',
    explain: `The standbys get the new proxy first, and the holder of the virtual IP last. If the
new configuration does not work on one of them, all of them get their previous files back. A unit or
drop-in of your own can conflict with it:
  quorate ssh MACHINE -- systemctl cat haproxy keepalived

If another machine runs VRRP for the same address, run quorate adopt again and name that machine
too.`,
    exit: 1,
  },
  'Q8203 balancer-hand-over-unfinished': {
    title: 'The hand-over of the load balancers is not finished',
    message: 'the virtual IP may have no standby now:\n{output}',
    remedy: 'correct the cause, then run the same command again',
    explain: `keepalived stays off on a standby that has not been handed over, because it would take
the virtual IP beside the holder. Do not start it by hand while the holder works. If the holder
fails before the command has run again, start it on one standby:
  systemctl start keepalived`,
    exit: 1,
  },
  'Q8503 cluster-name-taken': {
    title: 'Another cluster has this name',
    message: 'this computer knows another cluster with the name {cluster}',
    remedy: 'choose a name for this one: quorate adopt {host} --name NAME',
    explain: `The state directory has one directory for each name. Without --name, an adopted
cluster has the clusterName of kubeadm, which is "kubernetes" for most clusters.`,
    exit: 1,
  },
} satisfies CodeEntries

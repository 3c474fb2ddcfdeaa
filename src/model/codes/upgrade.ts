import type { CodeEntries } from '../problem.js'

/** Q415: changes of the Kubernetes version. Q417: updates of single components. */
export const upgradeCodes = {
  'Q4150 upgrade-skips-version': {
    title: 'Upgrade skips a minor version',
    message: 'a cluster cannot change from {from} to {to} at once; {between} is between them',
    remedy: 'change to a patch of {between} first: quorate upgrade --to {between}.PATCH',
    explain: `During an upgrade, API servers of both versions run side by side. Kubernetes supports
that only for neighbouring minor versions: a new API server stores objects so that the previous
minor version can still read them.

Version skew policy: https://kubernetes.io/releases/version-skew-policy/`,
    exit: 2,
  },
  'Q4151 upgrade-to-older-version': {
    title: 'Older version requested',
    message: 'the cluster runs {from}, and {to} is older',
    remedy: 'to go back, run: quorate upgrade --back --to {to}',
    explain: `You can downgrade by one minor version. quorate then changes kube-proxy and the
kubelets before the API servers, because a kubelet must not be newer than an API server.`,
    exit: 2,
  },
  'Q4152 upgrade-back-to-newer-version': {
    title: 'Newer version requested with --back',
    message: 'the cluster runs {from}, and {to} is newer',
    remedy: 'run the same command without --back',
    explain: `With --back, you can only choose a version that is older than the current one.`,
    exit: 2,
  },
  'Q4163 downgrade-adds-control-plane': {
    title: 'New control plane in a downgrade',
    message:
      'the file adds the control plane {names}, and also changes Kubernetes from {from} to the older version {to}',
    remedy:
      'remove {names} from the file, and run the same command again. Then add the machine: quorate machine add NAME',
    explain: `A new control plane joins before the others change. Its API server would already have
the older version, and the kubelets of all other machines would be newer, which Kubernetes does not
support. Nothing was changed.`,
    exit: 2,
  },
  'Q4166 network-change-in-upgrade': {
    title: 'The network and the version change together',
    message: '{fields} cannot change together with the Kubernetes binaries of the nodes',
    remedy: '{advice}: run {apply}. Then {next}',
    explain: `An upgrade tests each node with a new pod before it changes the next one. While the
endpoint, the type of load balancer or the pod network changes, or CoreDNS or kube-proxy is enabled
or disabled, a new pod may work only at the end. So a version that breaks nodes would reach all of
them. Nothing was changed.`,
    exit: 2,
  },
  'Q4164 etcd-version-not-possible': {
    title: 'etcd cannot change to this version',
    message: 'etcd runs {from}, and cannot change to {to}: {reason}',
    remedy:
      'set spec.etcd.version to "{version}" in the cluster file, and run the same command again',
    explain: `etcd upgrades by one minor version at a time, from a recent patch. quorate installs
that patch when you apply the file with the current version. When the last member has the new
version, the data changes its format, and quorate cannot downgrade it. Nothing was changed.`,
    exit: 2,
  },
  'Q4165 kubelets-too-old': {
    title: 'Kubelets are too old for this upgrade',
    message:
      'a kubelet runs v1.{minor}, which Kubernetes does not support with API servers of {to}',
    remedy: 'upgrade the kubelets first: quorate upgrade --to {from}',
    explain: `An upgrade changes the API servers before the kubelets, and a kubelet may be at most
three minor versions older than they are. Nothing was changed.`,
    exit: 2,
  },
  'Q4153 cluster-unhealthy': {
    title: 'Cluster not healthy enough for this change',
    message: '{failed} of {total} checks fail: {first}',
    remedy: 'see all of them: quorate check. Repair the cluster, then run the same command again',
    explain: `An upgrade and a new certificate authority restart services on one machine at a time.
If another machine is already down, this can cause an outage. Therefore quorate starts only when all
checks pass. Nothing was changed. An upgrade leaves out workers that do not respond.

If you want to repair the cluster with quorate up or apply, and the file contains another Kubernetes
version than the cluster runs, first write the running version into the file. quorate plan shows
both.

An interrupted change continues without this check.`,
    exit: 4,
  },
  'Q4154 upgrade-removes-objects': {
    title: 'Objects of a removed API',
    message:
      'Kubernetes {to} does not support {api}, but the cluster has {count} objects of it: {names}',
    remedy:
      'delete them, or store them with a newer API version: quorate kubectl get {resource} --all-namespaces',
    explain: `Without an API version that can read them, these objects would remain in etcd
permanently, and you could not delete the namespaces that contain them. The release notes of each
version list the removed API versions. Nothing was changed.`,
    exit: 1,
  },
  'Q4156 upgrade-nothing-newer': {
    title: 'No newer version',
    message:
      'the cluster runs {from}, and this release of quorate pins no newer version that it can change to',
    remedy: 'name the version, with a patch number: quorate upgrade --to {next}.PATCH',
    explain: `Without --to, an upgrade chooses among the pinned versions, which were tested with
this release of quorate. With --to, it accepts any patch of a supported minor version. The patches
are listed at https://kubernetes.io/releases/`,
    exit: 2,
  },
  'Q4157 node-not-back': {
    title: 'Node not Ready after a kubelet upgrade',
    message: '{node} is not Ready with kubelet {version} after {seconds} s: {reason}',
    remedy:
      'read the log: quorate ssh {node} journalctl -u kubelet -n 50. Then run the same command again',
    explain: `After a kubelet upgrade, its node must report the new version and be Ready before
quorate changes the next machine. The other machines still run the previous version. Pods on this
node continue to run.

Common causes: a kubelet flag or setting that the new version no longer accepts, and a container
runtime that it does not support.`,
    exit: 1,
  },
  'Q4158 version-in-file-differs': {
    title: 'File contains another Kubernetes version',
    message: 'the cluster runs Kubernetes {from}, but {file} contains {to}',
    remedy:
      'to keep {from}, write kubernetesVersion: {from} into {file}. To change to {to} first: quorate upgrade {flags} {file}',
    explain: `This command also applies the file, and with this file it would change the Kubernetes
version on all machines. Only quorate upgrade does that, and for a newer version also up and apply.
Nothing was changed.

quorate init writes the newest version, so a new file for an older cluster needs the version that
the cluster runs. You can also remove the line with kubernetesVersion: then the cluster keeps its
version.`,
    exit: 2,
  },
  'Q4170 packages-not-updated': {
    title: 'Packages of the load balancer not updated',
    message: 'the package manager could not update the load balancer on {machine}: {output}',
    remedy:
      'repair what it reports, with apt for example: quorate ssh {machine} -- apt-get -f install. Then run the same command again',
    explain: `quorate updates one load balancer at a time and stops at the first failure. The others
keep their previous version and serve clients.

Common causes:
  - the package is on hold: apt-mark showhold lists it, apt-mark unhold NAME releases it
  - a repository is not reachable
  - an earlier installation of any package was interrupted
  - the new version rejects the configuration: journalctl -u haproxy -n 50 shows the reason. The previous process continues to run`,
    exit: 1,
  },
  'Q4171 coredns-not-updated': {
    title: 'CoreDNS not updated',
    message: 'the new CoreDNS pods are not ready after {seconds} s: {reason}',
    remedy:
      'see why: quorate kubectl -n kube-system describe pods -l k8s-app=kube-dns. Then run the same command again',
    explain: `The CoreDNS Deployment replaces one pod at a time and waits until each is ready. The
other pods continue to respond with the previous version.

To roll back: quorate kubectl -n kube-system rollout undo deployment coredns`,
    exit: 1,
  },
  'Q4172 kube-proxy-not-running': {
    title: 'kube-proxy not running on a ready node',
    message:
      'kube-proxy is not ready after {seconds} s, so the CoreDNS pods stay as they are: {reason}',
    remedy:
      'see why: quorate kubectl -n kube-system describe pods -l k8s-app=kube-proxy. Then run the same command again',
    explain: `A node without a running kube-proxy keeps its rules for Services, with the addresses
of the current pods. If those were replaced, DNS would fail on that node. The same applies to the
other Deployments that quorate declares.`,
    exit: 1,
  },
} satisfies CodeEntries

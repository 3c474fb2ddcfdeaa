import type { CodeEntries } from '../../model/problem.js'

/** Problems with add-ons: Helm charts, manifests, NetworkPolicies and MetalLB. */
export const addonCodes = {
  'Q1770 chart-source-unclear': {
    title: 'A chart has no clear source',
    message: 'the chart of {name} cannot be found: {reason}',
    remedy: 'write chart, repository and version, or only path',
    explain: `A chart comes from a repository (chart, repository and version), from a registry
(chart: oci://HOST/PATH and version), from a repository that you added to helm (chart: REPO/NAME and
version), or from this computer (path). The version must be exact, so that the same file always
installs the same chart.`,
    exit: 2,
  },
  'Q1771 addon-repeated': {
    title: 'An add-on is in the file twice',
    message: '{of} appears twice in spec.addons',
    remedy: 'remove or rename one of them',
    explain:
      'Each would replace the other at every change. Objects count as the same if API group, kind, namespace and name are the same.',
    exit: 2,
  },
  'Q1772 policies-need-routed': {
    title: 'The NetworkPolicy add-on needs the routed plugin',
    message: 'spec.addons.networkPolicies is only for the routed network plugin',
    remedy: 'remove spec.addons.networkPolicies, and let your network plugin enforce the policies',
    explain: `Other plugins enforce NetworkPolicies themselves, or send packets along paths that
kube-network-policies does not see. If it suits your plugin, list its manifest in
spec.addons.manifests.`,
    exit: 2,
  },
  'Q2801 addon-needs-go': {
    title: 'An optional component has to be compiled',
    message: 'quorate compiles {names} from Go modules, and this computer has no Go 1.21 or newer',
    remedy:
      'install Go (https://go.dev/dl/), or import a bundle from a computer that has it; for an add-on, you can also use its chart in spec.addons.charts',
    explain: `quorate installs only binaries whose digests it knows. For some add-ons, etcd 3.5 and
3.7, it knows the digests of the sources, but not of the official images. The other binaries still
come from their releases.`,
    exit: 2,
  },
  'Q4540 addon-not-applied': {
    title: 'An object of an add-on was not applied',
    message: '{of} was not applied: {reason}',
    remedy: 'correct the cause, then run {apply}',
    explain: `quorate applies all other objects, and deletes none of these add-ons until all are
applied. It tries again until spec.addons.timeoutSeconds if a kind or a namespace does not exist
yet, or a webhook does not respond. Changes to the machines do not depend on add-ons.

If another Service has the node port or the cluster IP of a Service, for example after a rename,
quorate names it, and leaves the workloads of these add-ons as they are.`,
    exit: 1,
  },
  'Q4555 volume-not-released': {
    title: 'The volume is not released',
    message: 'the volume {name} was not deleted: {reason}',
    remedy: 'see which volumes are released: quorate set-aside list',
    explain: `quorate deletes a local volume only while no claim has it or asks for it, and no
process has mounted its directory. It tests that again immediately before the deletion.`,
    exit: 1,
  },
  'Q4556 released-volume-leaves': {
    title: 'Released volume on a machine that is being removed',
    message: 'the data of the deleted claim {claim} exists only on {node}, in the volume {name}',
    remedy:
      'copy the data if you need it, and delete the volume (quorate set-aside prune --volume {name}), or add --accept-loss',
    explain: `A local volume keeps its data when its claim is deleted, in case that was a mistake.
The data leaves the cluster with the machine. Nothing was changed.`,
    exit: 1,
  },
  'Q4557 volume-not-restored': {
    title: 'A restored volume has no data',
    message: '{evidence}',
    remedy:
      'stop the application, and copy its data into that directory from your own backup. To start without the data, delete the claim and its pods',
    explain: `The cluster is restored. Its backup has the objects of applications, but not the
content of their volumes. A local volume loses its directory with its machine, when it is pruned, or
when its claim is deleted under the reclaim policy Delete.

A pod waits until the directory of a \`local\` volume exists again. Kubernetes replaces that of a
\`hostPath\` volume with an empty one.`,
    exit: 4,
  },
  'Q4541 addon-not-ready': {
    title: 'An add-on did not become ready',
    message: 'not ready after {seconds} s: {reasons}',
    remedy: 'find the cause with quorate kubectl -- get events -A, correct it, then run {apply}',
    explain: `The objects are applied and stay. If the add-on only needs longer, for example to pull
its images, raise spec.addons.timeoutSeconds. Changes to the machines do not depend on add-ons.`,
    exit: 1,
  },
  'Q4542 helm-missing': {
    title: 'helm is not installed',
    message: 'the release {release} has to change, and helm is not installed on this computer',
    remedy: 'install helm (https://helm.sh/docs/intro/install/), then run {apply}',
    explain:
      'quorate runs the helm in your PATH, with your repositories and credentials. It needs helm only if a release has to change.',
    exit: 1,
  },
  'Q4543 helm-failed': {
    title: 'helm has failed',
    message: 'helm {verb} of {release} has failed: {said}',
    remedy: 'correct the cause, then run {apply}',
    explain: `quorate does not roll a release back, because the new version may have migrated data.
To go back, restore the previous version and values in the cluster file. If the release only needs
longer, raise spec.addons.timeoutSeconds. Changes to the machines do not depend on add-ons.`,
    exit: 1,
  },
  'Q4544 addon-removal-loses': {
    title: 'The removal of an add-on would lose data or a function',
    message: '{application} is no longer in the cluster file, and deleting it would lose {what}',
    remedy: 'put it back, or add --accept-loss. To keep it: {keep}',
    explain: `quorate deletes what you remove from spec.addons. It asks first, unless the object and
all that is deleted with it are of kinds that are known to hold no data. Volumes,
CustomResourceDefinitions and custom resources are not. It also asks for a namespace, ConfigMap or
Secret in which others have stored something, for a Secret with a value that a chart has generated,
and for what may be the network plugin.`,
    exit: 1,
  },
  'Q4545 kernel-without-queue': {
    title: 'The kernel cannot enforce NetworkPolicies',
    message:
      'the kernel {kernel} of {of} cannot enforce NetworkPolicies, because it lacks the nftables queue statement',
    remedy:
      'run there: sudo modprobe nft_queue. If that fails, boot a kernel with CONFIG_NFT_QUEUE. Or set spec.addons.networkPolicies: reject lets the API refuse policies, and false ignores them',
    explain: `The kernel hands the first packet of a connection to kube-network-policies through a
queue. Without it, no policy has an effect. The kernels of Debian and Ubuntu have the module
nft_queue. After a kernel upgrade, a host may need a reboot to load it. The machines of a lab use
the kernel of this computer.`,
    exit: 1,
  },
  'Q4546 policy-takes-effect': {
    title: 'A NetworkPolicy would take effect',
    message:
      '{application} has had no effect so far. With spec.addons.networkPolicies: true, it drops the connections that it does not allow',
    remedy:
      'read it: quorate kubectl -- describe networkpolicy -n {namespace} {name}. Then correct or delete it, or add --accept-loss',
    explain: `The routed plugin alone ignores NetworkPolicies, so nobody has noticed if one forbids
a connection that an application needs, such as to DNS. Charts often bring policies of their own.
Connections that are open stay open.`,
    exit: 1,
  },
  'Q4547 replacement-not-ready': {
    title: 'The replacement of a component has no ready pod',
    message:
      '{service} of your add-ons would replace that of {component}, and selects no ready pod',
    remedy: 'enable {component} again, and run {apply} without this Service. Then make this change',
    explain: `Clients use the new Service as soon as it has the name or the cluster IP of the
previous one. They would get no response until its pods are ready, and none at all if these fail.
Nothing was changed. If you cannot install the pods without the Service, disable the component in
one change, and add the replacement in the next. Clients then get no response in between.`,
    exit: 1,
  },
  'Q4549 addon-files-outdated': {
    title: 'Manifests or charts are older than those in the cluster',
    message: 'your manifests or charts would undo the change by {by} from {at} UTC, in {of}',
    remedy: 'get the current files, and apply them. To roll back on purpose, add --overwrite',
    explain: `The cluster stores digests of the last 100 versions of your manifests and chart values.
These files have an earlier value or lack a newer object, and nothing shows that they have ever had
the change: it was not applied from this directory and computer, and they contain no later change.
An older copy and a deliberate rollback look the same.`,
    exit: 1,
  },
  'Q4550 job-outcome-unknown': {
    title: 'The outcome of a Job is unknown',
    message: '{of} is gone, and nothing shows whether it has completed. It does not run again',
    remedy:
      'check its effect. To run it again, change its name or its spec, such as an annotation of its pod template, then run {apply}',
    explain: `The command that started the Job ended first. Then the Job deleted itself and its events
expired, or somebody deleted it. A second run of a migration or an import can damage data, so quorate
repeats only a Job that is known to have failed.`,
    exit: 1,
  },
  'Q5224 addon-down': {
    title: 'An add-on is not ready',
    message: '{evidence}',
    remedy:
      'find the cause with quorate kubectl -- describe; {apply} restores objects that were deleted',
    explain: `A Deployment, StatefulSet or DaemonSet of spec.addons has fewer ready pods than it
should, an object is missing, or a release has failed. No change, upgrade or drill waits for this
check.`,
    exit: 4,
  },
  'Q5225 policy-without-effect': {
    title: 'A NetworkPolicy has no effect',
    message: '{evidence}',
    remedy: '{repair}',
    explain: `The network plugin routed enforces NetworkPolicies with kube-network-policies. On a node
where that does not run, pods can open and accept the connections that a policy forbids. No change,
upgrade or drill waits for this check.

If another program enforces your policies, or you accept that they have no effect, set
spec.addons.networkPolicies: false.`,
    exit: 4,
  },
  'Q4336 address-leaves-pool': {
    title: 'A Service would lose its address',
    message:
      '{application} has the address {address}, which is not in the new spec.loadBalancer.addressPool',
    remedy:
      'add {address}/32 to the pool, or add --accept-loss and tell the clients the new address',
    explain: `MetalLB takes an address from a Service as soon as no pool contains it. The Service
gets another address if one is free, and none if it requests this one. Clients and DNS records that
use the address stop working.`,
    exit: 1,
  },
  'Q4337 address-loses-metallb': {
    title: 'A Service would lose its address with MetalLB',
    message:
      '{application} has the address {address} from MetalLB, which would be removed because the file has no spec.loadBalancer',
    remedy: 'put spec.loadBalancer back, change the type of the Service, or add --accept-loss',
    explain: `quorate removes MetalLB when spec.loadBalancer is removed from the file. Then no node
announces the addresses of its pools, including those of pools that you have created. Clients and
DNS records that use them stop working.`,
    exit: 1,
  },
  'Q4512 component-switched-off': {
    title: 'CoreDNS or kube-proxy would be removed',
    message: '{field} is false, so {component} would be removed: {consequence}',
    remedy: 'have its replacement ready and add --accept-loss, or remove the field',
    explain: `Every application depends on these components. quorate deletes their objects, and the
kube-proxy rules on each node. It first waits until your manifests and charts are ready, unless one
needs a host port or the cluster IP of the component. It cannot tell whether one of them is a
replacement. To get a component back, remove the field and apply the file.`,
    exit: 1,
  },
} satisfies CodeEntries

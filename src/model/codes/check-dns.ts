import type { CodeEntries } from '../problem.js'
import { defineCheckProblem } from './check.js'

/** Checks of the name servers that pods have. */
export const dnsCheckCodes = {
  'Q5703 coredns-name-servers-differ': defineCheckProblem(
    'CoreDNS has outdated name servers',
    '{next}',
    `CoreDNS forwards names outside the cluster to the servers in its resolv.conf. The kubelet
copies them from the node when a pod starts, so a running replica does not follow a change of the
host. This is a warning as long as all of its servers still answer.

To replace the replicas one at a time:
  {apply}

They stay if the new servers do not answer from the pod network, if a node that could get a replica
has servers that do not, or if no node has room for one more replica.

To be independent of the hosts, set spec.dns.upstreams.`,
  ),
  'Q5704 pods-have-no-name-server': defineCheckProblem(
    'The name server for new pods does not answer',
    'run that name server for {machine}, or correct kubelet.config.clusterDNS and run {apply}',
    `The kubelet gives each new pod the addresses in its clusterDNS. quorate has asked them for the
name of the Service kubernetes, from that node. Pods that started earlier may still work, because
they keep their name servers.

A DNS cache that runs as a DaemonSet must tolerate the taints of every node. To see where it runs:
  quorate kubectl get pods --all-namespaces -o wide`,
  ),
} satisfies CodeEntries

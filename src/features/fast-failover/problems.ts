import { defineCheckProblem } from '../../model/codes/check.js'
import type { CodeEntries } from '../../model/problem.js'

/** Problems with `spec.fastFailover`. */
export const fastFailoverCodes = {
  'Q1791 fast-failover-not-possible': {
    title: 'Fast failover not possible for this cluster',
    message: 'spec.fastFailover cannot work, because {reason}',
    remedy: 'remove spec.fastFailover',
    explain: `Fast failover runs on the machines of the control plane. It considers a node lost if the
node responds to no probe and misses a renewal of its Lease. With the timing profile wide-area, that
would take longer than ten seconds, and partitions of that length are normal.`,
    exit: 2,
  },
  'Q5607 fast-failover-not-running': defineCheckProblem(
    'Fast failover not running',
    '{apply}',
    `Each control plane runs quorate-fast-failover.service, which probes the nodes. One of them is
enough. Without any, Services use the pods of a lost node until its grace period has passed, as in
any Kubernetes cluster.

The service uses the API server of its own machine, and starts again every two seconds while that
fails. If the API server is not ready, repair it first.

To investigate:
  quorate ssh NAME -- journalctl -u quorate-fast-failover -n 20`,
  ),
  'Q5608 fast-failover-rejected': defineCheckProblem(
    'The API server rejects fast failover',
    '{repair}',
    `When a node is lost, quorate-fast-failover.service reads the Services, and sets the condition
Ready of the node's pods to False. This check sends the same requests with the service's token, as a
server-side dry run, for one pod of each of up to 30 Services. It changes no pod.

While a request is rejected, Services use the pods of a lost node until its grace period has passed,
as in any Kubernetes cluster. No change, upgrade or drill waits for this check.

Admission policies and webhooks must let the user
system:serviceaccount:kube-system:quorate-fast-failover update pods/status.

To investigate:
  quorate kubectl describe clusterrole,clusterrolebinding quorate-fast-failover
  quorate kubectl get validatingadmissionpolicies
  quorate kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations`,
  ),
} satisfies CodeEntries

import type { CodeEntries } from '../problem.js'

/** Q79: elections (quorate elect). */
export const electCodes = {
  'Q7901 lock-options-invalid': {
    title: 'Invalid lock options',
    message: '{what}',
    remedy: 'quorate elect --help',
    explain: `quorate elect stores its lock in etcd or in Kubernetes. All machines that take part
must use the same store:

  --etcd https://10.0.0.21:2379,https://10.0.0.22:2379 --cacert ca.crt --cert client.crt --key client.key
  --kubeconfig FILE [--context NAME] [--namespace NAME]      a Lease; in a pod, the service account is the default

With https, --cacert is required. --cert and --key must be used together. Nothing was started.`,
    exit: 2,
  },
  'Q7902 duration-invalid': {
    title: 'Invalid duration',
    message: 'cannot use {what}: {rule}',
    remedy: 'quorate elect --lock NAME --ttl 5s ... -- COMMAND',
    explain: `All times follow from the lease duration (--ttl). If renewals fail, COMMAND receives
SIGTERM and, after --grace, SIGKILL at 9/10 of the lease. At least half of the lease must remain for
retries, so --grace can be at most two fifths of the lease. The lease duration is in whole seconds.

If COMMAND needs longer to stop, use a longer lease. For a normal stop (systemctl stop),
--stop-timeout applies instead, and the lock stays held.

Nothing was started.`,
    exit: 2,
  },
  'Q7903 lock-credentials-invalid': {
    title: 'Cannot use the credentials for the lock',
    message: '{path}: {reason}',
    remedy: 'use existing files that you can read and that contain the credentials of the store',
    explain: `quorate elect reads the etcd certificates or the kubeconfig before it takes part in an
election. It supports client certificates and bearer tokens. It does not support credential plugins
(exec, auth-provider) and insecure-skip-tls-verify.

To investigate:
  ls -l FILE
  kubectl --kubeconfig FILE config view
  kubectl --kubeconfig FILE auth can-i update leases

To fix it: create a service account with a Role for leases (get, list, watch, create, update) and
write its token into a kubeconfig.

Nothing was started.`,
    exit: 2,
  },
  'Q7904 elected-command-not-started': {
    title: 'Cannot start COMMAND',
    message: '{command}: {reason}',
    remedy: 'write the full path of the command after --',
    explain: `quorate runs everything after -- without a shell. To use pipes or variables: -- sh -c
'...'

To investigate:
  command -v COMMAND
  ls -l COMMAND

quorate checks the command before the election, so that no machine is elected that cannot run it.`,
    exit: 2,
  },
  'Q7905 lock-store-unsupported': {
    title: 'Store not supported for locks',
    message: '{endpoint}: {reason}',
    remedy: 'use a real etcd, or a Kubernetes API server that keeps its objects in etcd',
    explain: `The lock needs a lease that expires and a number that only grows, which is the fencing
token. This store does not provide one of them.

To investigate:
  etcdctl lease grant 5
  kubectl get lease NAME -o jsonpath='{.metadata.resourceVersion}'

Nothing was started.`,
    exit: 1,
  },
  'Q7906 status-file-not-written': {
    title: 'Cannot write the status file',
    message: '{path}: {reason}',
    remedy:
      'use a file in an existing directory that you can write to, for example /run/quorate/NAME.json',
    explain: `quorate elect writes its status to a temporary file in the same directory and then
renames it. With systemd, add RuntimeDirectory=quorate to the unit to create /run/quorate.

Nothing was started.`,
    exit: 2,
  },
  'Q7907 lock-store-unreachable': {
    title: 'Lock store unreachable',
    message: 'could not read the holder of {lock} from {endpoint}: {reason}',
    remedy: 'check the addresses, and that the store has a quorum',
    explain: `Reading the holder of a lock needs a quorum, because a member that is disconnected
from the others could return old data. The holder may still be active, or it has stopped because it
could not renew its lease.

To investigate:
  etcdctl --endpoints ... endpoint status -w table
  quorate check`,
    exit: 5,
  },
} satisfies CodeEntries

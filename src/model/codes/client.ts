import type { CodeEntries } from '../problem.js'

/** Q7000 to Q7499: CAs and credentials. From Q7500: requests to API servers and etcd. */
export const clientCodes = {
  'Q7001 authorities-damaged': {
    title: 'Certificate authorities damaged',
    message: 'cannot use the keys of this cluster: {path}: {reason}',
    remedy: 'restore the directory of {path} from a backup',
    explain: `The state directory contains the certificate authorities (CAs) of the cluster: for
Kubernetes, for etcd and for the aggregation layer, and the key that signs service account tokens.
All certificates depend on them, so quorate never replaces existing ones.

To investigate:
  ls -lR the directory in the message
  openssl x509 -in FILE -noout -subject -dates

To fix it: restore the whole directory "authorities" from a backup. You can also copy the files from
a control plane, where they are in /etc/kubernetes/pki: the .crt and .key files of ca, etcd/ca and
front-proxy-ca, and sa.key and sa.pub.`,
    exit: 1,
  },
  'Q7002 keys-not-written': {
    title: 'Cannot write keys',
    message: 'cannot write {path}: {reason}',
    remedy: 'free disk space or correct the permissions, then run the same command again',
    explain: `The operating system refused to write a key or certificate. quorate writes to a
temporary file first, so no incomplete file remains. Nothing was changed on any machine.

To investigate, run df -h and ls -ld for the directory in the message.`,
    exit: 1,
  },
  'Q7003 authority-expired': {
    title: 'Certificate authority expired',
    message: 'the certificate authority {name} of this cluster expired on {date}',
    remedy: 'check the clock of this computer with date; if it is correct: {apply}',
    explain: `Certificate authorities are valid for ten years, and quorate check warns one year
before they expire. When one has expired, the components of the cluster accept no new connections
from each other. Pods continue to run.

{apply} repairs the cluster. It reissues the CA, with the same key and new dates, replaces all
certificates and starts the control plane again. Do not change any clock.

After a CA was reissued, also if it had not expired yet:
  1. Restart your pods that use the API, for example those of your network plugin, because many clients read the
     CA certificate only at startup. quorate replaces the pods that it manages:
       quorate kubectl -n NAMESPACE rollout restart deployment NAME
  2. Distribute new kubeconfigs: quorate kubeconfig
  3. Other operators fetch the new certificates: quorate adopt USER@HOST`,
    exit: 1,
  },
  'Q7004 external-etcd-credentials-unreadable': {
    title: 'Cannot read the credentials of the external etcd',
    message: 'cannot read {path}: {reason}',
    remedy: 'set spec.etcd.external in the cluster file to existing files that you can read',
    explain: `For an external etcd cluster, the file names a CA certificate, a client certificate
and its key on this computer. quorate copies them to the control planes and uses them itself.
Nothing was changed.

To investigate:
  ls -l FILE
  quorate config explain spec.etcd.external`,
    exit: 2,
  },
  'Q7005 secret-missing': {
    title: 'Cannot read a secret',
    message: 'cannot read {field} from {source}: {reason}',
    remedy:
      'provide it and run the same command again. sudo passes a variable on with --preserve-env=NAME',
    explain: `The cluster file names a file or an environment variable for each password. quorate
reads it when it plans a change, and does not record it.`,
    exit: 2,
  },
  'Q7501 connection-failed': {
    title: 'Connection failed',
    message: 'could not connect to {endpoint}: {reason} (after {elapsedMs} ms)',
    remedy: 'see which part is down: quorate status',
    explain: `"connection refused" means that the machine is up, but nothing listens on the port:
the process is not running. A timeout means that the machine is down or hangs, or that the network
or a firewall drops the packets. No request was sent.

To investigate:
  quorate machines                     is the machine running?
  quorate ssh NAME -- ss -ltn          is a process listening on the port?`,
    exit: 5,
  },
  'Q7502 tls-handshake-failed': {
    title: 'TLS handshake failed',
    message: 'TLS handshake with {endpoint} failed: {reason}',
    remedy: 'quorate check',
    explain: `Typical causes: the server certificate is from another CA (for example of another
cluster with the same address), it has expired or does not contain the requested name, or the server
rejects the client certificate. A timeout means that the process hangs or is still starting. No
request was sent.

To investigate:
  quorate check                        compares the server certificates with the file
  quorate ssh NAME -- date             is the clock correct?`,
    exit: 5,
  },
  'Q7503 request-not-sent': {
    title: 'Connection closed while sending',
    message: '{endpoint}: the connection was closed before the whole request was sent: {reason}',
    remedy: 'run the same command again; all commands are safe to repeat',
    explain: `The server stopped or restarted. The request may or may not have taken effect.

To investigate:
  quorate status`,
    exit: 5,
  },
  'Q7504 response-timed-out': {
    title: 'No response in time',
    message: '{endpoint} accepted the request but did not respond: {reason} (after {elapsedMs} ms)',
    remedy: 'quorate status',
    explain: `The server hangs, is overloaded or waits for another component: an API server waits
for etcd, and an etcd member without quorum waits up to 7 seconds for a leader. The request may or
may not have taken effect.

To investigate:
  quorate status
  quorate ssh NAME -- uptime           is the machine overloaded?`,
    exit: 5,
  },
  'Q7505 response-incomplete': {
    title: 'Incomplete response',
    message: '{endpoint}: the response ended early: {reason}',
    remedy: 'run the same command again; all commands are safe to repeat',
    explain: `The server stopped, or the connection was interrupted. A request that changes
something has probably taken effect.

To investigate:
  quorate status`,
    exit: 5,
  },
  'Q7510 api-request-refused': {
    title: 'API server rejected the request',
    message: '{endpoint}: {what}: {status} {reason}: {message}',
    remedy: 'quorate status',
    explain: `The status shows why:

  403 Forbidden      the certificate has no permission; right after a start, the roles may not be loaded yet
  404 NotFound       the object or its kind does not exist
  409 Conflict       another client changed the object in the meantime
  410 Expired        the requested resource version is too old
  422 Invalid        a field of the object is invalid
  429, 5xx           the server is overloaded or cannot reach etcd

To investigate:
  quorate kubectl get --raw '/readyz?verbose'`,
    exit: 1,
  },
  'Q7520 etcd-request-refused': {
    title: 'etcd rejected the request',
    message: '{endpoint}: {what}: {code}: {message}',
    remedy: 'quorate check',
    explain: `etcd rejected the request, so it had no effect. Frequent reasons:

  unhealthy cluster            membership change while a member is down, or connected for less than 5 seconds
  not leader                   only the leader accepts this request
  Peer URLs already exists     the member already exists; remove the old one first
  can only promote a learner   the new member has not caught up or never started
  database space exceeded      the quota is reached: compact, defragment, then disarm the alarm
  required revision has been compacted   this part of the history is gone

To investigate:
  quorate status -o wide`,
    exit: 1,
  },
  'Q7521 etcd-outcome-unknown': {
    title: 'Outcome of an etcd request unknown',
    message: '{endpoint}: {what}: {code}: {message}; the request may or may not have taken effect',
    remedy: 'quorate status',
    explain: `etcd stopped waiting for a request that may already be in its log: the leader changed,
or no quorum responded in time. quorate does not repeat such a request before it has read the
current state.

To investigate:
  quorate status -o wide       is there one leader, and do all members agree?`,
    exit: 5,
  },
  'Q7522 snapshot-damaged': {
    title: 'Damaged snapshot',
    message: '{endpoint}: the snapshot is not usable: {reason}',
    remedy: 'take the snapshot again; if it fails again, use another member',
    explain: `etcd appends a SHA-256 checksum to every snapshot. It does not match the data, or the
transfer ended early. quorate kept no file.`,
    exit: 1,
  },
} satisfies CodeEntries

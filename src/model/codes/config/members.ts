import type { CodeEntries } from '../../problem.js'

/** Q13: control planes and etcd members. */
export const memberCodes = {
  'Q1301 no-control-plane': {
    title: 'No control plane',
    message: 'no machine has the role control-plane',
    remedy: 'add control-plane to the roles of three machines',
    explain: `Control planes run the API server, the controller manager and the scheduler. Three
control planes survive the loss of one.`,
    exit: 2,
  },
  'Q1302 no-etcd': {
    title: 'No etcd',
    message: 'no machine has the role etcd, and spec.etcd.external is not set',
    remedy:
      'add etcd to the roles of the control planes (stacked), or set spec.etcd.external to use your own etcd',
    explain: `Kubernetes stores all its data in etcd. etcd can run on the control planes (stacked),
on its own machines, or outside the cluster.`,
    exit: 2,
  },
  'Q1303 etcd-both-internal-and-external': {
    title: 'Both internal and external etcd',
    message: '{machines} would run etcd, but spec.etcd.external is set',
    remedy: 'remove the role etcd from the machines, or remove spec.etcd.external',
    explain: `A cluster uses one etcd cluster. API servers would not use the members on these
machines.`,
    exit: 2,
  },
  'Q1304 even-etcd-members': {
    title: 'Even number of etcd members',
    message:
      '{count} etcd members survive the loss of {survives}, the same as {odd}: the quorum of {count} is {quorum}',
    remedy:
      'use {odd} or {more} machines with the role etcd, or accept the cost with spec.etcd.allowEvenMembers: true',
    explain: `etcd needs a quorum of floor(n/2)+1 members. Four members tolerate one failure, just
like three, but have one more machine that can fail. Two members tolerate none.

To replace a member, keep the full number of machines in the file.`,
    exit: 2,
  },
  'Q1305 single-machine-for-role': {
    title: 'Single point of failure',
    message: '{machine} is the only {what}: if it fails, you lose the {loses}',
    remedy: 'to survive its loss, add {more}',
    explain: `One control plane is fine for a test cluster. You can grow to three later without new
certificates: add two machines with the same roles to the file and apply it. The endpoint stays the
same.`,
    exit: 2,
  },
  'Q1306 many-etcd-members': {
    title: 'Too many etcd members',
    message: '{count} etcd members: every write waits for {quorum} disks',
    remedy: 'use 5 members (tolerates 2 failures) or 7 (tolerates 3)',
    explain: `Every member stores all data, and a write completes when a quorum has it on disk. More
members make writes slower. The etcd documentation recommends at most seven.`,
    exit: 2,
  },
  'Q1308 control-plane-without-etcd': {
    title: 'Control plane without etcd in a stacked cluster',
    message: '{name} has an API server but no etcd, while all etcd members run on control planes',
    remedy: 'add etcd to its roles, or run etcd on separate machines only',
    explain: `In a stacked cluster, each API server uses only the etcd member on its own machine, as
kubeadm configures it. If at least one member runs on a separate machine, every API server knows all
members.`,
    exit: 2,
  },
  'Q1309 etcd-partly-stacked': {
    title: 'etcd partly on control planes',
    message: 'etcd runs without an API server on {name}, but beside one on {others}',
    remedy: 'run all etcd members on control planes, or all of them on separate machines',
    explain: `In such a cluster, all members run as system services, and every API server uses all
of them. Its members cannot move to the control planes or away from them later, except by a
restore.`,
    exit: 2,
  },
  'Q1307 duplicate-role': {
    title: 'Duplicate role',
    message: '{name} lists the role {role} twice',
    remedy: 'remove one; check whether you meant another role',
    explain: `The duplicate has no effect, but it is often a typing error for another role.`,
    exit: 2,
  },
} satisfies CodeEntries

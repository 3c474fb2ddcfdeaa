import type { CodeEntries } from '../problem.js'

/** Problems of a drill with the operator's power switch, or with only a kubeconfig. */
export const drillAccessCodes = {
  'Q6020 machine-still-off': {
    title: 'Machine still off',
    message: 'a drill has turned off {machines}, and has not seen it running again: {reason}',
    remedy: 'turn on {machines}, or run quorate heal with a --power-on command that works',
    explain: `No timer restores the power of a machine. quorate tries a failing command of --power-on
three times. After one that succeeds, it waits 15 minutes for the boot, and repeats the command
meanwhile. If the machine is on, look at its console.

With a kubeconfig, a new Node with the same roles can replace one that was deleted. quorate waits
five minutes for it to appear.

quorate heal names the machine until it runs again or is replaced. If you have removed it for good,
delete its file below powered-off/ in the state directory.`,
    exit: 1,
  },
  'Q6021 power-loss-not-confirmed': {
    title: 'Power loss not confirmed',
    message: 'the power loss of {machine} is not confirmed: {reason}. The drill stopped',
    remedy:
      'check that all machines are on. Put the commands in single quotes, and test them with QUORATE_NODE={machine}',
    explain: `A power loss counts only if the heartbeats of the machine stop, and it returns with a
new boot ID after it was turned on. Otherwise the switch may have hit another machine, so no further
fault runs. quorate has used --power-on with the same name. Typical causes:

- In double quotes, your shell replaces $QUORATE_NODE with nothing.
- The hypervisor knows the machine by another name than the cluster does.
- The command asks for a password. It has no terminal.
- The command resets or pauses the machine, or the hypervisor restarts it.`,
    exit: 4,
  },
  'Q6308 drill-not-permitted': {
    title: 'Permissions missing for the drill',
    message: 'the login of the kubeconfig may not: {missing}',
    remedy: 'use the kubeconfig of an administrator, or ask one to apply {role}',
    explain: `A drill reads Nodes, pods and Leases, and writes test objects to a namespace. If the
namespace quorate-drill exists, it writes only there. Otherwise it creates a temporary one, which
needs these permissions in all namespaces. Nothing was changed.`,
    exit: 1,
  },
  'Q6309 drill-already-running': {
    title: 'Another command measures this cluster',
    message: 'another drill or change is running on this cluster (computer and process: {owner})',
    remedy:
      'wait for it. If it was killed, check that all machines are on, and run: kubectl delete {object}',
    explain: `Two drills at the same time could turn off two control planes. quorate cannot tell
whether a process on another computer still runs. On that computer, quorate heal cleans up.`,
    exit: 1,
  },
  'Q6507 probe-pods-failed': {
    title: 'No probe pod runs',
    message: 'no pod can send requests to Services: {reason}',
    remedy:
      'name an image with perl that the nodes can pull: --probe-image IMAGE. Or probe an address that this computer reaches',
    explain: `With only a kubeconfig, pods on up to three nodes send the requests to Services, and
quorate reads the results from their logs. The image needs the package perl-base, which Debian's
images have. For a pull secret or an exception from a policy, create the namespace quorate-drill:
the drill then uses it, and its default ServiceAccount. No fault was injected.`,
    exit: 1,
  },
} satisfies CodeEntries

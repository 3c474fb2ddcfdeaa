import type { CodeEntries } from '../problem.js'

/** Problems when a drill injects or reverts a fault, or measures its effect. */
export const drillCodes = {
  'Q6001 unknown-fault': {
    title: 'Unknown fault',
    message: 'unknown fault {name}',
    remedy: 'list all faults and categories: quorate drill --list',
    explain: `You can limit a drill to some faults by name, for example etcd-leader-kill, or by
category: process, machine, network, storage, overload. The two control experiments always run,
because they verify that the drill can detect an outage.`,
    exit: 2,
  },
  'Q6010 fault-preparation-failed': {
    title: 'Fault preparation failed',
    message: '{fault}: could not prepare the machine: {said}',
    remedy: 'run quorate heal to revert the preparation, then check the machine and drill again',
    explain: `Before quorate injects a fault, it stores the commands that revert it on the machine
and starts a timer that runs them. One of these steps failed, so no fault was injected.

To investigate:
  quorate ssh MACHINE systemctl list-timers 'quorate-undo-*'

The machine needs systemd, nft, flock and curl. quorate installs them in a lab.`,
    exit: 1,
  },
  'Q6011 fault-injection-failed': {
    title: 'Fault injection failed',
    message: '{fault}: could not inject the fault: {said}',
    remedy: 'run quorate heal to revert what was changed',
    explain: `Typical causes: the component is not running on this machine, or the kernel lacks a
feature (nftables with netdev egress, loop devices). The reason above is the output of the machine.

To fix it: run quorate check first. A drill needs a healthy cluster.`,
    exit: 1,
  },
  'Q6013 fault-not-reverted': {
    title: 'Fault not reverted',
    message: '{fault}: could not revert the fault: {said}',
    remedy: 'run quorate heal to try again; the timer on the machine also keeps trying',
    explain: `Reverting a fault can depend on other machines: for example, an etcd member can rejoin
only while the others have a quorum. A systemd timer on the machine repeats the attempt for about
twenty minutes.

To investigate:
  quorate ssh MACHINE journalctl -u 'quorate-undo*'

To fix it: run quorate heal when the other machines are healthy.`,
    exit: 1,
  },
  'Q6015 fault-needs-lab': {
    title: 'Fault available only in a lab',
    message: '{fault}: only available on machines that quorate created on this computer',
    remedy:
      'leave this fault out, or drill the same file in a lab: quorate up prod.yaml, then QUORATE_PLACE=lab quorate drill prod.yaml',
    explain: `To freeze a machine, or to start all machines in random order, quorate must have created
them. On existing hosts, a drill skips these faults and says so in its report. Other power faults
run there with --power-off and --power-on.`,
    exit: 2,
  },
  'Q6016 ambiguous-machine-name': {
    title: 'Machine name used in both clusters',
    message: '{cluster} and its host cluster {host} both have a machine called {machine}',
    remedy:
      'rename the machines of {cluster} so that the names are unique, for example g-1 instead of m-1',
    explain: `A drill of a cluster with a hosted control plane injects faults on its own machines
and on the nodes of the host cluster. Reports and commands identify machines by name. Nothing was
changed.`,
    exit: 2,
  },
  'Q6501 load-client-start-failed': {
    title: 'Measurement process did not start',
    message: 'the process that measures client requests did not start: {reason}',
    remedy:
      'see the reason above; in a lab, the process needs root and nsenter (package util-linux)',
    explain: `A drill measures from a separate process, so that its own work does not delay the
measurements. In a lab, this process runs in the network namespace of the lab.

To check that the lab is running:
  ls /run/netns`,
    exit: 1,
  },
  'Q6502 load-client-ended': {
    title: 'Measurement process stopped',
    message: 'the process that measures client requests stopped: {reason}',
    remedy: 'run quorate heal to revert the current fault, then run the drill again',
    explain: `Without measurements a drill cannot verify anything, so it stops. SIGKILL usually
means that this computer ran out of memory.

To check:
  journalctl -k | grep -i 'out of memory'`,
    exit: 1,
  },
  'Q6503 api-unreachable': {
    title: 'The API does not respond',
    message:
      'no API server of {cluster} responded within {seconds} s, so nothing can be measured: {reason}',
    remedy: 'run quorate check to see which part is down. To start it: {apply}',
    explain: `Before a measurement, quorate creates a namespace for the objects that its clients
write. No API server responded to that request. Nothing was changed.

To find the cause:
  quorate status
  quorate check -o wide`,
    exit: 1,
  },
} satisfies CodeEntries

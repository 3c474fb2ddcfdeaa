import type { CodeEntries } from '../problem.js'

/** Problems that prevent or stop a drill as a whole, including its application probes. */
export const drillRunCodes = {
  'Q6301 drill-not-confirmed': {
    title: 'Drill not confirmed',
    message: 'a drill on existing hosts needs the name of the cluster, {cluster}, but got {given}',
    remedy: 'type the name when asked, or add --yes {cluster}',
    explain: `In a lab, a drill affects only machines that quorate created. On existing hosts it
kills processes and interrupts networks that others use. It therefore starts only after you confirm
the name of the cluster.

To see which machines are affected:
  quorate machines`,
    exit: 2,
  },
  'Q6302 drill-cluster-unhealthy': {
    title: 'Cluster not healthy',
    message:
      '{open} of {total} checks of cluster {cluster} fail before the drill; the first: {first}',
    remedy:
      'run quorate check -o wide and repair what it reports; quorate heal reverts faults of an earlier drill; --force-unhealthy starts anyway',
    explain: `A drill injects one fault at a time. If something has already failed, the drill
measures two faults at once, and the second one can cost the quorum. A drill therefore starts only
when all checks pass.

To revert the faults of an earlier drill: quorate heal. To repair what is missing: {apply}`,
    exit: 4,
  },
  'Q6306 drill-during-change': {
    title: 'Drill during an unfinished change',
    message: '{change} has not finished; a drill starts only when all machines match the file',
    remedy: 'complete the change first: {apply}',
    explain: `A change that was interrupted leaves some machines with the previous configuration.
Its next steps may be necessary for the cluster to survive a failure. All checks can pass
nevertheless.

--force-unhealthy starts the drill anyway.`,
    exit: 4,
  },
  'Q6307 drill-overloads-cluster': {
    title: 'Cluster fails under the requests of the drill',
    message:
      'without any fault, {open} checks of cluster {cluster} fail while the drill sends its requests; the first: {first}. The drill stopped',
    remedy:
      'stop other processes on this computer, or use one with more CPUs; then run the drill again',
    explain: `A drill begins with a control experiment: it only measures, and nothing may fail. It
has already lowered its request rate to what the cluster handled a few seconds earlier, but not
below about 25 per second. So other processes are using the CPUs of this computer, or it is too slow
for the machines of the lab. The drill injected nothing, because it could not distinguish a fault
from CPU starvation.

On existing hosts, find the busy machine: quorate check -o wide, then uptime on the machine that it
names.`,
    exit: 4,
  },
  'Q6303 drill-redundancy-lost': {
    title: 'Cluster did not recover',
    message:
      'after {fault}, {open} checks of cluster {cluster} fail; the first: {first}. The drill stopped',
    remedy:
      'read the report and quorate check -o wide, then repair the cluster: quorate heal, then {apply}',
    explain: `Each fault of a drill needs a healthy cluster. After this fault the cluster did not
recover in time, even though quorate reverted the fault again, or something else failed before the
next fault. Continuing would measure two faults at once, and the second one could cost the quorum.
The report contains the faults that were completed; the others are not evaluated.

To investigate:
  quorate check -o wide      which checks fail
  report.html of the run     what happened during the fault

To fix it, run quorate heal, then {apply}. Then run the remaining faults with --only.`,
    exit: 4,
  },
  'Q6304 unknown-zone': {
    title: 'Unknown zone',
    message: 'cluster {cluster} has no machine in zone {zone}; its zones are: {known}',
    remedy: 'use one of these zones, or remove --zone to drill all',
    explain: `--zone limits the faults that affect whole zones to one zone of the cluster file.
quorate machines shows the zone of each machine.`,
    exit: 2,
  },
  'Q6305 run-directory-in-use': {
    title: 'Run directory already in use',
    message: '{directory} already contains a recorded drill',
    remedy: 'choose another directory with --out, or remove --out',
    explain: `Each drill needs its own run directory, because quorate evaluates everything in it
together. Without --out, quorate creates a new one.

To see the result of the recorded drill:
  quorate judge DIR`,
    exit: 2,
  },
  'Q6504 probe-invalid': {
    title: 'Invalid probe',
    message: 'cannot probe {probe}: {reason}',
    remedy:
      'write --probe http://NAME.NAMESPACE.svc:PORT/PATH or tcp://NAME.NAMESPACE.svc:PORT; quorate kubectl get services -A lists them',
    explain: `--probe names an application that quorate measures during a drill or a change:
  http://web.shop.svc/health    a Service; pods on up to three workers send the requests
  tcp://db.shop.svc:5432        a Service that only has to accept connections
  https://shop.example.com/     any address; this computer sends the requests

Nothing was changed.`,
    exit: 2,
  },
  'Q6505 probe-not-answering': {
    title: 'Application not ready',
    message: '{probe} is not ready {when}: {reason}',
    remedy:
      'look at its pods with quorate kubectl get pods -A -o wide, and run the command again when it responds, or without --probe',
    explain: `quorate can measure an outage only of an application that responds. An HTTP request
must get a status from 200 to 399 within two seconds.

A drill also waits after each fault until the application responds and its replicas are ready again.
If that does not happen, the drill stops, because the next fault could take the last replica.`,
    exit: 4,
  },
  'Q6506 computer-slow': {
    title: 'Slow computer',
    message:
      'this computer has {percent} % of the CPU power that the timing profile fast needs for a lab, so the built-in cluster gets the profile standard',
    remedy:
      'nothing to do; failovers take longer. To choose yourself: quorate init --profile none > cluster.yaml, and set timing',
    explain: `All machines of a lab share the CPUs of this computer. With too little CPU time, the
short timeouts of the profile fast mistake a busy process for a dead one.

quorate measures the CPUs when it creates the built-in cluster, which then keeps its profile until
quorate down. It never changes the profile of a cluster file.`,
    exit: 1,
  },
} satisfies CodeEntries

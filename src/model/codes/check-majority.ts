import type { CodeEntries } from '../problem.js'
import { defineCheckProblem } from './check.js'

/** Failed checks of balancers that assign the virtual IP by majority (Corosync and Pacemaker). */
export const majorityCheckCodes = {
  'Q5231 balancer-outside-quorum': defineCheckProblem(
    'Balancer is not part of the majority',
    'start what is stopped: {apply}. If that does not help: quorate ssh {machine} -- journalctl {units} -n 50',
    `With Pacemaker, a balancer has the virtual IP only while it sees more than half of all
balancers. With one of three missing, the next failure takes the address away from all.

Typical causes: Corosync is stopped or frozen, UDP port 5405 is blocked between the balancers, or
their keys in /etc/corosync/authkey differ.

To investigate:
  quorate ssh NAME -- corosync-quorumtool -s
  quorate ssh NAME -- corosync-cfgtool -n`,
  ),
  'Q5232 balancer-members-differ': defineCheckProblem(
    'Corosync members differ from the file',
    '{apply}',
    `Corosync calculates the majority from its list of members. A member that no longer exists
counts as a failed one, so the cluster survives one failure less. A change of the balancers was
interrupted, or the list or the expected votes were changed by hand.

To investigate:
  quorate ssh NAME -- corosync-quorumtool -s`,
  ),
  'Q5233 virtual-ip-restricted': defineCheckProblem(
    'Virtual IP is restricted by hand',
    'when it is no longer needed, undo it: quorate ssh {machine} -- {repair}',
    `Somebody has put a balancer into standby or maintenance, or has moved, banned or disabled the
address. Pacemaker remembers that, also after a reboot, and quorate does not undo it. In maintenance
mode, the address does not move at all.

To investigate:
  quorate ssh NAME -- crm_mon -1 --include=bans`,
  ),
  'Q5234 balancer-votes-unencrypted': defineCheckProblem(
    'Traffic between the balancers is not encrypted',
    'see the edit: quorate plan. To undo it, add --overwrite to {apply}',
    `Without crypto_cipher and crypto_hash in /etc/corosync/corosync.conf, anybody on the network
can pose as a balancer, and make Pacemaker run commands as root on the others.`,
  ),
} satisfies CodeEntries

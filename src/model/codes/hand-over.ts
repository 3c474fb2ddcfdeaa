import type { CodeEntries } from '../problem.js'

/** Q82: the load balancers of an adopted cluster become quorate's. */
export const handOverCodes = {
  'balancer-not-replaceable': {
    title: 'A load balancer cannot be handed over',
    message: 'quorate cannot replace this load balancer: {reason}',
    remedy: 'apply the file with the load balancers that adopt found, and change them afterwards; or write balancer: external',
    explain: `quorate's keepalived uses VRRP version 3 with unicast. A keepalived with other settings does not understand it, and would
take the virtual IP too. So all load balancers of the cluster are handed over in one step: each must respond, keep its
role, and run keepalived as a service. With balancer: external, quorate leaves your load balancers alone.`,
    exit: 1,
  },
  'balancer-hand-over-taken-back': {
    title: 'The hand-over of the load balancers was taken back',
    message: 'the load balancers run their previous configuration again, because of this:\n{output}',
    remedy: 'correct the cause, then run the same command again',
    explain: `The standbys get the new proxy first, and the holder of the virtual IP last. If the new configuration does not work on
one of them, all of them get their previous files back. A unit or drop-in of your own can conflict with it:
  quorate ssh MACHINE -- systemctl cat haproxy keepalived

If another machine runs VRRP for the same address, run quorate adopt again and name that machine too.`,
    exit: 1,
  },
  'balancer-hand-over-unfinished': {
    title: 'The hand-over of the load balancers is not finished',
    message: 'the virtual IP may have no standby now:\n{output}',
    remedy: 'correct the cause, then run the same command again',
    explain: `keepalived stays off on a standby that has not been handed over, because it would take the virtual IP beside the holder.
Do not start it by hand while the holder works. If the holder fails before the command has run again, start it on one
standby:
  systemctl start keepalived`,
    exit: 1,
  },
} satisfies CodeEntries

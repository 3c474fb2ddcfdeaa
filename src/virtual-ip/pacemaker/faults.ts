import type { VipFaults } from '../faults.js'
import { corosyncPort, corosyncUnit, pacemakerUnit } from './names.js'

const corosync = { component: 'Corosync', program: 'corosync', unit: corosyncUnit }
/**
 * The pattern matches all daemons, because pacemakerd decides nothing and the others outlive it.
 */
const pacemaker = { component: 'Pacemaker', program: 'pacemaker*', unit: pacemakerUnit }
const packets = `udp dport ${corosyncPort}`

export const faults: VipFaults = {
  processes: [
    {
      id: 'corosync-kill',
      title: 'Corosync killed on the virtual IP holder',
      description: 'Pacemaker exits with it. The machine must give the address up, and join again.',
      how: 'kill',
      predicted: 'membership-killed',
      ...corosync,
    },
    {
      id: 'corosync-freeze',
      title: 'Corosync frozen on the virtual IP holder',
      description:
        'The others take the address, and nothing tells Pacemaker on the holder. The machine must give it up by itself.',
      how: 'freeze',
      predicted: 'membership-cut',
      ...corosync,
    },
    {
      id: 'corosync-stop',
      title: 'Corosync stopped cleanly on the virtual IP holder',
      description: 'systemd stops Pacemaker first, which hands the address over.',
      how: 'stop',
      predicted: 'resources-stopped',
      ...corosync,
    },
    {
      id: 'pacemaker-kill',
      title: 'Pacemaker killed on the virtual IP holder',
      description: 'All its daemons die at once. The address must not stay behind.',
      how: 'kill',
      predicted: 'resources-killed',
      ...pacemaker,
    },
    {
      id: 'pacemaker-freeze',
      title: 'Pacemaker frozen on the virtual IP holder',
      description: 'Corosync still counts the machine as a member, so the address stays and works.',
      how: 'freeze',
      predicted: 'resources-frozen',
      ...pacemaker,
    },
    {
      id: 'pacemaker-stop',
      title: 'Pacemaker stopped cleanly on the virtual IP holder',
      description: 'It hands the address over before it exits.',
      how: 'stop',
      predicted: 'resources-stopped',
      ...pacemaker,
    },
  ],
  traffic: [
    {
      id: 'corosync-holder-cut',
      title: "Corosync's traffic lost at the virtual IP holder",
      description:
        'Clients still reach the holder. It must give the address up before the majority takes it.',
      between: 'the holder and the others',
      packets,
      predicted: 'membership-cut',
    },
    {
      id: 'corosync-pair-cut',
      title: "Corosync's traffic lost between the virtual IP holder and one other balancer",
      description:
        'The others reach both, so each of the two could form a majority with them. Only one may.',
      between: 'the holder and one other',
      packets,
      predicted: 'pair-cut',
    },
    {
      id: 'corosync-all-cut',
      title: "Corosync's traffic lost between all balancers",
      description:
        'No balancer has a majority, so none may have the address. It must return after the revert.',
      between: 'all',
      packets,
      predicted: 'majority-lost',
      holders: 'none',
    },
  ],
  quick: 'pacemaker-stop',
  isExclusive: true,
  // No `observedAs`: a Pacemaker that quorate did not set up may fence a host, or manage other
  // services.
}

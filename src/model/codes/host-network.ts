import type { CodeEntries } from '../problem.js'

/** Q42: what test packets between the hosts reveal. */
export const hostNetworkCodes = {
  'Q4233 file-does-not-fit-network': {
    title: 'The cluster file cannot work in this network',
    message: 'the cluster would not work in this network: {reason}',
    remedy: 'paste the lines below into spec, in place of any fields with the same names{note}',
    explain: `Most clouds deliver only packets between the addresses that they have assigned, and
many have a router between the machines or an MTU below 1500. With VXLAN, pod traffic uses the
addresses of the nodes. The balancers node-local and external need no virtual IP.

Each printed field is complete, and keeps your other settings. In JSON, the lines are in data.yaml.
To keep your file instead, turn off the network's address filter (source/destination check, port
security or IP filter), or raise its MTU.`,
    exit: 1,
  },
  'Q4234 network-drops-traffic': {
    title: 'The network drops traffic of the cluster',
    message: 'the network does not carry all traffic of the cluster: {reason}',
    remedy: '{next}',
    explain: `quorate reads the routes and MTUs of the hosts, and sends test packets between them.
A test fails only if it never arrives, while an ordinary packet arrives many times. The firewall of
the receiving host is not the cause, because quorate sees packets before it.

This is a warning if the running cluster already has the same limit. A cluster without pods and
volumes of yours can still change spec.network.encapsulation to vxlan, which hides pod addresses.`,
    exit: 1,
  },
  'Q4235 network-test-inconclusive': {
    title: 'Network not tested',
    message: 'quorate could not test the network of {hosts} for: {tests}',
    remedy: 'you can continue. Afterwards, test the cluster: quorate check',
    explain: `The test sends packets to TCP port 10250, UDP port 4789, the port of the virtual IP,
and TCP port 443 for an address pool. It has no result if ordinary packets do not arrive there
either, if a host allows no raw sockets, or if another machine has the address to test. It uses only
the interface with the machine's address, so the routes to the other machines must lead there.`,
    exit: 1,
  },
} satisfies CodeEntries

import type { CodeEntries } from '../problem.js'

/** Q764: the servers of quorate exporter and quorate dashboard. */
export const serverCodes = {
  'Q7640 port-in-use-here': {
    title: 'The port is in use on this computer',
    message: 'another process listens on {address}',
    remedy:
      "stop that process, or choose another port with {flag}; ss -ltnp 'sport = :{port}' shows the process",
    explain: `quorate exporter and quorate dashboard each need a port on this computer. Each process
watches one cluster, so the exporter of a second cluster needs another port:

  quorate exporter staging --listen 127.0.0.1:8408

Without --port, the dashboard uses any free port.`,
    exit: 1,
  },
  'Q7641 cannot-listen': {
    title: 'Cannot listen on the address',
    message: 'cannot listen on {address}: {reason}',
    remedy:
      'set {flag} to something that this computer can use: one of its addresses, and a port above 1023',
    explain: `The address must belong to this computer. 0.0.0.0 means all of its addresses. Only
root can listen on ports below 1024.

To investigate:
  ip -brief address`,
    exit: 1,
  },
} satisfies CodeEntries

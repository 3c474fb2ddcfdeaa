// Lets systemd own haproxy's listening socket for the API. While a killed haproxy restarts, new
// connections then wait in the socket's queue instead of being rejected.

import { libexec, type ManagedFile } from '../model/managed-file.js'
import { guestFile } from '../package.js'

const unitDirectory = '/etc/systemd/system'
export const apiSocket = 'quorate-api.socket'
export const apiSocketHolder = 'quorate-api-held.service'
const stopPostScript = `${libexec}/proxy-ended`
/**
 * Environment variable with the address in haproxy.cfg: the listening socket with systemd, the
 * address itself for `haproxy -c` and manual starts.
 */
export const apiSocketVariable = 'QUORATE_API'

/**
 * The socket's units. Measured on a busy computer with 50
 * new connections per second and `kill -9` of worker, master or both: with a plain restart,
 * connections were rejected for 0.08 to 0.36 s; with the socket, only the one that was being
 * processed failed.
 *
 * A socket unit starts its service at each connection, which would restart a stopped haproxy. So
 * its service does nothing and always counts as running, and haproxy only inherits the socket.
 *
 * Sockets start before the basic target, services after it (systemd.socket(5), implicit
 * dependencies). A dependency of the socket on the network's service would create a cycle, and
 * systemd would skip one of the two units at boot.
 */
export const apiSocketFiles = (listen: string): ManagedFile[] => [
  {
    path: `${unitDirectory}/${apiSocket}`,
    unit: apiSocket,
    content: `[Unit]
Description=Listening socket of the API, which stays open while the proxy restarts
StartLimitIntervalSec=0

[Socket]
ListenStream=${listen}
# A standby listens before it has the virtual IP, so a takeover does not have to start a process.
FreeBind=yes
Backlog=4096
Service=${apiSocketHolder}
`,
  },
  {
    path: `${unitDirectory}/${apiSocketHolder}`,
    content: `[Unit]
Description=Prevents ${apiSocket} from starting haproxy
BindsTo=${apiSocket}
After=${apiSocket}

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/true
`,
  },
  {
    path: stopPostScript,
    mode: 0o755,
    content: guestFile('services/proxy-ended.sh'),
  },
]

/** Settings for the units of haproxy. If the endpoint changes, the new socket restarts haproxy. */
export const apiSocketUse = {
  unit: `Wants=${apiSocket} ${apiSocketHolder}
After=${apiSocket} ${apiSocketHolder}
PartOf=${apiSocket}
`,
  service: `Sockets=${apiSocket}
Environment=${apiSocketVariable}=fd@3
# The configuration check of the distribution, without the socket, which only the running haproxy has.
ExecReload=
ExecReload=/usr/bin/env -u ${apiSocketVariable} /usr/sbin/haproxy -Ws -f $CONFIG -c -q $EXTRAOPTS
ExecReload=/bin/kill -USR2 $MAINPID
ExecStopPost=-${stopPostScript}
`,
}

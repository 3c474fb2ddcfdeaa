import type { Packages } from '../packages.js'

export const packages: Packages = {
  binaries: ['/usr/sbin/keepalived'],
  names: ['keepalived'],
  sources: [],
  unusedUnits: [],
  writes: ['/etc/iproute2/rt_addrprotos.d/keepalived.conf'],
  leave: 'virtual-ip/keepalived/leave.sh',
}

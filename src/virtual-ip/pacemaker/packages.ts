import type { Packages } from '../packages.js'

export const packages: Packages = {
  programs: ['/usr/sbin/corosync', '/usr/sbin/pacemakerd', '/usr/sbin/cibadmin', '/usr/lib/ocf/resource.d/heartbeat/IPaddr2'],
  // Ubuntu has divided the resource agents.
  names: [
    'corosync',
    'pacemaker',
    'pacemaker-cli-utils',
    'pacemaker-common',
    'pacemaker-resource-agents',
    'resource-agents-base|resource-agents',
  ],
}

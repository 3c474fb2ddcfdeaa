import type { Packages } from '../packages.js'

export const packages: Packages = {
  binaries: [
    '/usr/sbin/corosync',
    '/usr/sbin/pacemakerd',
    '/usr/sbin/cibadmin',
    '/usr/lib/ocf/resource.d/heartbeat/IPaddr2',
  ],
  tools: [
    'attrd_updater',
    'corosync-cfgtool',
    'corosync-cmapctl',
    'corosync-quorumtool',
    'crm_attribute',
    'crm_diff',
    'crm_mon',
    'crm_node',
  ],
  // Ubuntu splits the resource agents into several packages.
  names: [
    'corosync',
    'pacemaker',
    'pacemaker-cli-utils',
    'pacemaker-common',
    'pacemaker-resource-agents',
    'resource-agents-base|resource-agents',
  ],
  // Updated together, because most of the code is in libraries that an update of the binaries would
  // not pull in.
  sources: ['corosync', 'kronosnet', 'libqb', 'pacemaker', 'resource-agents'],
  unusedUnits: ['logd.service'],
  findsInterface: true,
  writes: [],
  leave: 'virtual-ip/pacemaker/leave.sh',
  otherUse: { find: 'virtual-ip/pacemaker/other-use.sh', free: 'virtual-ip/pacemaker/free.sh' },
}

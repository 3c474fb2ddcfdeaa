import { libexec } from '../../model/managed-file.js'

export const corosyncUnit = 'corosync.service'
export const pacemakerUnit = 'pacemaker.service'
/** Tells Pacemaker whether haproxy responds. */
export const proxyWatchUnit = 'quorate-proxy-watch.service'
/** Removes the address from a holder that has lost the majority. */
export const quorumWatchUnit = 'quorate-quorum-watch.service'

export const corosyncConfigPath = '/etc/corosync/corosync.conf'
/** Exists only on the balancers, and is not a managed file. */
export const corosyncKeyPath = '/etc/corosync/authkey'
export const corosyncPort = 5405
export const dropInPath = (unit: string): string => `/etc/systemd/system/${unit}.d/quorate.conf`
export const proxyWatchScript = `${libexec}/proxy-watch`
export const quorumWatchScript = `${libexec}/quorum-watch`
/** Variables of turn.sh and quorum-watch.sh in guest/virtual-ip/pacemaker/. */
export const settingsPath = '/etc/quorate/virtual-ip'
export const turnAgentPath = '/usr/lib/ocf/resource.d/quorate/turn'

/** All ids that quorate has in the CIB start with this. */
export const idPrefix = 'quorate-'
/**
 * The resource that gives a balancer its "turn" to hold the virtual IP. Instead of fencing the
 * previous holder, it waits until that must have let go. The addresses start after it, on the same
 * machine.
 */
export const turnId = `${idPrefix}turn`
export const addressId = (address: string): string => `${idPrefix}ip-${address}`
/** Transient attribute of a node: 1 while its haproxy responds, otherwise 0 or absent. */
export const proxyAttribute = `${idPrefix}proxy`

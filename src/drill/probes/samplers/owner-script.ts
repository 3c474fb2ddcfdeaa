import { guestFile } from '../../../package.js'
import { renderPerlCommand } from './perl-prelude.js'

/**
 * Reports when a machine gets or loses one IPv4 address. Uses kernel events (rtnetlink),
 * which are precise and cost almost nothing. A dump every second finds missed events. Output lines:
 *   + MS [SINCE]   the machine has the address; SINCE = its creation time, if it had the address before
 *   - MS           the address is gone
 *   . MS 0|1       still running, with or without the address: every `holdingMs` with it, every `idleMs` without
 */
const perl = guestFile('probes/address-owner.pl')

/** Renders the script that watches an IPv4 address on one machine. */
export const renderAddressWatchScript = (address: string, idleMs = 500, holdingMs = 50): string => {
  if (!/^[0-9.]+$/.test(address)) throw new Error(`not an IPv4 address: ${address}`)
  return renderPerlCommand(perl, [address, String(idleMs), String(holdingMs)])
}

// Decides whether an address belongs to one machine, or is shared by several.

import { memoizeWeakly } from '../../base/memoize.js'
import type { Site } from '../analyzer.js'
import { getSourceLines } from '../formats/setting.js'
import { isLoopback, isWildcard } from '../formats/url.js'
import { listVrrpBalancers } from '../keepalived/balancers.js'
import { findAdvertisedAddresses, listConfiguredVirtualIps } from '../kubernetes/addresses.js'
import { listDocumentsOfKind } from '../kubernetes/reader.js'
import { listApiProxies } from '../proxy/api-proxies.js'
import { findValuesAfter, readAddress, wordPattern } from './commands.js'
import { findInventoryMachine, isControlPlaneName } from './inventory-roles.js'
import { listKubeVips } from './kube-vips.js'
import { findHostsEntries, listHostsEntries } from './references.js'

/** Includes those that are variables, such as `<vip>`. */
export const listVirtualIps = memoizeWeakly((site: Site): Set<string | undefined> => {
  const ofKeepalived = listVrrpBalancers(site)
    .flatMap(({ instance }) => instance.addressLines)
    .map(({ file, line }) => {
      const value = getSourceLines(file)[line - 1]?.match(wordPattern)?.[0] ?? ''
      return readAddress(site, { value, file, line }).host
    })
  const ofKubeVip = listKubeVips(site).flatMap(({ address }) => address ?? [])

  return new Set([...listConfiguredVirtualIps(site), ...ofKeepalived, ...ofKubeVip])
})

export const resolveHost = (site: Site, host: string): string =>
  findHostsEntries(site, host)[0]?.value ?? host

export const isVirtualIp = (site: Site, host: string): boolean =>
  [host, resolveHost(site, host)].some((address) => listVirtualIps(site).has(address))

/** The names and addresses that configurations show to be those of control planes. */
const listApiServerHosts = memoizeWeakly((site: Site): Set<string> => {
  const nodeNames = ['InitConfiguration', 'JoinConfiguration']
    .flatMap((kind) => listDocumentsOfKind(site, kind))
    .flatMap(({ document }) => document.get('nodeRegistration', 'name').setting ?? [])
  const backends = listApiProxies(site).flatMap(({ file, proxy: { servers } }) =>
    servers.length > 1 ? servers.map(({ address }) => ({ value: address, file, line: 1 })) : [],
  )

  const hosts = [...nodeNames, ...backends].map((setting) => readAddress(site, setting).host)
  return new Set([...findAdvertisedAddresses(site).keys(), ...hosts])
})

/** Commands also advertise a load balancer by mistake, so these prove less. */
const listAdvertisedHosts = memoizeWeakly((site: Site): string[] =>
  findValuesAfter(site, /--apiserver-advertise-address[= ]+|\badvertiseAddress: +/).map(
    (setting) => readAddress(site, setting).host,
  ),
)

export const isNumberedControlPlane = (name: string): boolean => {
  const [label = ''] = name.replace(/^<|_(ip|addr\w*|host\w*)>$|>$/gi, '').split('.')
  return /\d$|first|primary/i.test(label) && isControlPlaneName(label)
}

export interface SingleMachine {
  /** Its name in the inventory, or else "one control plane". */
  name: string
  doubt?: string
}

/** Undefined if the address is shared, or nothing shows whose it is. */
export const findSingleMachine = (site: Site, host: string): SingleMachine | undefined => {
  if (isLoopback(host) || isWildcard(host) || isVirtualIp(site, host)) return undefined

  const machine = findInventoryMachine(site, host)
  // An inventory can list the virtual IP like a host.
  if (machine) return /vip|virtual/i.test(machine.name) ? undefined : { name: machine.name }

  const name = 'one control plane'
  const isOwnAddress = /^<(ansible_(host|default_ipv4|fqdn)|inventory_hostname|hostname\b)/.test(
    host,
  )
  const hasHostsEntry = listHostsEntries(site).some(
    ({ value, names }) => value === host && names.some(isNumberedControlPlane),
  )
  if (isOwnAddress || hasHostsEntry || listApiServerHosts(site).has(host)) return { name }

  const isLikely =
    isNumberedControlPlane(host) ||
    /^<(groups\.\w+\.0|hostvars\[groups.*\[0\])/.test(host) ||
    (listAdvertisedHosts(site).includes(host) && !/vip|lb|balanc/i.test(host))
  return isLikely ? { name, doubt: 'Only its name or its use suggests that.' } : undefined
}

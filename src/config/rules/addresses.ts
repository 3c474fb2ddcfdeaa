import { getOrCreate } from '../../base/get-or-create.js'
import { isInRange, parseAddress, parseCidr } from '../../base/ipv4.js'
import { errorAt, type Finding, formatConfigPath } from '../finding.js'
import { machinePath, type Rule, type ValidationInput } from './rule.js'

/** Why a text is not an address, for the end of a sentence; '' if that is obvious. */
export const explainInvalidAddress = (text: string): string => {
  if (/:[0-9a-f]*:/i.test(text)) return ' (an IPv6 address belongs in ipv6Address, beside this one)'
  if (/[:@]/.test(text)) {
    return ' (write only the address; a user and a port have fields of their own)'
  }
  if (text.includes('/')) return ' (remove the prefix length)'
  if (/^\d+(\.\d+){3}$/.test(text)) {
    return text.split('.').some((part) => Number(part) > 255)
      ? ' (a number is larger than 255)'
      : ' (a leading zero)'
  }

  return ''
}

/** A note for messages on where the machine subnet comes from, if the file does not set it. */
export const describeInferredSubnet = ({ wire }: ValidationInput): string =>
  wire.spec.network?.machineSubnet === undefined ? ', the /24 of most machines' : ''

/**
 * Why no machine can have an address: it is a network or broadcast address, or not an address of a
 * single host.
 */
export const explainUnusableAddress = (
  address: number,
  machineSubnet: string,
): string | undefined => {
  const firstOctet = Math.floor(address / 2 ** 24)
  if (firstOctet === 0) return 'which cannot be the address of a machine'
  if (firstOctet === 127) return 'which is a loopback address'
  if (firstOctet >= 224) return 'which is a multicast or reserved address'

  const subnet = parseCidr(machineSubnet)
  if (!subnet || subnet.length > 30) return undefined
  if (address === subnet.first) return 'which is the network address of the subnet'

  return address === subnet.last ? 'which is the broadcast address of the subnet' : undefined
}

export const machineAddresses: Rule = (subject) => {
  const { cluster } = subject
  const subnet = parseCidr(cluster.network.machineSubnet)
  return cluster.machines.flatMap(({ name, address, zone = '' }, i): Finding[] => {
    const path = machinePath(i, 'address')
    const ip = parseAddress(address)
    if (ip === undefined) {
      return [
        errorAt('invalid-address', path, {
          field: formatConfigPath(path),
          found: address,
          why: explainInvalidAddress(address),
        }),
      ]
    }

    const zoneSubnet =
      new Map(Object.entries(cluster.network.zoneSubnets ?? {})).get(zone) ??
      cluster.network.machineSubnet
    const reason = explainUnusableAddress(ip, zoneSubnet)
    if (reason) {
      return [
        errorAt('unusable-address', path, {
          field: formatConfigPath(path),
          address,
          why: reason,
          subnet: zoneSubnet,
        }),
      ]
    }
    if (!subnet || cluster.network.zoneSubnets || isInRange(ip, subnet)) return []

    return [
      errorAt('machine-outside-subnet', path, {
        name,
        address,
        subnet: cluster.network.machineSubnet,
        derived: describeInferredSubnet(subject),
      }),
    ]
  })
}

export const uniqueAddresses: Rule = ({ cluster }) => {
  const firstIndexes = new Map<string, number>()

  return cluster.machines.flatMap(({ name, address }, i) => {
    const firstIndex = getOrCreate(firstIndexes, address, () => i)
    const other = cluster.machines[firstIndex]?.name ?? ''
    return firstIndex < i
      ? [errorAt('duplicate-machine-address', machinePath(i, 'address'), { name, address, other })]
      : []
  })
}

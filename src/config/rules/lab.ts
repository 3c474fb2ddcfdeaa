import { formatAddress, isInRange, parseCidr, parsePool } from '../../base/ipv4.js'
import { errorAt, type FieldPath, type Finding } from '../finding.js'
import { machinePath, type Rule } from './rule.js'

/**
 * A file without SSH settings describes a lab, whose machines run on this computer. The computer is
 * their gateway at the subnet's last usable address (lab/subnet.ts), so nothing else may use that
 * address.
 */
export const labGateway: Rule = ({ cluster }) => {
  const subnet = parseCidr(cluster.network.machineSubnet)
  if (!subnet || cluster.network.zoneSubnets || cluster.machines.some((machine) => machine.ssh)) {
    return []
  }

  const gateway = subnet.last - 1
  const address = formatAddress(gateway)
  const reportConflict = (path: FieldPath, subject: string): Finding =>
    errorAt('lab-gateway-taken', path, {
      what: subject,
      address,
      subnet: cluster.network.machineSubnet,
    })

  return [
    ...(cluster.endpoint.address === address
      ? [reportConflict(['spec', 'endpoint', 'address'], 'the endpoint is')]
      : []),
    ...cluster.machines.flatMap((machine, i) =>
      machine.address === address
        ? [reportConflict(machinePath(i, 'address'), `${machine.name} has`)]
        : [],
    ),
    ...(cluster.loadBalancer?.addressPool ?? []).flatMap((text, i) => {
      const range = parsePool(text)
      return range && isInRange(gateway, range)
        ? [reportConflict(['spec', 'loadBalancer', 'addressPool', i], `the pool ${text} contains`)]
        : []
    }),
  ]
}

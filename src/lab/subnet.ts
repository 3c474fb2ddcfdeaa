import { getAddressAt } from '../base/ipv4.js'

/** The last usable address of a subnet: gateway and name server of the lab. It forwards nothing. */
export const getLabGateway = (subnet: string): string => getAddressAt(subnet, -2)

import { getAddressAt } from '../base/ipv4.js'

/** The Service `kubernetes` has the first address, cluster DNS the tenth, as in kubeadm. */
export const kubernetesServiceIp = (serviceSubnet: string): string => getAddressAt(serviceSubnet, 1)
export const dnsServiceIp = (serviceSubnet: string): string => getAddressAt(serviceSubnet, 10)

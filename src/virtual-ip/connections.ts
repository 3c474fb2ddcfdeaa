/**
 * What the balancers send to each other: the IP protocol VRRP, which has no ports, or UDP to this
 * port.
 */
export type Traffic = 'vrrp' | `${number}/udp`

export const listUdpPorts = (traffic: Traffic | undefined): number[] =>
  traffic?.endsWith('/udp') ? [Number.parseInt(traffic, 10)] : []

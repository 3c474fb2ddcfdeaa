/** What the balancers send to each other: the IP protocol VRRP, which has no ports, or UDP to this port. */
export type Traffic = 'vrrp' | `${number}/udp`

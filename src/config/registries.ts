import type { Cluster } from '../model/cluster.js'
import type { Registry } from '../model/settings/egress.js'

/** The entry of `registries` for the host and port of a URL. */
export const findRegistry = (
  { registries = {} }: Cluster,
  { protocol, hostname, port }: URL,
): [string, Registry] | undefined => {
  const hosts = port
    ? [`${hostname}:${port}`]
    : [hostname, `${hostname}:${protocol === 'http:' ? 80 : 443}`]
  if (hosts.includes('registry-1.docker.io')) hosts.push('docker.io')

  return Object.entries(registries).find(([host]) => hosts.includes(host))
}

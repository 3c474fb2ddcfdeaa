// Chooses the local URL for a keepalived health check that doctor suggests.

import { isIP } from 'node:net'
import type { Site } from '../analyzer.js'
import { listApiProxies } from '../proxy/api-proxies.js'
import type { ApiProxy } from '../proxy/summary.js'
import { type Balancer, listVrrpBalancers } from './balancers.js'
import type { CheckDefinition } from './checks.js'

/** A port after a colon, in a path of /dev/tcp, or after the host as `nc` takes it. */
const addressWithPort = /(?<![\w.-])(localhost|\d{1,3}(?:\.\d{1,3}){3})[:/ ](\d{2,5})\b/g

const getUniqueValue = <Value>(values: readonly Value[]): Value | undefined =>
  new Set(values).size === 1 ? values[0] : undefined

/** A standby cannot test its own proxy at the virtual IP, so such a listener is of no use. */
const findLocalEndpoint = (
  { instance }: Balancer,
  address: string | undefined,
  port: number | undefined,
): string | undefined => {
  if (address === undefined || port === undefined) return undefined
  if (instance.addresses.includes(address)) return undefined

  if (address === '*') return `127.0.0.1:${port}`

  return isIP(address) === 6 ? `[${address}]:${port}` : `${address}:${port}`
}

const findProxyUrl = (balancer: Balancer, { monitor, listeners }: ApiProxy): string | undefined => {
  const monitorEndpoint = findLocalEndpoint(balancer, monitor?.address, monitor?.port)
  if (monitor && monitorEndpoint) return `http://${monitorEndpoint}${monitor.path}`

  const [endpoint] = listeners.flatMap(
    ({ address, port }) => findLocalEndpoint(balancer, address, port) ?? [],
  )
  return endpoint && `https://${endpoint}/livez`
}

/** Proxies in a directory without keepalived, such as another role of the same playbook. */
const findUnassignedProxies = (site: Site): ApiProxy[] => {
  const assignedFiles = new Set(
    listVrrpBalancers(site).flatMap(({ proxies }) => proxies.map(({ at }) => at.file)),
  )
  const unassigned = listApiProxies(site).filter(({ proxy }) => !assignedFiles.has(proxy.at.file))

  // Keep only wildcard listeners: a specific address may belong to a different machine.
  return unassigned
    .map(({ proxy }) => ({
      ...proxy,
      monitor: undefined,
      listeners: proxy.listeners.filter(({ address }) => address === '*'),
    }))
    .filter(({ listeners }) => listeners.length > 0)
}

/**
 * Undefined if the proxies disagree. One URL per file is enough, since one process serves all its
 * backends.
 */
const findCommonUrl = (balancer: Balancer, proxies: readonly ApiProxy[]): string | undefined => {
  const urlByFile = new Map<string, string | undefined>()
  for (const proxy of proxies) {
    urlByFile.set(proxy.at.file, urlByFile.get(proxy.at.file) ?? findProxyUrl(balancer, proxy))
  }

  return getUniqueValue([...urlByFile.values()])
}

/**
 * The URL of what `check` watches or, without a check, of the balancer's proxy. Undefined if the
 * files do not show it: at a guessed port, an API server could respond in place of a dead proxy.
 */
export const findCheckUrl = (
  site: Site,
  balancer: Balancer,
  check: CheckDefinition | undefined,
): string | undefined => {
  if (!check) return findCommonUrl(balancer, balancer.proxies)

  const code = check.text.replace(/^[ \t]*#.*$/gm, '')
  const proxyNames = ['haproxy', 'nginx'].filter((name) => code.includes(name))
  if (proxyNames.length > 1) return undefined

  if (proxyNames.length === 1) {
    const areProxiesKnown = balancer.live !== undefined || balancer.proxies.length > 0
    const candidates = areProxiesKnown ? balancer.proxies : findUnassignedProxies(site)
    const watchedProxies = candidates.filter(({ program }) => proxyNames.includes(program))
    return findCommonUrl(balancer, watchedProxies)
  }

  const matches = [...code.matchAll(addressWithPort)]
  const endpoint = getUniqueValue(
    matches.flatMap(
      ([, address, port]) => findLocalEndpoint(balancer, address, Number(port)) ?? [],
    ),
  )

  return endpoint && `https://${endpoint}/livez`
}

// Doctor rules for a virtual IP that follows the API server, although its clients use a proxy.

import type { Rule, Site, SourceFile } from '../analyzer.js'
import { confirmFirst } from '../correction.js'
import { locateSetting } from '../formats/setting.js'
import { listApiBalancers, locateBlock } from '../keepalived/balancers.js'
import { addRequestCheck } from '../keepalived/check-corrections.js'
import type { CheckDefinition } from '../keepalived/checks.js'
import { describeStuckVirtualIp, listInstanceChecks } from '../keepalived/tracking-rules.js'
import { listApiProxies } from '../proxy/api-proxies.js'
import type { ApiProxy } from '../proxy/summary.js'
import { readAddress, wordPattern } from './commands.js'
import { isEnabled, listKubeVips } from './kube-vips.js'
import { isVirtualIp, resolveHost } from './machines.js'
import { listReferencesOfKind } from './references.js'

/** The ports that the cluster's endpoint has on a virtual IP. A name may lead to any of them. */
const listEndpointPorts = (site: Site, virtualIps: readonly (string | undefined)[]): number[] => {
  const { endpoint } = site.discovery
  if (endpoint) return virtualIps.includes(endpoint.address) ? [endpoint.port] : []

  return listReferencesOfKind(site, 'endpoint').flatMap(({ host, port }) => {
    const address = resolveHost(site, host)
    const isUnresolved = /[a-z]/i.test(address) && !isVirtualIp(site, address)
    return port && (virtualIps.includes(address) || isUnresolved) ? port : []
  })
}

const listensOn = ({ listeners }: ApiProxy, port: number): boolean =>
  listeners.some((listener) => listener.port === port && !listener.address?.startsWith('127.'))

const mayShareHost = (a: SourceFile, b: SourceFile): boolean =>
  a.host === b.host || a.host === undefined || b.host === undefined

const kubeVipProxy: Rule = {
  id: 'kube-vip/proxy-not-tracked',
  title: 'kube-vip does not watch the proxy behind its address',
  explanation: `kube-vip keeps the virtual IP while it can renew its lease, which a static pod does through the port in its variable port. If clients
use a proxy on another port, the address stays on a machine whose proxy has failed.`,
  *check(site) {
    for (const vip of listKubeVips(site).filter((candidate) => isEnabled(candidate, 'cp_enable'))) {
      const setting = vip.environment.get('port')
      const watchedPort = Number(setting?.value ?? 6443)
      const hasOwnCheck = ['kubernetes_addr', 'control_plane_health_check_address'].some((name) =>
        vip.environment.has(name),
      )
      if (hasOwnCheck || Number.isNaN(watchedPort)) continue

      for (const port of new Set(listEndpointPorts(site, [vip.address]))) {
        const program = listApiProxies(site).find(
          ({ file, proxy }) => mayShareHost(file, vip.file) && listensOn(proxy, port),
        )?.proxy.program
        if (!program || port === watchedPort) continue

        yield {
          ...locateSetting(setting ?? vip),
          message: `The endpoint is ${program}'s port ${port}, which kube-vip does not watch.`,
          consequence: `If ${program} fails on the holder of the virtual IP, the API is down until somebody logs in.`,
          outages: ['proxy-stop', 'proxy-freeze'].map((fault) => ({
            fault,
            span: 'until repaired',
          })),
          correction: [
            confirmFirst(
              `curl -k https://127.0.0.1:${port}/livez`,
              'gets a response on every control plane',
              'this change removes the virtual IP',
            ),
            `# Then run kube-vip as a static pod whose port is ${port}, or use keepalived with a check of that port.`,
          ],
        }
      }
    }
  },
}

/** Whether all requests of a check go to the API server's own port, and it names no proxy. */
const bypassesProxy = (site: Site, check: CheckDefinition, proxy: ApiProxy): boolean => {
  const code = check.text.replace(/^[ \t]*#.*$/gm, '')
  const file = { path: check.name, text: code }
  const ports = [...code.matchAll(new RegExp(`https?://${wordPattern}`, 'g'))].map(
    ([value]) => readAddress(site, { value, file, line: 1 }).port,
  )

  const isServerPort = (port: number | undefined): boolean =>
    port !== undefined && proxy.servers.some((server) => server.port === port)
  const namesProxy = [proxy.program, ...proxy.listeners.map(({ port }) => port ?? '')].some(
    (word) => code.includes(String(word)),
  )

  return check.kind === 'request' && ports.length > 0 && ports.every(isServerPort) && !namesProxy
}

const keepalivedProxy: Rule = {
  id: 'keepalived/proxy-not-tracked',
  title: 'The checks query the API server, but clients use the proxy',
  explanation: `On a control plane, the proxy and the API server have different ports. A check of the API server's port succeeds while the proxy is
down. This is a warning if no file shows the port of the cluster's endpoint.`,
  *check(site) {
    for (const balancer of listApiBalancers(site)) {
      const { instance, config, proxies } = balancer
      const checks = listInstanceChecks(balancer)
      const proxy = proxies.find((candidate) =>
        checks.every((check) => bypassesProxy(site, check, candidate)),
      )
      if (!checks[0] || !proxy?.listeners[0] || instance.tracksMore || config.partial) continue

      const ports = listEndpointPorts(site, instance.addresses)
      if (ports.length > 0 && !ports.some((port) => listensOn(proxy, port))) continue

      const findingLine = locateBlock(checks[0].block)
      yield {
        ...findingLine,
        message: `No check of the instance ${instance.name} queries ${proxy.program}'s port ${proxy.listeners[0].port}.`,
        ...describeStuckVirtualIp(balancer),
        doubt: ports.length > 0 ? undefined : 'Nothing shows that clients use that port.',
        correction: addRequestCheck(site, balancer, findingLine),
      }
    }
  },
}

export const proxyTrackingRules: readonly Rule[] = [kubeVipProxy, keepalivedProxy]

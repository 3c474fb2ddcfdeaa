import { describeError } from '../base/reason.js'
import { adminSocket, backendsOf } from '../client/haproxy.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import type { Cluster } from '../model/cluster.js'
import type { BalancerFacts } from '../model/observed.js'
import { proxyIn } from '../model/proxy.js'
import { haproxyConfigPath } from '../render/haproxy.js'
import { nginxConfigPath } from '../render/nginx.js'
import { getVipManager } from '../virtual-ip/managers.js'
import { addressesOf, carries } from './machine-facts.js'

/** State of a balancer, collected in one round trip. */
export interface BalancerSight {
  facts: BalancerFacts
  /** Virtual IPs that the machine has. */
  holds: string[]
}

/** The facts of the proxy, with those of the manager of the virtual IP in the middle. */
export const balancerScript = (cluster: Cluster, machine: string): string => {
  const kind = proxyIn(cluster)
  const manager = getVipManager(cluster)
  const { proxy } = cluster.observed?.machines[machine] ?? {
    proxy: {
      unit: `${kind}.service`,
      config: kind === 'nginx' ? nginxConfigPath : haproxyConfigPath,
      socket: adminSocket,
    },
  }

  return guestScript('observe/balancer-facts.sh', {
    proxy: proxy?.unit ?? kind,
    config: proxy?.config ?? '',
    socket: proxy?.socket ?? '',
    manager: manager
      ? guestScript(manager.facts.script, manager.facts.parameters(cluster, machine))
      : '',
  })
}

/** The proxy of an observed cluster may have further backends, and other names for the servers. */
const ofApiServers = (sight: BalancerSight, { observed }: Cluster): BalancerSight => {
  if (!observed) return sight

  const { name, servers = {} } = observed.machines[sight.facts.machine]?.proxy?.backend ?? {}
  const backends = sight.facts.backends.flatMap((row) =>
    row.backend === name ? [{ ...row, server: servers[row.server] ?? row.server }] : [],
  )

  return { ...sight, facts: { ...sight.facts, backends } }
}

/** Parses the output of the script. */
export const parseBalancer = (
  cluster: Cluster,
  machine: string,
  text: string,
  virtualIps: readonly string[],
): BalancerSight => {
  const at = text.indexOf('\nstat\n')
  const head = (at === -1 ? text : text.slice(0, at)).split('\n')
  const backends = at === -1 ? [] : backendsOf(text.slice(at + 6))
  const lines = (tag: string): string[] =>
    head.flatMap((line) => (line.startsWith(`${tag} `) ? [line.slice(tag.length).trim()] : []))

  const [unit] = lines('unit')
  const running = unit === 'active'
  const configSum = lines('config')[0]?.split(' ')[0]
  const [cutOff] = lines('cut-off')
  const families = [addressesOf(lines('ip')[0] ?? ''), addressesOf(lines('ip6')[0] ?? '', 'inet6')]
  const holds = virtualIps.filter((address) =>
    families.some((addresses) => carries(addresses, address)),
  )

  return {
    facts: {
      machine,
      running,
      ...(running ? {} : { error: unit ? `the proxy is ${unit}` : 'systemd does not answer' }),
      backends,
      ...getVipManager(cluster)?.facts.parse(lines, { cluster, machine, holds: holds.length > 0 }),
      ...(cutOff ? { standby: `is cut off: ${cutOff}` } : {}),
      ...(configSum ? { configSum } : {}),
    },
    holds,
  }
}

/** Observes one balancer in one round trip. Does not throw if the machine does not respond. */
export const observeBalancer = async (
  machine: Machine,
  cluster: Cluster,
  virtualIps: readonly string[],
  options: { timeoutMs: number; signal?: AbortSignal },
): Promise<BalancerSight> => {
  const silent = (error: string): BalancerSight => ({
    facts: { machine: machine.name, reachable: false, running: false, error, backends: [] },
    holds: [],
  })

  const timeoutMs = options.timeoutMs + (getVipManager(cluster)?.facts.waitsMs ?? 0)
  try {
    const result = await machine.sh(balancerScript(cluster, machine.name), {
      ...options,
      timeoutMs,
      allowFailure: true,
    })
    if (result.stdout.startsWith('unit ')) {
      return ofApiServers(parseBalancer(cluster, machine.name, result.stdout, virtualIps), cluster)
    }

    return silent(result.stderr.trim().split('\n').at(-1) || `exit status ${result.exit}`)
  } catch (error) {
    if (options.signal?.aborted) throw options.signal.reason
    return silent(describeError(error))
  }
}

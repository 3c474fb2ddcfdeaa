import { reasonOf } from '../base/reason.js'
import { adminSocket, backendsOf } from '../client/haproxy.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import type { Cluster } from '../model/cluster.js'
import type { BalancerFacts } from '../model/observed.js'
import { haproxyConfigPath } from '../render/haproxy.js'
import { nginxConfigPath } from '../render/nginx.js'
import { addressesOf, carries } from './machine-facts.js'

/** State of a balancer, collected in one round trip. */
export interface BalancerSight {
  facts: BalancerFacts
  /** Virtual IPs that the machine has. */
  holds: string[]
}

const scriptFor = ({ balancer, observed }: Cluster, machine: string): string => {
  const kind = balancer === 'nginx-keepalived' ? 'nginx' : 'haproxy'
  const { proxy, keepalived } = observed?.machines[machine] ?? {
    proxy: { unit: `${kind}.service`, config: kind === 'nginx' ? nginxConfigPath : haproxyConfigPath, socket: adminSocket },
    keepalived: { unit: 'keepalived.service' },
  }
  return guestScript('observe/balancer-facts.sh', {
    proxy: proxy?.unit ?? kind,
    keepalived: keepalived?.unit ?? 'keepalived',
    config: proxy?.config ?? '',
    socket: proxy?.socket ?? '',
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

/** keepalived starts its health check of the proxy every one or two seconds. */
const silentS = 15

/** See BalancerFacts. Scripts that an earlier version of quorate installed record neither the state nor the time of the health check. */
const standbyOf = (values: ReadonlyMap<string, string>): string | undefined => {
  const unit = values.get('keepalived')
  const checkedS = Number(values.get('checked') ?? 0)
  if (!unit) return undefined
  if (unit !== 'active' && unit !== 'reloading') return `keepalived is ${unit}`
  if (values.has('fault')) return 'keepalived is in the state FAULT'
  return checkedS > silentS ? `keepalived hangs since ${checkedS} s` : 'ready'
}

const vrrpStateOf = (values: ReadonlyMap<string, string>, holds: boolean): string | undefined => {
  const unit = values.get('keepalived')
  if (!unit) return undefined
  if (unit !== 'active' && unit !== 'reloading') return 'STOP'
  if (values.has('fault')) return 'FAULT'
  return holds ? 'MASTER' : 'BACKUP'
}

/** Parses the output of the script. */
export const parseBalancer = (machine: string, text: string, virtualIps: readonly string[]): BalancerSight => {
  const at = text.indexOf('\nstat\n')
  const head = at === -1 ? text : text.slice(0, at)
  const backends = at === -1 ? [] : backendsOf(text.slice(at + 6))
  const values = new Map(
    head.split('\n').map((line) => {
      const space = line.indexOf(' ')
      return space === -1 ? ([line, ''] as const) : ([line.slice(0, space), line.slice(space + 1).trim()] as const)
    }),
  )
  const unit = values.get('unit') ?? ''
  const running = unit === 'active'
  const standby = standbyOf(values)
  const configSum = values.get('config')?.split(' ')[0]
  const addresses = values.get('ip') ?? ''
  const holds = virtualIps.filter((one) => carries(addressesOf(addresses), one))
  const vrrpState = virtualIps.length > 0 ? vrrpStateOf(values, holds.length > 0) : undefined
  return {
    facts: {
      machine,
      running,
      ...(running ? {} : { error: unit ? `the proxy is ${unit}` : 'systemd does not answer' }),
      backends,
      ...(standby ? { standby } : {}),
      ...(vrrpState ? { vrrpState } : {}),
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
  try {
    const result = await machine.sh(scriptFor(cluster, machine.name), { ...options, allowFailure: true })
    if (result.stdout.startsWith('unit ')) return ofApiServers(parseBalancer(machine.name, result.stdout, virtualIps), cluster)
    return silent(result.stderr.trim().split('\n').at(-1) || `exit status ${result.exit}`)
  } catch (error) {
    if (options.signal?.aborted) throw options.signal.reason
    return silent(reasonOf(error))
  }
}

import { processorName } from '../base/processor.js'
import { describeError } from '../base/reason.js'
import { discardError } from '../base/trace.js'
import type { Machine } from '../machine/machine.js'
import { type Cluster, entryAddresses } from '../model/cluster.js'
import type { MachineFacts } from '../model/observed.js'
import { type MachineQuestions, machineScript } from './machine-script.js'

const nothing = (machine: string, observedAtMs: number): MachineFacts => ({
  machine,
  observedAtMs,
  reachable: false,
  hostname: '',
  kernel: '',
  os: '',
  cpus: 0,
  memoryBytes: 0,
  diskFreeBytes: 0,
  clockSkewMs: 0,
  addresses: {},
  files: {},
  written: [],
  units: {},
  versions: {},
})

/** The facts of a machine that has not responded. */
export const unreachableFacts = (machine: string, error: string): MachineFacts => ({
  ...nothing(machine, Date.now()),
  error,
})

interface IpLink {
  ifname?: string
  addr_info?: { family?: string; local?: string; prefixlen?: number }[]
}

/** The addresses of one family by interface, from `ip -j addr`. */
export const addressesOf = (
  json: string,
  family: 'inet' | 'inet6' = 'inet',
): Record<string, string[]> => {
  let links: IpLink[]
  try {
    links = JSON.parse(json) as IpLink[]
  } catch (error) {
    discardError(error)
    return {}
  }

  const seen: Record<string, string[]> = {}
  for (const { ifname, addr_info = [] } of Array.isArray(links) ? links : []) {
    const found = addr_info
      .filter((one) => one.family === family && one.local)
      .map((one) => `${one.local}/${one.prefixlen}`)
    if (ifname && found.length > 0) seen[ifname] = found
  }

  return seen
}

/** Whether any interface of the machine has this address. */
export const carries = (addresses: Record<string, string[]>, address: string): boolean =>
  Object.values(addresses).some((list) => list.some((one) => one.split('/')[0] === address))

/** Whether the machine has a virtual IP of the cluster. */
export const holdsEntry = (
  cluster: Cluster,
  { addresses }: Pick<MachineFacts, 'addresses'>,
): boolean => entryAddresses(cluster).some((address) => carries(addresses, address))

/**
 * The machine's clock was read between the request and the response, so the difference is between
 * these two values. Returns the one closest to 0, which is certain: a slow response can hide a
 * difference, but never invent one.
 */
const certainSkew = (mostMs: number, leastMs: number): number =>
  Math.max(leastMs, Math.min(mostMs, 0))

/** Number of elements in a kernel list such as "0-3,6". */
const countOf = (list: string): number =>
  list.split(',').reduce((count, range) => {
    const [first = Number.NaN, last = first] = range.split('-').map(Number)
    return count + (Number.isNaN(last - first) ? 0 : last - first + 1)
  }, 0)

/**
 * Parses the output of `machineScript`, which ran between `startedMs` and `endedMs` of this
 * computer's clock. Ignores unknown lines.
 */
export const parseMachineFacts = (
  machine: string,
  text: string,
  startedMs: number,
  endedMs: number,
): MachineFacts => {
  const facts: MachineFacts = { ...nothing(machine, endedMs), reachable: true }
  const clocks: number[] = []
  let unit = ''
  let state = ''

  for (const line of text.split('\n')) {
    const at = line.indexOf(' ')
    const tag = at === -1 ? line : line.slice(0, at)
    const value = at === -1 ? '' : line.slice(at + 1).trim()

    // systemctl prints the two properties of a unit in any order.
    if (tag.startsWith('Id=')) unit = tag.slice('Id='.length)
    else if (tag.startsWith('ActiveState=')) state = tag.slice('ActiveState='.length)
    if (unit && state) {
      facts.units[unit] = state
      unit = ''
      state = ''
    }

    if (tag === 'clock') {
      clocks.push(Number(value) / 1e6)
    } else if (tag === 'hostname') {
      facts.hostname = value
    } else if (tag === 'kernel') {
      facts.kernel = value
    } else if (tag === 'processor') {
      facts.processor = processorName(value)
    } else if (tag === 'os') {
      facts.os = value
    } else if (tag === 'container') {
      facts.container = value
    } else if (tag === 'family') {
      facts.family = 'rhel'
    } else if (tag === 'resolv') {
      facts.resolvConf = value
    } else if (tag === 'online') {
      facts.cpus = countOf(value)
    } else if (tag === 'memory') {
      facts.memoryBytes = (Number(value) || 0) * 1024
    } else if (tag === 'disk') {
      facts.diskFreeBytes = Number(value) || 0
    } else if (tag === 'etcd-disk') {
      facts.etcdDiskFreeBytes = Number(value) || 0
    } else if (tag === 'ip') {
      facts.addresses = addressesOf(value)
    } else if (tag === 'written') {
      facts.written.push(value)
    } else if (tag === 'outdated') {
      facts.outdated = [...(facts.outdated ?? []), value]
    } else if (tag === 'disabled') {
      facts.disabled = [...(facts.disabled ?? []), value]
    } else if (tag === 'present') {
      facts.files[value] = 'present'
    } else if (tag.length >= 64) {
      const [, sum, path] = /^\\?([0-9a-f]{64}) [ *](.*)$/.exec(line) ?? []
      if (sum && path) facts.files[path] = sum
    } else if (tag === 'large') {
      const [, size, path] = /^(\d+) (.*)$/.exec(value) ?? []
      if (size && path) facts.files[path] = `size-${size}`
    } else if (tag === 'version') {
      const [, name, version] = /^(\S+?)[\s:=]+(\S+)/.exec(value) ?? []
      if (name && version) facts.versions[name] = version
    }
  }

  const [first, last] = [clocks[0], clocks.at(-1)]
  // Compares the middle of both periods: sh and ssh take about as long before the first reading as
  // after the last one.
  if (first !== undefined && last !== undefined) {
    facts.clockSkewMs = Math.round(certainSkew(first - startedMs, last - endedMs))
  }
  return facts
}

/**
 * Collects the facts of one machine in one round trip. If the machine does not respond, `reachable`
 * is false and `error` contains the reason. Throws only the reason of the caller's signal.
 */
export const observeMachine = async (
  machine: Machine,
  questions: MachineQuestions,
  options: { timeoutMs?: number; signal?: AbortSignal } = {},
): Promise<MachineFacts> => {
  const startedMs = Date.now()
  try {
    const result = await machine.sh(machineScript(questions), {
      timeoutMs: options.timeoutMs ?? 10_000,
      allowFailure: true,
      ...(options.signal ? { signal: options.signal } : {}),
    })

    const endedMs = Date.now()
    if (!result.stdout.startsWith('clock ')) {
      const reason = result.stderr.trim().split('\n').at(-1) || `exit status ${result.exit}`
      return { ...nothing(machine.name, endedMs), error: reason }
    }

    return parseMachineFacts(machine.name, result.stdout, startedMs, endedMs)
  } catch (error) {
    if (options.signal?.aborted) throw options.signal.reason
    return unreachableFacts(machine.name, describeError(error))
  }
}

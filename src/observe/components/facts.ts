// Collects the state of a machine's components, the reasons for their last exits, and the machine's
// free resources. guest/observe/components.sh prints them.

import { describeError } from '../../base/describe-error.js'
import type { PublicNames } from '../../log-filter/tokens.js'
import { guestScript } from '../../machine/guest-script.js'
import type { Machine } from '../../machine/machine.js'
import type { Cluster, MachineSpec } from '../../model/cluster.js'
import { recordsDirectory } from '../../model/managed-file.js'
import { getProxyKind, proxyAlivePath, proxyAlivePort } from '../../model/proxy.js'
import { getProxyBinding } from '../../render/endpoint.js'
import { type Component, listComponents } from './catalog.js'
import { type LogLine, listPublicNames, parseLogLine } from './log-line.js'

export interface Exit {
  ageSeconds: number
  /** As systemd names it, such as `1/FAILURE` or `9/KILL`. Absent for a static pod. */
  status?: string | undefined
  line?: LogLine | undefined
  /** The component gave `line` as its reason. Otherwise it is only the last error before the exit. */
  isFatal: boolean
}

export interface ComponentFacts extends Component {
  /** systemd's view. `hasJob`: it is about to start or stop the unit. */
  service?: { loadState: string; activeState: string; restarts: number; hasJob: boolean }
  /** How often the kubelet has restarted a static pod. It soon deletes all logs but the last. */
  podRestarts?: number
  process?: { pid: number; isFrozen: boolean; ageSeconds: number }
  /** At most two, the newest first. Empty for a component that has run for a while. */
  exits: Exit[]
  /** The last error of the running process, or the kubelet's reason for not starting a pod. */
  lastError?: LogLine | undefined
  /** An error with which it keeps running, but is of no use. */
  startupError?: LogLine | undefined
  wasOomKilled?: boolean
  /** A balancer's proxy runs, but fails its own health check. Tested only for a suspect. */
  isUnresponsive?: boolean
}

export interface DiskFacts {
  directory: string
  freeBytes: number
  sizeBytes: number
  hasFreeInodes: boolean
}

export interface MachineComponents {
  machine: string
  /** Why the machine could not be queried. The lists are empty then. */
  error?: string
  components: ComponentFacts[]
  disks: DiskFacts[]
  availableMemoryBytes?: number
  /**
   * `edited` and `missing` compare with what quorate last wrote, and `unmanaged` are the user's own
   * configuration files. A `shared` directory also has the data of other software, such as Docker.
   * Only `read-only` is collected while all components run.
   */
  paths: Record<'edited' | 'missing' | 'unmanaged' | 'shared' | 'unmounted' | 'read-only', string[]>
  /** When each edited file last changed, in seconds since 1970. */
  changeTimes?: Readonly<Record<string, number>>
  /** The balancer has given up the virtual IP, because it cannot reach the other machines. */
  isCutOff?: boolean
}

const createEmptyFacts = (machine: string): MachineComponents => ({
  machine,
  components: [],
  disks: [],
  paths: { edited: [], missing: [], unmanaged: [], shared: [], unmounted: [], 'read-only': [] },
})

const getId = ({ unit, name }: Component): string => unit ?? name

/** A service that has no data to load reports within a second that it is ready. */
const hangsInStartup = ({ service, process, dataDirectory }: ComponentFacts): boolean =>
  service?.activeState === 'activating' && !dataDirectory && (process?.ageSeconds ?? 0) >= 4

const parseComponent = (
  component: Component,
  section: string,
  nowSeconds: number,
  names: PublicNames,
): ComponentFacts => {
  const facts: ComponentFacts = { ...component, exits: [] }
  const toLogLine = (words: readonly string[]): LogLine | undefined =>
    words.join('') === '' ? undefined : parseLogLine(words.join(' '), names)

  for (const [tag, ...values] of section.split('\n').map((line) => line.split(' '))) {
    if (tag === 'unit') {
      const [loadState = '', activeState = '', restarts, job] = values
      facts.service = { loadState, activeState, restarts: Number(restarts), hasJob: Boolean(job) }
    } else if (tag === 'restarts') {
      facts.podRestarts = Number(values[0])
    } else if (tag === 'process') {
      const [pid, state, age] = values
      facts.process = { pid: Number(pid), isFrozen: state === 'T', ageSeconds: Number(age) }
    } else if (tag === 'exit') {
      const [time, status, level, ...words] = values
      facts.exits.unshift({
        ageSeconds: nowSeconds - Number(time),
        status: status === '-' ? undefined : status,
        line: toLogLine(words),
        isFatal: level === 'fatal',
      })
    } else if (tag === 'error') {
      facts.lastError = toLogLine(values)
    } else if (tag === 'plugin-error') {
      facts.startupError = toLogLine(values)
    } else if (tag === 'unresponsive') {
      facts.isUnresponsive = true
    }
  }

  if (hangsInStartup(facts)) facts.startupError = facts.lastError

  const wasOomKilled = /^oom-killed$/m.test(section) || facts.exits[0]?.status === 'oom-kill'
  return { ...facts, wasOomKilled }
}

const parseDisk = (line: string): DiskFacts => {
  const [directory = '', ...numbers] = line.split(' ')
  const [blockSize = 0, freeBlocks = 0, blocks = 0, freeInodes, inodes] = numbers.map(Number)

  return {
    directory,
    freeBytes: freeBlocks * blockSize,
    sizeBytes: blocks * blockSize,
    // Btrfs has no fixed number of inodes, and reports none.
    hasFreeInodes: freeInodes !== 0 || inodes === 0,
  }
}

export const parseComponents = (
  cluster: Cluster,
  machine: MachineSpec,
  output: string,
): MachineComponents => {
  const facts = createEmptyFacts(machine.name)
  if (!/^end$/m.test(output)) return { ...facts, error: 'the response is incomplete' }

  const getValues = (tag: string): string[] =>
    output.match(new RegExp(`(?<=^${tag} ).*`, 'gm')) ?? []
  const nowSeconds = Number(getValues('now')[0])
  const sections = output.split(/^component /m)
  const names = listPublicNames(cluster)

  for (const component of listComponents(cluster, machine)) {
    const section = sections.find((text) => text.startsWith(`${getId(component)}\n`))
    if (section) facts.components.push(parseComponent(component, section, nowSeconds, names))
  }

  for (const [tag, paths] of Object.entries(facts.paths)) paths.push(...getValues(tag))
  facts.disks = getValues('disk').map(parseDisk)
  facts.isCutOff = /^cut-off$/m.test(output)

  const changes = getValues('changed').map((line) => line.split(' '))
  facts.changeTimes = Object.fromEntries(changes.map(([path, time]) => [path, Number(time)]))

  const [availableKiB] = getValues('memory')
  return availableKiB ? { ...facts, availableMemoryBytes: Number(availableKiB) * 1024 } : facts
}

/** Every component writes there, or quorate does when it repairs one. */
export const sharedDirectories = ['/etc', '/var/lib', '/var/log', '/run']

export interface ComponentQuery {
  timeoutMs: number
  signal?: AbortSignal | undefined
  /** The names of components whose log is read even if they run. */
  suspects?: readonly string[] | undefined
}

/** A failure is returned in `error`. Throws only if `signal` aborts. */
export const observeComponents = async (
  target: Pick<Machine, 'sh'>,
  cluster: Cluster,
  machine: MachineSpec,
  { timeoutMs, signal, suspects = [] }: ComponentQuery,
): Promise<MachineComponents> => {
  const components = listComponents(cluster, machine)
  const listIds = (matches: (component: Component) => boolean): string =>
    components.filter(matches).map(getId).join(' ')

  const dataDirectories = components.flatMap(({ dataDirectory }) => dataDirectory ?? [])
  // A node's own proxy has no health check.
  const isBalancer = getProxyBinding(cluster, machine) !== 'loopback'
  const parameters = {
    units: listIds(({ unit }) => unit !== undefined),
    pods: listIds(({ unit }) => unit === undefined),
    suspects: listIds(({ name }) => suspects.includes(name)),
    directories: [...dataDirectories, ...sharedDirectories].join(' '),
    proxy: isBalancer ? `${getProxyKind(cluster)}.service` : '',
    proxy_url: `http://127.0.0.1:${proxyAlivePort}${proxyAlivePath}`,
    records: recordsDirectory,
  }
  const script = guestScript(
    'observe/components.sh',
    parameters,
    'faults/functions.sh',
    'observe/fatal-lines.sh',
  )

  try {
    const { stdout } = await target.sh(script, { timeoutMs, ...(signal ? { signal } : {}) })
    return parseComponents(cluster, machine, stdout)
  } catch (error) {
    signal?.throwIfAborted()
    return { ...createEmptyFacts(machine.name), error: describeError(error) }
  }
}

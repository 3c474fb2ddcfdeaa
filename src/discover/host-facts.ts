// The parameters and the output parser of guest/discover/facts.sh, the script that lists a host's
// processes, systemd units, addresses and listening ports.

import {
  type DiscoveredComponent,
  discoveredComponents,
  type LiveHost,
} from '../model/discovery.js'

export interface RunningProcess {
  pid: number
  program: DiscoveredComponent
  inContainer: boolean
  cgroup: string
  executable: string
  cwd: string
  argv: string[]
  /** Only ETCD_*. */
  environment: string[]
}

export interface SystemdUnit {
  name: string
  active: boolean
  enabled: boolean
  mainPid: number
  files: string[]
  environmentFiles: string[]
  /** With its variables unexpanded. */
  argv: string[]
}

type LiveHostField =
  | 'hostname'
  | 'os'
  | 'processor'
  | 'addresses'
  | 'versions'
  | 'listeners'
  | 'neighbours'
  | 'managed'
  | 'nonlocalBind'

export interface HostFacts extends Pick<LiveHost, LiveHostField> {
  /** The interface of the default route. */
  defaultInterface: string | undefined
  running: RunningProcess[]
  units: SystemdUnit[]
}

/** A regex for a component's process name, which the kernel truncates to 15 characters. */
const toProcessPattern = (component: string): string =>
  ({ k3s: 'k3s(-server|-agent)?', pacemaker: 'pacemakerd' })[component] ?? component.slice(0, 15)

/** Parameters of guest/discover/facts.sh. */
export const factsParameters = {
  programs: discoveredComponents.map(toProcessPattern).join('|'),
  units: discoveredComponents
    .map((component) => `${component === 'dockerd' ? 'docker' : component}.service`)
    .join(' '),
}

const decodeList = (base64 = ''): string[] =>
  Buffer.from(base64, 'base64').toString('utf8').split('\0').filter(Boolean)

const parseProcess = ([
  pid,
  name,
  location,
  cgroup = '',
  executable = '',
  cwd = '',
  argv,
  environment,
]: string[]): RunningProcess[] => {
  const component = discoveredComponents.find((candidate) =>
    new RegExp(`^${toProcessPattern(candidate)}$`).test(name ?? ''),
  )
  if (!component) return []

  // nginx overwrites its command line with a single string.
  const title = /^nginx: master process (.*)/.exec(decodeList(argv).join(' '))?.[1]
  const command = {
    executable: executable.replace(/ \(deleted\)$/, ''),
    argv: title?.trim().split(/ +/) ?? decodeList(argv),
  }

  return [
    {
      pid: Number(pid),
      program: component,
      inContainer: location === 'container',
      cgroup,
      cwd,
      ...command,
      environment: decodeList(environment),
    },
  ]
}

/** Unit file states in which a unit does not start at boot. */
const notEnabledStates = [
  'disabled',
  'masked',
  'enabled-runtime',
  'linked',
  'linked-runtime',
  'transient',
]

const parseUnit = (block: string): SystemdUnit[] => {
  const getValues = (key: string): string[] =>
    [...block.matchAll(new RegExp(`^${key}=(.*)$`, 'gm'))].map(([, value = '']) => value)

  const getValue = (key: string): string => getValues(key)[0] ?? ''
  if (getValue('LoadState') !== 'loaded') return []

  return [
    {
      name: getValue('Id'),
      active: ['active', 'reloading'].includes(getValue('ActiveState')),
      enabled: !notEnabledStates.includes(getValue('UnitFileState')),
      mainPid: Number(getValue('MainPID')),
      files: [getValue('FragmentPath'), ...getValue('DropInPaths').split(' ')].filter(Boolean),
      environmentFiles: getValues('EnvironmentFiles').map((text) =>
        text.replace(/ \(ignore_errors=\w+\)$/, ''),
      ),
      argv: /argv\[\]=(.*?) ; ignore_errors/.exec(getValue('ExecStart'))?.[1]?.split(' ') ?? [],
    },
  ]
}

const parseListener = (line: string): LiveHost['listeners'] => {
  const [, host, port] = /^\S+\s+\d+\s+\d+\s+\[?(\S*?)\]?(?:%\S+)?:(\d+)\s/.exec(line) ?? []
  if (host === undefined) return []

  const component = /users:\(\("([^"]+)"/.exec(line)?.[1]
  const address = ['0.0.0.0', '::'].includes(host) ? '*' : host.replace(/^::ffff:/, '')
  return [{ address, port: Number(port), ...(component ? { program: component } : {}) }]
}

const matchPairs = (lines: readonly string[], pattern: RegExp): [string, string][] =>
  lines.flatMap((line) => {
    const [, key, value] = pattern.exec(line) ?? []
    return key === undefined || value === undefined ? [] : [[key, value] as [string, string]]
  })

/** Parses the output of guest/discover/facts.sh. */
export const parseHostFacts = (output: string): HostFacts => {
  const lines = output.split('\n')
  const getValues = (key: string): string[] =>
    lines.flatMap((line) => (line.startsWith(`${key}\t`) ? [line.slice(key.length + 1)] : []))

  const getValue = (key: string): string => getValues(key)[0]?.trim() ?? ''
  const addresses: Record<string, string[]> = {}
  for (const [name, address] of matchPairs(getValues('address'), /^\d+:\s+(\S+)\s+inet (\S+)/)) {
    addresses[name] = [...(addresses[name] ?? []), address]
  }

  const units = getValues('unit').join('\n').split('\n\n').flatMap(parseUnit)
  return {
    hostname: getValue('hostname'),
    os: getValue('os'),
    processor:
      { x86_64: 'amd64', aarch64: 'arm64' }[getValue('processor')] ?? getValue('processor'),
    addresses,
    defaultInterface: / dev (\S+)/.exec(getValue('route'))?.[1],
    neighbours: Object.fromEntries(matchPairs(getValues('neighbour'), /^(\S+) .*lladdr (\S+)/)),
    listeners: getValues('listener').flatMap(parseListener),
    nonlocalBind: getValue('nonlocal') === '1',
    managed: getValue('applied') !== '',
    versions: Object.fromEntries(
      matchPairs(getValues('version'), /^(\S+)\t(?:.*?[ /])??(v?\d+\.\d+\.\d+)/),
    ),
    running: getValues('process').flatMap((line) => parseProcess(line.split('\t'))),
    units: [...new Map(units.map((unit) => [unit.name, unit])).values()],
  }
}

import { type DiscoveredProgram, discoveredPrograms, type LiveHost } from '../model/survey.js'

export interface Running {
  pid: number
  program: DiscoveredProgram
  inContainer: boolean
  cgroup: string
  executable: string
  cwd: string
  argv: string[]
  /** Only ETCD_*. */
  environment: string[]
}

export interface Unit {
  name: string
  active: boolean
  enabled: boolean
  mainPid: number
  files: string[]
  environmentFiles: string[]
  /** With its variables unexpanded. */
  argv: string[]
}

type Plain =
  | 'hostname'
  | 'os'
  | 'processor'
  | 'addresses'
  | 'versions'
  | 'listeners'
  | 'neighbours'
  | 'managed'
  | 'nonlocalBind'

export interface HostFacts extends Pick<LiveHost, Plain> {
  /** The interface of the default route. */
  outward: string | undefined
  running: Running[]
  units: Unit[]
}

/** The kernel keeps 15 characters of the name of a process. k3s renames its process. */
const processName = (program: string): string =>
  ({ k3s: 'k3s(-server|-agent)?', pacemaker: 'pacemakerd' })[program] ?? program.slice(0, 15)

/** Parameters of guest/discover/facts.sh. */
export const factsParameters = {
  programs: discoveredPrograms.map(processName).join('|'),
  units: discoveredPrograms
    .map((program) => `${program === 'dockerd' ? 'docker' : program}.service`)
    .join(' '),
}

const words = (base64 = ''): string[] =>
  Buffer.from(base64, 'base64').toString('utf8').split('\0').filter(Boolean)

const runningOf = ([
  pid,
  name,
  place,
  cgroup = '',
  executable = '',
  cwd = '',
  argv,
  environment,
]: string[]): Running[] => {
  const program = discoveredPrograms.find((candidate) =>
    new RegExp(`^${processName(candidate)}$`).test(name ?? ''),
  )
  if (!program) return []

  // nginx overwrites its command line with one text.
  const title = /^nginx: master process (.*)/.exec(words(argv).join(' '))?.[1]
  const own = {
    executable: executable.replace(/ \(deleted\)$/, ''),
    argv: title?.trim().split(/ +/) ?? words(argv),
  }

  return [
    {
      pid: Number(pid),
      program,
      inContainer: place === 'container',
      cgroup,
      cwd,
      ...own,
      environment: words(environment),
    },
  ]
}

const unitOf = (block: string): Unit[] => {
  const all = (key: string): string[] =>
    [...block.matchAll(new RegExp(`^${key}=(.*)$`, 'gm'))].map(([, value = '']) => value)

  const one = (key: string): string => all(key)[0] ?? ''
  if (one('LoadState') !== 'loaded') return []

  return [
    {
      name: one('Id'),
      active: ['active', 'reloading'].includes(one('ActiveState')),
      enabled: ![
        'disabled',
        'masked',
        'enabled-runtime',
        'linked',
        'linked-runtime',
        'transient',
      ].includes(one('UnitFileState')),
      mainPid: Number(one('MainPID')),
      files: [one('FragmentPath'), ...one('DropInPaths').split(' ')].filter(Boolean),
      environmentFiles: all('EnvironmentFiles').map((text) =>
        text.replace(/ \(ignore_errors=\w+\)$/, ''),
      ),
      argv: /argv\[\]=(.*?) ; ignore_errors/.exec(one('ExecStart'))?.[1]?.split(' ') ?? [],
    },
  ]
}

const listenerOf = (line: string): LiveHost['listeners'] => {
  const [, host, port] = /^\S+\s+\d+\s+\d+\s+\[?(\S*?)\]?(?:%\S+)?:(\d+)\s/.exec(line) ?? []
  if (host === undefined) return []

  const program = /users:\(\("([^"]+)"/.exec(line)?.[1]
  const address = ['0.0.0.0', '::'].includes(host) ? '*' : host.replace(/^::ffff:/, '')
  return [{ address, port: Number(port), ...(program ? { program } : {}) }]
}

const pairs = (lines: readonly string[], pattern: RegExp): [string, string][] =>
  lines.flatMap((line) => {
    const [, key, value] = pattern.exec(line) ?? []
    return key === undefined || value === undefined ? [] : [[key, value] as [string, string]]
  })

/** Parses the output of guest/discover/facts.sh. */
export const parseHostFacts = (output: string): HostFacts => {
  const lines = output.split('\n')
  const all = (key: string): string[] =>
    lines.flatMap((line) => (line.startsWith(`${key}\t`) ? [line.slice(key.length + 1)] : []))

  const one = (key: string): string => all(key)[0]?.trim() ?? ''
  const addresses: Record<string, string[]> = {}
  for (const [name, address] of pairs(all('address'), /^\d+:\s+(\S+)\s+inet (\S+)/)) {
    addresses[name] = [...(addresses[name] ?? []), address]
  }

  const units = all('unit').join('\n').split('\n\n').flatMap(unitOf)
  return {
    hostname: one('hostname'),
    os: one('os'),
    processor: { x86_64: 'amd64', aarch64: 'arm64' }[one('processor')] ?? one('processor'),
    addresses,
    outward: / dev (\S+)/.exec(one('route'))?.[1],
    neighbours: Object.fromEntries(pairs(all('neighbour'), /^(\S+) .*lladdr (\S+)/)),
    listeners: all('listener').flatMap(listenerOf),
    nonlocalBind: one('nonlocal') === '1',
    managed: one('applied') !== '',
    versions: Object.fromEntries(pairs(all('version'), /^(\S+)\t(?:.*?[ /])??(v?\d+\.\d+\.\d+)/)),
    running: all('process').flatMap((line) => runningOf(line.split('\t'))),
    units: [...new Map(units.map((unit) => [unit.name, unit])).values()],
  }
}

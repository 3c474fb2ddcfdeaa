import { flagsOf } from '../formats/command-line.js'
import { booleanOf } from '../formats/setting.js'
import { staticPodsOf } from '../live/topology.js'
import type { Site } from '../program.js'
import { documentsOf, startsOf } from './reader.js'

/** Why a request without credentials gets status 401. */
export interface AnonymousRefusal {
  /** A sentence without its full stop. */
  reason: string
  /**
   * A setting says so. Otherwise it is the default of a distribution, or a setting that may be of
   * another cluster.
   */
  isCertain: boolean
}

/** What the configuration of a balancer says about its API servers. */
export interface Target {
  names: readonly string[]
  addresses: readonly string[]
}

/**
 * They start the API server with --anonymous-auth=false. `ports` are those of their other services
 * on a control plane.
 */
const distributions = [
  { name: 'RKE2', pattern: /rke2/i, ports: ['9345'] },
  { name: 'k3s', pattern: /k3s/i, ports: [] },
  { name: 'k0s', pattern: /k0s/i, ports: ['8132', '9443'] },
  { name: 'Talos', pattern: /talos/i, ports: ['50000'] },
]

type Flags = Readonly<Record<string, string | undefined>>

interface Evidence {
  apiServers: { flags: Flags; isComplete: boolean }[]
  /** The field `anonymous` of each AuthenticationConfiguration. No paths means all. */
  configurations: { isEnabled: boolean; paths: string[] }[]
  /** ADDRESS:PORT of all servers of haproxy, nginx and IPVS. */
  endpoints: Set<string>
  /** Programs, versions and operating systems of a live cluster. */
  liveNames: string[]
}

const valuesOf = (flags: ReadonlyMap<string, { value: string }>): Flags =>
  Object.fromEntries([...flags].map(([name, { value }]) => [name, value]))

const endpointsIn = (text: string): string[] =>
  [
    ...text.matchAll(
      /\b(?:real_)?server[ \t]+(?:\S{1,253}[ \t]+)??([\w.-]{1,253})[: \t](\d{1,5})\b(?![.:])/g,
    ),
  ].map(([, address, port]) => `${address}:${port}`)

const gather = (site: Site): Evidence => {
  const { hosts, api } = site.discovery
  const processes = hosts.flatMap(({ live }) => live?.processes ?? [])
  const inPods = staticPodsOf(site.discovery, 'kube-apiserver').map(({ spec }) => {
    const { command = [], args = [] } = spec?.containers?.[0] ?? {}
    const words = [...command, ...args].map((value: string) => ({
      value,
      file: { path: '', text: '' },
      line: 0,
    }))

    return { flags: valuesOf(flagsOf(words).flags), isComplete: command.length > 0 }
  })

  const apiServers = [
    ...startsOf(site, 'kube-apiserver').map(({ flags, isComplete }) => ({
      flags: valuesOf(flags),
      isComplete,
    })),
    ...processes
      .filter(({ program }) => program === 'kube-apiserver')
      .map(({ flags }) => ({ flags, isComplete: true })),
    ...inPods,
  ]

  const isUnused =
    apiServers.length > 0 &&
    apiServers.every(({ flags, isComplete }) => isComplete && !flags['authentication-config'])

  return {
    apiServers,
    configurations: (isUnused ? [] : documentsOf(site, 'AuthenticationConfiguration'))
      .map(({ document }) => document.get('anonymous'))
      .filter(({ entries }) => entries.length > 0)
      .map((anonymous) => ({
        isEnabled: anonymous.get('enabled').text === 'true',
        paths: anonymous
          .get('conditions')
          .items.map((condition) => condition.get('path').text ?? ''),
      })),
    endpoints: new Set(
      hosts.flatMap(({ files }) => files.flatMap(({ text }) => endpointsIn(text))),
    ),
    liveNames: [
      ...processes.map(({ program }) => program),
      api?.version ?? '',
      ...(api?.nodes ?? []).map(({ status }) => String(status?.nodeInfo?.osImage)),
    ],
  }
}

const gathered = new WeakMap<Site, Evidence>()

/** With the authorizer AlwaysAllow, the API server switches anonymous requests off by itself. */
const closingFlag = (flags: Flags): string | undefined => {
  if (booleanOf(flags['anonymous-auth']) === false) return '--anonymous-auth=false'

  const allowsAll =
    flags['authorization-mode']?.split(',').includes('AlwaysAllow') &&
    !flags['authentication-config']
  return allowsAll ? '--authorization-mode=AlwaysAllow' : undefined
}

/**
 * Undefined if nothing shows that the API servers refuse an anonymous request for this path. They
 * can still do so.
 */
export const anonymousRefusalOf = (
  site: Site,
  { names, addresses }: Target,
  path = '/readyz',
): AnonymousRefusal | undefined => {
  const evidence = gathered.get(site) ?? gather(site)
  gathered.set(site, evidence)

  const { apiServers, configurations, endpoints, liveNames } = evidence

  const isTarget = ({ flags }: { flags: Flags }): boolean =>
    !/^[\d.]+$/.test(flags['advertise-address'] ?? '') ||
    addresses.some(
      (address) => address === flags['advertise-address'] || !/^(?!127\.)[\d.]+$/.test(address),
    )

  const own = apiServers.filter(isTarget)
  const isCertain = own.length > 0 || apiServers.length === 0
  const [flag] = (isCertain ? own : apiServers).flatMap(({ flags }) => closingFlag(flags) ?? [])
  if (flag) return { reason: `An API server runs with ${flag}`, isCertain }

  const bare = path.split('?', 1)[0] ?? ''
  if (
    configurations.some(
      ({ isEnabled, paths }) => !isEnabled || (paths.length > 0 && !paths.includes(bare)),
    )
  ) {
    return {
      reason: `The AuthenticationConfiguration does not allow anonymous requests for ${bare}`,
      isCertain,
    }
  }

  const allows = ({ flags, isComplete }: Evidence['apiServers'][number]): boolean =>
    booleanOf(flags['anonymous-auth']) ?? (isComplete && !flags['authentication-config'])

  if (configurations.length > 0 || own.some(allows)) return undefined

  const distribution =
    distributions.find(({ pattern }) =>
      [...liveNames, ...names, ...addresses].some((name) => pattern.test(name)),
    ) ??
    distributions.find(({ ports }) =>
      ports.some((port) => addresses.some((address) => endpoints.has(`${address}:${port}`))),
    )

  return (
    distribution && {
      reason: `This looks like ${distribution.name}, which refuses anonymous requests by default`,
      isCertain: false,
    }
  )
}

/** Begins a correction whose check needs an anonymous /readyz, if nothing shows a refusal. */
export const confirmReadyz = (rule: string): string =>
  `# First confirm that \`curl -k https://SERVER:6443/readyz\` prints ok for each server. With status 401 or 403, these lines stop the API; see quorate explain ${rule}.`

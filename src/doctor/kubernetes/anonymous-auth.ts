// Determines whether the API servers reject anonymous requests. If they do, an anonymous /readyz
// check would mark all of them as down, so doctor must suggest a different health check.

import { memoizeWeakly } from '../../base/memoize.js'
import type { Site } from '../analyzer.js'
import { parseFlagArguments } from '../formats/command-line.js'
import { parseGoBoolean } from '../formats/setting.js'
import { listMirrorPods } from '../live/topology.js'
import { listDocumentsOfKind, listInvocations } from './reader.js'

/** Why a request without credentials gets status 401. */
export interface AnonymousRefusal {
  /** A sentence without its full stop. */
  reason: string
  /**
   * True if a setting confirms it. False if it is only a distribution's default, or a setting that
   * may belong to another cluster.
   */
  isCertain: boolean
}

/** What the configuration of a balancer says about its API servers. */
export interface BackendIdentity {
  names: readonly string[]
  addresses: readonly string[]
}

/**
 * Distributions that start the API server with --anonymous-auth=false. `ports` belong to their
 * other control plane services, and help to identify them.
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
  /** Process names, versions and operating systems of a live cluster. */
  liveNames: string[]
}

const toFlagValues = (flags: ReadonlyMap<string, { value: string }>): Flags =>
  Object.fromEntries([...flags].map(([name, { value }]) => [name, value]))

const findServerEndpoints = (text: string): string[] =>
  [
    ...text.matchAll(
      /\b(?:real_)?server[ \t]+(?:\S{1,253}[ \t]+)??([\w.-]{1,253})[: \t](\d{1,5})\b(?![.:])/g,
    ),
  ].map(([, address, port]) => `${address}:${port}`)

const gatherEvidence = (site: Site): Evidence => {
  const { hosts, api } = site.discovery
  const processes = hosts.flatMap(({ live }) => live?.processes ?? [])
  const podApiServers = listMirrorPods(site.discovery, 'kube-apiserver').map(({ spec }) => {
    const { command = [], args = [] } = spec?.containers?.[0] ?? {}
    const commandLine = [...command, ...args].map((value: string) => ({
      value,
      file: { path: '', text: '' },
      line: 0,
    }))

    return {
      flags: toFlagValues(parseFlagArguments(commandLine).flags),
      isComplete: command.length > 0,
    }
  })

  const apiServers = [
    ...listInvocations(site, 'kube-apiserver').map(({ flags, isComplete }) => ({
      flags: toFlagValues(flags),
      isComplete,
    })),
    ...processes
      .filter(({ program }) => program === 'kube-apiserver')
      .map(({ flags }) => ({ flags, isComplete: true })),
    ...podApiServers,
  ]

  const isConfigUnused =
    apiServers.length > 0 &&
    apiServers.every(({ flags, isComplete }) => isComplete && !flags['authentication-config'])

  return {
    apiServers,
    configurations: (isConfigUnused ? [] : listDocumentsOfKind(site, 'AuthenticationConfiguration'))
      .map(({ document }) => document.get('anonymous'))
      .filter(({ entries }) => entries.length > 0)
      .map((anonymous) => ({
        isEnabled: anonymous.get('enabled').text === 'true',
        paths: anonymous
          .get('conditions')
          .items.map((condition) => condition.get('path').text ?? ''),
      })),
    endpoints: new Set(
      hosts.flatMap(({ files }) => files.flatMap(({ text }) => findServerEndpoints(text))),
    ),
    liveNames: [
      ...processes.map(({ program }) => program),
      api?.version ?? '',
      ...(api?.nodes ?? []).map(({ status }) => String(status?.nodeInfo?.osImage)),
    ],
  }
}

const getEvidence = memoizeWeakly(gatherEvidence)

/** With the authorizer AlwaysAllow, the API server switches anonymous requests off by itself. */
const findDisablingFlag = (flags: Flags): string | undefined => {
  if (parseGoBoolean(flags['anonymous-auth']) === false) return '--anonymous-auth=false'

  const allowsAll =
    flags['authorization-mode']?.split(',').includes('AlwaysAllow') &&
    !flags['authentication-config']
  return allowsAll ? '--authorization-mode=AlwaysAllow' : undefined
}

/**
 * Looks for evidence that the API servers reject anonymous requests for a path. Finding none does
 * not mean that they accept them.
 */
export const findAnonymousRefusal = (
  site: Site,
  { names, addresses }: BackendIdentity,
  path = '/readyz',
): AnonymousRefusal | undefined => {
  const { apiServers, configurations, endpoints, liveNames } = getEvidence(site)

  // An API server counts as a backend of this balancer unless literal IP addresses rule that out.
  const isTarget = ({ flags }: { flags: Flags }): boolean =>
    !/^[\d.]+$/.test(flags['advertise-address'] ?? '') ||
    addresses.some(
      (address) => address === flags['advertise-address'] || !/^(?!127\.)[\d.]+$/.test(address),
    )

  const targetServers = apiServers.filter(isTarget)
  const isCertain = targetServers.length > 0 || apiServers.length === 0
  const [flag] = (isCertain ? targetServers : apiServers).flatMap(
    ({ flags }) => findDisablingFlag(flags) ?? [],
  )
  if (flag) return { reason: `An API server runs with ${flag}`, isCertain }

  const pathWithoutQuery = path.split('?', 1)[0] ?? ''
  const isPathDenied = configurations.some(
    ({ isEnabled, paths }) => !isEnabled || (paths.length > 0 && !paths.includes(pathWithoutQuery)),
  )
  if (isPathDenied) {
    return {
      reason: `The AuthenticationConfiguration does not allow anonymous requests for ${pathWithoutQuery}`,
      isCertain,
    }
  }

  const allowsAnonymous = ({ flags, isComplete }: Evidence['apiServers'][number]): boolean =>
    parseGoBoolean(flags['anonymous-auth']) ?? (isComplete && !flags['authentication-config'])

  if (configurations.length > 0 || targetServers.some(allowsAnonymous)) return undefined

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

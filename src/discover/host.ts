// Reads one host over SSH: first its processes and units, then its static pod manifests, then the
// configuration files and certificates that those refer to. Secrets are redacted in the result.

import {
  findKubeconfigServer,
  getPemField,
  parseHostAndPort,
  parseKubeconfigContext,
} from '../client/kubeconfig.js'
import { limits } from '../doctor/limits.js'
import { parseYamlOrUndefined } from '../doctor/live/topology.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import type { DiscoveredFile, DiscoveredHost, Discovery, LiveHost } from '../model/discovery.js'
import { parseDiscoveredCertificates } from './certificates.js'
import { findHostComponents, type HostComponent, parseProcessFlags } from './components.js'
import {
  type ComponentFileQuery,
  listComponentQueries,
  listFileReferences,
  parseEtcdConfigFlags,
  resolveFlagPaths,
  standardFileQueries,
  toHostNameQueries,
} from './file-queries.js'
import { hideSecrets } from './hide-secrets.js'
import { factsParameters, type HostFacts, parseHostFacts } from './host-facts.js'
import { type FileQueryResult, queryHostFiles } from './read-files.js'

export type ReachedHost = DiscoveredHost & { live: LiveHost }

const defaultManifestDirectory = '/etc/kubernetes/manifests'

/**
 * Reads the static pod manifests. Like the kubelet, it takes every file in the manifest directory
 * whose name does not begin with a dot.
 */
const readManifests = async (
  machine: Machine,
  { running }: HostFacts,
  signal?: AbortSignal,
): Promise<DiscoveredFile[]> => {
  const flags = parseProcessFlags(
    running.find(({ program: component }) => component === 'kubelet')?.argv ?? [],
  )
  const [config] = await queryHostFiles(
    machine,
    [{ kind: 'text', pattern: flags.config ?? '' }],
    signal,
  )
  const directory =
    flags['pod-manifest-path'] ??
    parseYamlOrUndefined(config?.value)?.staticPodPath ??
    defaultManifestDirectory

  const responses = directory
    ? await queryHostFiles(
        machine,
        [{ kind: 'text', pattern: `${String(directory).replace(/\/$/, '')}/*` }],
        signal,
      )
    : []

  return responses.map(({ path, value }) => ({ path, text: value }))
}

/** Follows the files that refer to further files, one round trip for each level. */
const readReferencedFiles = async (
  machine: Machine,
  initialQueries: readonly ComponentFileQuery[],
  signal?: AbortSignal,
): Promise<{ queries: ComponentFileQuery[]; results: FileQueryResult<ComponentFileQuery>[] }> => {
  const queries = new Map<string, ComponentFileQuery>()
  const results: FileQueryResult<ComponentFileQuery>[] = []

  const addIfNew = (fileQuery: ComponentFileQuery): boolean => {
    const key = `${fileQuery.kind} ${fileQuery.pattern}`
    if (queries.has(key)) return false

    queries.set(key, fileQuery)
    return true
  }

  let pendingQueries = initialQueries.filter(addIfNew)
  for (
    let depth = 0;
    pendingQueries.length > 0 && depth <= limits.nesting && results.length < limits.entries;
    depth++
  ) {
    const levelResults = await queryHostFiles(machine, pendingQueries, signal)
    results.push(...levelResults)

    const references = levelResults.flatMap(
      ({ query: { kind, component, isScript }, path, value }) => {
        if (kind !== 'text' || isScript) return []
        if (component?.process.program !== 'etcd') {
          return listFileReferences({ path, text: value }, component)
        }

        // etcd's configuration file replaces its flags, so derive its queries again.
        component.process.flags = { 'config-file': path, ...parseEtcdConfigFlags(value) }
        return listComponentQueries(component)
      },
    )

    pendingQueries = references.filter(addIfNew)
  }

  return { queries: [...queries.values()], results }
}

const listEtcdHosts = ({ process: { flags } }: HostComponent): (string | undefined)[] =>
  ['etcd-servers', 'initial-cluster'].flatMap((name) =>
    (flags[name] ?? '').split(',').map((url) => parseHostAndPort(url.replace(/^.*=/, ''))?.host),
  )

/**
 * A cluster installed from binaries has no standard path for the admin kubeconfig, so root's
 * default kubeconfig is tried too.
 */
export const rootKubeconfig = '/root/.kube/config'

const listInitialQueries = (
  facts: HostFacts,
  components: readonly HostComponent[],
): ComponentFileQuery[] => {
  const units = facts.units.filter(({ name }) =>
    components.some(({ process }) => process.unit === name),
  )
  const isControlPlane = components.some(({ process }) => process.program === 'kube-apiserver')
  const textPaths = [
    ...units.flatMap((unit) => [...unit.files, ...unit.environmentFiles]),
    ...(isControlPlane ? [rootKubeconfig] : []),
  ]

  return [
    // Skip DaemonSet pods: their configuration is read from the API.
    ...components.filter(({ isFromApi }) => !isFromApi).flatMap(listComponentQueries),
    ...textPaths.map((pattern): ComponentFileQuery => ({ kind: 'text', pattern })),
    ...toHostNameQueries(components.flatMap(listEtcdHosts)),
    ...standardFileQueries,
  ]
}

const parseInlineCertificates = ({ path, text }: DiscoveredFile): LiveHost['certificates'] =>
  findKubeconfigServer(text)
    ? parseDiscoveredCertificates(
        path,
        getPemField(parseKubeconfigContext(text).user, 'client-certificate').text ?? '',
      )
    : []

/**
 * The address at which the host was reached, if it is one of the host's own. Otherwise the first
 * address of the default route's interface.
 */
const chooseAddress = (
  { addresses, defaultInterface = '' }: HostFacts,
  sshAddress: string,
): string => {
  const hostAddresses = [
    ...(addresses[defaultInterface] ?? []),
    ...Object.values(addresses).flat(),
  ].map((address) => address.replace(/\/.*/, ''))
  return hostAddresses.includes(sshAddress)
    ? sshAddress
    : (hostAddresses.find((address) => !address.startsWith('127.')) ?? sshAddress)
}

/** Redacts the secrets in text files, and reports the files in which that is not possible. */
const redactFiles = (
  hostName: string,
  contents: ReadonlyMap<string, string>,
): { files: DiscoveredFile[] } & Pick<Discovery, 'unexamined'> => {
  const files: DiscoveredFile[] = []
  const unexamined: Discovery['unexamined'] = []

  for (const [path, content] of contents) {
    // Skip binary files.
    if (content.includes('\0')) continue

    const isComplete = Buffer.byteLength(content) <= limits.fileBytes
    const text = isComplete ? hideSecrets(content) : undefined
    if (text === undefined) {
      const reason = isComplete ? 'it is not valid YAML' : 'it is too large'
      unexamined.push({ what: `${hostName}:${path}`, reason })
    } else {
      files.push({ path, text })
    }
  }

  return { files, unexamined }
}

/** Reads one host, and changes nothing on it. SSH failures are thrown. */
export const discoverHost = async (
  machine: Machine,
  signal?: AbortSignal,
): Promise<{ host: ReachedHost } & Pick<Discovery, 'unexamined'>> => {
  const script = guestScript('discover/facts.sh', factsParameters)
  const { stdout } = await machine.sh(script, signal ? { signal } : {})
  const facts = parseHostFacts(stdout)

  const manifests = await readManifests(machine, facts, signal)
  const components = findHostComponents(facts, manifests)
  const { queries, results } = await readReferencedFiles(
    machine,
    listInitialQueries(facts, components),
    signal,
  )

  const getResults = (kind: ComponentFileQuery['kind']): Map<string, string> =>
    new Map(
      results.flatMap(({ query, path, value }) =>
        query.kind === kind ? [[path, value] as const] : [],
      ),
    )

  const name = facts.hostname.toLowerCase()
  const contents = new Map([
    ...manifests.map(({ path, text }) => [path, text] as const),
    ...getResults('text'),
  ])
  const { files, unexamined } = redactFiles(name, contents)

  const listProcesses = (isRunning: boolean): LiveHost['processes'] =>
    components
      .filter((component) => component.runs === isRunning)
      .map((component) => ({
        ...component.process,
        paths: resolveFlagPaths(component),
        configs: component.process.configs.flatMap((path) =>
          files.map((file) => file.path).filter((file) => `${file}/`.startsWith(`${path}/`)),
        ),
      }))

  const modes = getResults('mode')

  const getScriptMode = (path: string): LiveHost['scripts'][string] => {
    const [mode, owner] = modes.get(path)?.split(' ') ?? []
    return mode && owner ? { mode: Number.parseInt(mode, 8), owner } : null
  }

  const { running, defaultInterface, units, ...liveFacts } = facts
  const live: LiveHost = {
    ...liveFacts,
    address: chooseAddress(facts, machine.address),
    login: {},
    processes: listProcesses(true),
    stopped: listProcesses(false),
    units: Object.fromEntries(
      units.map(({ name, active, enabled, files }) => [name, { active, enabled, files }]),
    ),
    certificates: [
      ...[...getResults('certificates')].flatMap(([path, text]) =>
        parseDiscoveredCertificates(path, text),
      ),
      ...files.flatMap(parseInlineCertificates),
    ],
    digests: Object.fromEntries(getResults('digest')),
    publicKeys: Object.fromEntries(
      [...getResults('blocks')].map(([path, count]) => [path, Number(count)]),
    ),
    scripts: Object.fromEntries(
      queries
        .filter(({ kind }) => kind === 'mode')
        .map(({ pattern }) => [pattern, getScriptMode(pattern)]),
    ),
    resolved: Object.fromEntries(
      [...getResults('name')].map(([host, addresses]) => [
        host,
        addresses.split(' ').filter(Boolean),
      ]),
    ),
  }

  return { host: { name, files, live }, unexamined }
}

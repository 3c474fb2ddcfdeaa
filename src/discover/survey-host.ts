import { contextIn, hostAndPort, pemField, serverIn } from '../client/kubeconfig.js'
import { limits } from '../doctor/limits.js'
import { yamlIn } from '../doctor/live/topology.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import type { DiscoveredFile, DiscoveredHost, Discovery, LiveHost } from '../model/survey.js'
import { certificatesIn } from './certificates.js'
import { hideSecrets } from './hide-secrets.js'
import { factsParameters, type HostFacts, parseHostFacts } from './host-facts.js'
import { type Found, findPrograms, flagsIn } from './programs.js'
import { query, type Response } from './read-files.js'
import {
  type Desired,
  etcdFileFlags,
  filesOfProgram,
  hostNames,
  namedIn,
  pathsOf,
  usualFiles,
} from './wanted-files.js'

export type Live = DiscoveredHost & { live: LiveHost }

const usualManifests = '/etc/kubernetes/manifests'

/**
 * kubelet reads every file of its directory for static pods, whatever its name, unless that begins
 * with a dot.
 */
const readManifests = async (
  machine: Machine,
  { running }: HostFacts,
  signal?: AbortSignal,
): Promise<DiscoveredFile[]> => {
  const flags = flagsIn(running.find(({ program }) => program === 'kubelet')?.argv ?? [])
  const [config] = await query(machine, [{ kind: 'text', pattern: flags.config ?? '' }], signal)
  const directory =
    flags['pod-manifest-path'] ?? yamlIn(config?.value)?.staticPodPath ?? usualManifests

  const responses = directory
    ? await query(
        machine,
        [{ kind: 'text', pattern: `${String(directory).replace(/\/$/, '')}/*` }],
        signal,
      )
    : []

  return responses.map(({ path, value }) => ({ path, text: value }))
}

/** Follows the files that name further files, one round trip for each level. */
const follow = async (
  machine: Machine,
  first: readonly Desired[],
  signal?: AbortSignal,
): Promise<{ asked: Desired[]; answers: Response<Desired>[] }> => {
  const asked = new Map<string, Desired>()
  const answers: Response<Desired>[] = []

  const isNew = (one: Desired): boolean => {
    const key = `${one.kind} ${one.pattern}`
    return !asked.has(key) && Boolean(asked.set(key, one))
  }

  let open = first.filter(isNew)
  for (
    let depth = 0;
    open.length > 0 && depth <= limits.nesting && answers.length < limits.entries;
    depth++
  ) {
    const found = await query(machine, open, signal)
    answers.push(...found)

    const further = found.flatMap(({ question: { kind, of, isScript }, path, value }) => {
      if (kind !== 'text' || isScript) return []
      if (of?.process.program !== 'etcd') return namedIn({ path, text: value }, of)
      of.process.flags = { 'config-file': path, ...etcdFileFlags(value) }
      return filesOfProgram(of)
    })

    open = further.filter(isNew)
  }

  return { asked: [...asked.values()], answers }
}

const etcdHosts = ({ process: { flags } }: Found): (string | undefined)[] =>
  ['etcd-servers', 'initial-cluster'].flatMap((name) =>
    (flags[name] ?? '').split(',').map((one) => hostAndPort(one.replace(/^.*=/, ''))?.host),
  )

/**
 * A cluster that was installed from binaries has its administrator's kubeconfig in no fixed place.
 */
export const rootKubeconfig = '/root/.kube/config'

const desiredOn = (facts: HostFacts, programs: readonly Found[]): Desired[] => {
  const units = facts.units.filter(({ name }) =>
    programs.some(({ process }) => process.unit === name),
  )
  const isControlPlane = programs.some(({ process }) => process.program === 'kube-apiserver')
  const plain = [
    ...units.flatMap((unit) => [...unit.files, ...unit.environmentFiles]),
    ...(isControlPlane ? [rootKubeconfig] : []),
  ]

  return [
    // The files of a DaemonSet are in the API.
    ...programs.filter(({ isFromApi }) => !isFromApi).flatMap(filesOfProgram),
    ...plain.map((pattern): Desired => ({ kind: 'text', pattern })),
    ...hostNames(programs.flatMap(etcdHosts)),
    ...usualFiles,
  ]
}

const inlineCertificates = ({ path, text }: DiscoveredFile): LiveHost['certificates'] =>
  serverIn(text)
    ? certificatesIn(path, pemField(contextIn(text).user, 'client-certificate').text ?? '')
    : []

/**
 * The address at which it was reached if it has that one, otherwise the first of the interface with
 * the default route.
 */
const addressOf = ({ addresses, outward = '' }: HostFacts, reached: string): string => {
  const all = [...(addresses[outward] ?? []), ...Object.values(addresses).flat()].map((one) =>
    one.replace(/\/.*/, ''),
  )
  return all.includes(reached) ? reached : (all.find((one) => !one.startsWith('127.')) ?? reached)
}

/** Reads one host, and changes nothing on it. Throws the problems of `Machine`. */
export const discoverHost = async (
  machine: Machine,
  signal?: AbortSignal,
): Promise<{ host: Live } & Pick<Discovery, 'unexamined'>> => {
  const facts = parseHostFacts(
    (await machine.sh(guestScript('discover/facts.sh', factsParameters), signal ? { signal } : {}))
      .stdout,
  )
  const manifests = await readManifests(machine, facts, signal)
  const programs = findPrograms(facts, manifests)
  const { asked, answers } = await follow(machine, desiredOn(facts, programs), signal)

  const values = (kind: Desired['kind']): Map<string, string> =>
    new Map(
      answers.flatMap(({ question, path, value }) =>
        question.kind === kind ? [[path, value] as const] : [],
      ),
    )

  const name = facts.hostname.toLowerCase()
  const unexamined: Discovery['unexamined'] = []
  const files = [
    ...new Map([...manifests.map(({ path, text }) => [path, text] as const), ...values('text')]),
  ].flatMap(([path, read]) => {
    if (read.includes('\0')) return []

    const isWhole = Buffer.byteLength(read) <= limits.fileBytes
    const text = isWhole ? hideSecrets(read) : undefined
    if (text === undefined) {
      unexamined.push({
        what: `${name}:${path}`,
        reason: isWhole ? 'it is not valid YAML' : 'it is too large',
      })
    }

    return text === undefined ? [] : [{ path, text }]
  })

  const processes = (runs: boolean): LiveHost['processes'] =>
    programs
      .filter((program) => program.runs === runs)
      .map((program) => ({
        ...program.process,
        paths: pathsOf(program),
        configs: program.process.configs.flatMap((path) =>
          files.map((file) => file.path).filter((file) => `${file}/`.startsWith(`${path}/`)),
        ),
      }))

  const modes = values('mode')

  const scriptAt = (path: string): LiveHost['scripts'][string] => {
    const [mode, owner] = modes.get(path)?.split(' ') ?? []
    return mode && owner ? { mode: Number.parseInt(mode, 8), owner } : null
  }

  const { running, outward, units, ...plain } = facts
  const live: LiveHost = {
    ...plain,
    address: addressOf(facts, machine.address),
    login: {},
    processes: processes(true),
    stopped: processes(false),
    units: Object.fromEntries(
      units.map(({ name, active, enabled, files }) => [name, { active, enabled, files }]),
    ),
    certificates: [
      ...[...values('certificates')].flatMap(([path, text]) => certificatesIn(path, text)),
      ...files.flatMap(inlineCertificates),
    ],
    digests: Object.fromEntries(values('digest')),
    publicKeys: Object.fromEntries(
      [...values('blocks')].map(([path, count]) => [path, Number(count)]),
    ),
    scripts: Object.fromEntries(
      asked
        .filter(({ kind }) => kind === 'mode')
        .map(({ pattern }) => [pattern, scriptAt(pattern)]),
    ),
    resolved: Object.fromEntries(
      [...values('name')].map(([host, addresses]) => [host, addresses.split(' ').filter(Boolean)]),
    ),
  }

  return { host: { name, files, live }, unexamined }
}

import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { replaceFile } from '../../../base/atomic-file.js'
import { fallBackTo } from '../../../base/trace.js'
import type { FindHost } from '../../../config/host-addresses.js'
import { loadClusterFile } from '../../../config/load.js'
import { labelFault } from '../../../config/rules/names.js'
import { type CommonLogin, wayToNamed } from '../../../discover/logins.js'
import { nameOf } from '../../../discover/machines.js'
import { withDiscovery } from '../../../discover/survey-cluster.js'
import type { Reach } from '../../../discover/survey-servers.js'
import type { Cluster } from '../../../model/cluster.js'
import { describe } from '../../../model/codes.js'
import { pkiDir } from '../../../model/managed-file.js'
import { problem, problemError, requireNone } from '../../../model/problem.js'
import { problemCodes } from '../../../model/problem-codes.js'
import type { Discovery } from '../../../model/survey.js'
import { changing } from '../../../operate/change/locks.js'
import { balancersIn, observedHere } from '../../../operate/commands/observe.js'
import type { ChangeOptions } from '../../../operate/options.js'
import { readApplied } from '../../../operate/state/applied.js'
import type { Applied } from '../../../operate/state/change-record.js'
import { forgetObserved, readObserved } from '../../../operate/state/observed.js'
import { type StateDir, stateOf } from '../../../operate/state/state.js'
import {
  adoptCAs,
  caFileNames,
  caNames,
  makeCaFiles,
  readCertificate,
  replaceCAs,
} from '../../../pki/authorities.js'
import { foreignCAs } from '../../../pki/foreign-authorities.js'
import { sameKey } from '../../../pki/same-key.js'
import { type Described, describeCluster, hostsOf, type Wishes } from '../adopt/cluster-file.js'
import type { Obstacle, SideFile } from '../adopt/draft.js'
import { flagFilesOn } from '../adopt/flag-files.js'
import { otherKind } from '../adopt/foundation.js'
import { manifestOn } from '../adopt/manifest.js'
import { prepareTakeover } from './prepare.js'

export interface TakeoverRequest extends ChangeOptions, CommonLogin {
  /** A control plane: USER@HOST, HOST, or either with :PORT. */
  host: string
  /**
   * For a cluster of kubeadm: machines that cannot be found from the others, such as load
   * balancers.
   */
  furtherHosts?: readonly string[]
  /**
   * For a cluster of kubeadm. Default: the name under which it is observed, otherwise kubeadm's
   * clusterName.
   */
  name?: string
  /** For a cluster of kubeadm: its load balancers stay the owner's. */
  keepBalancers?: boolean
}

export interface TakenOver extends Pick<Applied, 'cluster' | 'by' | 'at' | 'generation'> {
  file: string
  takeover: Pick<Described, 'notes'>
}

type Hosts = Pick<Reach, 'hosts' | 'machineOf'>

const read = async (
  { hosts, machineOf }: Hosts,
  name: string,
  path: string,
): Promise<string | undefined> => {
  const host = hosts.find((candidate) => candidate.name === name)
  return host && machineOf(host).read(path)
}

/** The result has secrets, unlike other surveys. */
const withFlagFiles = async (discovery: Discovery, reach: Hosts): Promise<Discovery> => {
  const paths = new Map(hostsOf(discovery).map((host) => [host.name, flagFilesOn(host)]))
  const hosts = discovery.hosts.map(async (host) => {
    const desired = paths.get(host.name) ?? []
    const texts = await Promise.all(desired.map((path) => read(reach, host.name, path)))
    const whole = desired.flatMap((path, i) =>
      texts[i] === undefined ? [] : [{ path, text: texts[i] }],
    )

    return {
      ...host,
      files: [...host.files.filter(({ path }) => !desired.includes(path)), ...whole],
    }
  })

  return { ...discovery, hosts: await Promise.all(hosts) }
}

/** With the owner's etcd, a CA that nothing uses takes the place of that for etcd. */
const casOf = async (
  discovery: Discovery,
  reach: Hosts,
): Promise<{ files: Record<string, string>; obstacles: Obstacle[] }> => {
  const planes = hostsOf(discovery).filter(({ machine }) => machine.roles.includes('control-plane'))
  const machine =
    (planes.find(({ live }) => live.digests[`${pkiDir}/ca.key`]) ?? planes[0])?.name ?? ''
  const isStacked = planes.some((host) => manifestOn(host, 'etcd'))
  const texts = await Promise.all(
    caFileNames.map(async (name) => [name, await read(reach, machine, `${pkiDir}/${name}`)]),
  )
  const { files, unusable } = await foreignCAs(
    Object.fromEntries(texts),
    caNames.filter((name) => isStacked || name !== 'etcd/ca'),
  )

  const next = `give the control planes a certificate and a key in ${pkiDir} that can sign for all their names`
  return {
    files: { ...files, ...(isStacked ? {} : await makeCaFiles('etcd/ca')) },
    obstacles: unusable.map(({ name, reason }) => ({
      machine,
      what: `quorate cannot sign with ${pkiDir}/${name}: ${reason}`,
      next,
    })),
  }
}

/** The cluster file comes last, so that it never names a missing file. */
const write = async (
  file: string,
  { text, files }: Described,
  secretDirectory: string,
): Promise<void> => {
  for (const { path, text } of files) {
    const isSecret = dirname(path) === secretDirectory
    await mkdir(dirname(path), { recursive: true, ...(isSecret ? { mode: 0o700 } : {}) })
    await replaceFile(path, text, { mode: isSecret ? 0o600 : 0o644 })
  }

  await replaceFile(file, text)
}

/** The addresses of the survey count, also if DNS has others. */
const findIn =
  (discovery: Discovery): FindHost =>
  async (_, host) => ({
    address:
      hostsOf(discovery).find(({ machine }) => machine.hostName === host)?.machine.address ?? '',
  })

/** What the rules for cluster files refuse in a trial copy. */
const refusedByRules = async (
  discovery: Discovery,
  wishes: Omit<Wishes, 'folders'>,
): Promise<Obstacle[]> => {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-adopt-'))
  try {
    const [file, folders] = [
      join(directory, 'cluster.yaml'),
      { plain: join(directory, 'files'), secret: join(directory, 'secret') },
    ]
    const described = describeCluster(discovery, { ...wishes, folders })

    await write(file, described, folders.secret)
    const { problems } = await loadClusterFile(file, findIn(discovery))

    // An obstacle has said this in better words.
    const errors = problems.filter(
      ({ severity, code }) =>
        severity === 'error' && code !== problemCodes['unknown-kubernetes-version'],
    )

    const refused = errors.map((error): Obstacle => {
      const { message, remedy } = describe(error)
      const what = `a cluster file cannot have this (${error.code}): ${message}`.replaceAll(
        `${directory}/`,
        '',
      )

      return {
        what,
        next: `change the cluster accordingly. For a cluster file: ${remedy}`.replaceAll(
          `${directory}/`,
          '',
        ),
      }
    })

    return [...described.obstacles, ...refused]
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

const isFreeFor = async ({ path, text }: SideFile): Promise<boolean> =>
  !existsSync(path) || (await readFile(path, 'utf8').catch(fallBackTo(undefined))) === text

/** Adds a number to the name until no file with another content would be replaced. */
const placeFor = async (
  discovery: Discovery,
  wishes: Omit<Wishes, 'folders'>,
  state: StateDir,
): Promise<Described & { file: string; secret: string }> => {
  for (let n = 1; ; n++) {
    const base = n === 1 ? wishes.name : `${wishes.name}-${n}`
    const [file, folders] = [
      resolve(`${base}.yaml`),
      { plain: resolve(`${base}-files`), secret: join(state.dir, `${base}-files`) },
    ]
    const described = describeCluster(discovery, { ...wishes, folders })
    const free = await Promise.all(
      [{ path: file, text: described.text }, ...described.files].map(isFreeFor),
    )
    if (!free.includes(false)) return { ...described, file, secret: folders.secret }
  }
}

/** `takeOver` for a cluster that was surveyed. */
export const takeOverDiscovered = async (
  found: Discovery,
  reach: Hosts,
  request: TakeoverRequest,
): Promise<TakenOver> => {
  const { host, name = nameOf(found), keepBalancers } = request
  const fault = labelFault(name)
  if (fault) {
    throw problemError('invalid-usage', {
      command: 'adopt',
      what: `the cluster cannot have the name "${name}": ${fault}`,
      remedy: 'choose another with --name',
    })
  }

  const refuse = (obstacles: readonly Obstacle[]): void => {
    const problems = obstacles.map(({ machine, ...data }) =>
      problem('takeover-obstacle', data, machine ? { machine } : {}),
    )
    if (problems.length > 0) requireNone([...problems, problem('takeover-refused', { host })])
  }

  const unusable = (reason: string): Error =>
    problemError('adopt-not-possible', { address: host, reason })

  if (found.hosts.some(({ live }) => live?.managed)) {
    throw unusable('it has no record, but quorate manages other machines of its cluster')
  }
  if (found.hosts.every(({ live }) => !live?.processes.length && !live?.stopped.length)) {
    throw unusable('it runs no part of a Kubernetes cluster')
  }

  refuse(otherKind(found))
  const [discovery, cas] = await Promise.all([withFlagFiles(found, reach), casOf(found, reach)])
  refuse([...cas.obstacles, ...(await refusedByRules(discovery, { name, keepBalancers }))])

  const state = stateOf(name, 'hosts')

  const take = async (): Promise<TakenOver> => {
    const known =
      (await readCertificate(state.pki)) ?? (await readObserved(state))?.credentials.api.ca
    if (known && !sameKey(known, cas.files['ca.crt'] ?? '')) {
      throw problemError('cluster-name-taken', { cluster: name, host })
    }

    const { file, secret, ...described } = await placeFor(discovery, { name, keepBalancers }, state)
    await mkdir(state.dir, { recursive: true, mode: 0o700 })
    await write(file, described, secret)

    const { cluster, problems } = await loadClusterFile(file, findIn(discovery))
    requireNone(problems.filter(({ severity }) => severity === 'error'))
    if (!(await adoptCAs(state.pki, cas.files))) await replaceCAs(state.pki, cas.files)
    await prepareTakeover(cluster as Cluster, request)
    await forgetObserved(state)

    const { by, at, generation } = (await readApplied(state)) as Applied
    return {
      cluster: cluster as Cluster,
      file,
      by,
      at,
      generation,
      takeover: { notes: described.notes },
    }
  }

  return changing('adopt', [{ cluster: { name }, state }], request, take, () => ({
    ok: true,
    changed: 0,
  }))
}

/**
 * Prepares this computer to take over a cluster of kubeadm: writes its cluster file to the current
 * directory, and its CAs and secret files to the state directory. Changes nothing on the cluster.
 * Throws all of takeover-obstacle with takeover-refused, or cluster-name-taken.
 */
export const takeOver = async (request: TakeoverRequest): Promise<TakenOver> => {
  const { host, furtherHosts = [] } = request
  const { address } = wayToNamed(host, request, 'adopt')
  const observed = (await observedHere()).find(({ cluster }) =>
    cluster.machines.some((machine) =>
      [machine.name, machine.address, machine.hostName, machine.ssh?.address].includes(address),
    ),
  )

  const asked = {
    ...request,
    hosts: [host, ...furtherHosts],
    known: balancersIn(observed),
    command: 'adopt',
  }

  return withDiscovery(asked, (discovery, reach) =>
    takeOverDiscovered(discovery, reach, {
      ...(observed ? { name: observed.cluster.name } : {}),
      ...request,
    }),
  )
}

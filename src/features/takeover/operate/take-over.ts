// Implements `quorate adopt` for a kubeadm cluster: discovers it, refuses if a cluster file cannot
// express it ("obstacles"), and saves that file and the CAs locally. The cluster itself only
// changes with the next `quorate apply`.

import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { replaceFile } from '../../../base/atomic-file.js'
import { fallBackTo } from '../../../base/trace.js'
import type { FindHost } from '../../../config/host-addresses.js'
import { loadClusterFile } from '../../../config/load.js'
import { explainInvalidLabel } from '../../../config/rules/names.js'
import { withDiscovery } from '../../../discover/cluster.js'
import { type CommonLogin, parseSshRoute } from '../../../discover/logins.js'
import { getDiscoveredClusterName } from '../../../discover/machines.js'
import type { DiscoveryAccess } from '../../../discover/servers.js'
import type { Cluster } from '../../../model/cluster.js'
import { getProblemTexts } from '../../../model/codes.js'
import type { Discovery } from '../../../model/discovery.js'
import { pkiDir } from '../../../model/managed-file.js'
import { problem, problemError, throwIfProblems } from '../../../model/problem.js'
import { problemCodes } from '../../../model/problem-codes.js'
import { withLocalLocks } from '../../../operate/change/locks.js'
import { listObservedClusters, listRecordedBalancers } from '../../../operate/commands/observe.js'
import type { ChangeOptions } from '../../../operate/options.js'
import { readApplied } from '../../../operate/state/applied.js'
import type { ChangeRecord } from '../../../operate/state/change-record.js'
import { forgetObserved, readObserved } from '../../../operate/state/observed.js'
import { getStateDir, type StateDir } from '../../../operate/state/state.js'
import {
  adoptCAs,
  caFileNames,
  caNames,
  generateCaFiles,
  readCertificate,
  replaceCAs,
} from '../../../pki/cas.js'
import { validateForeignCAs } from '../../../pki/foreign-cas.js'
import { sameKey } from '../../../pki/same-key.js'
import {
  type ClusterFileOptions,
  describeCluster,
  type GeneratedClusterFile,
  listLiveHosts,
} from '../adopt/cluster-file.js'
import type { Obstacle, SideFile } from '../adopt/draft.js'
import { listFlagFiles } from '../adopt/flag-files.js'
import { findLeftovers } from '../adopt/leftovers.js'
import { findStaticPodManifest } from '../adopt/manifest.js'
import { findInstallerObstacles } from '../adopt/prerequisites.js'
import { prepareTakeover } from './prepare.js'

export interface TakeoverRequest extends ChangeOptions, CommonLogin {
  /** A control plane: USER@HOST, HOST, or either with :PORT. */
  host: string
  /**
   * For a kubeadm cluster: machines that cannot be found from the others, such as load
   * balancers.
   */
  furtherHosts?: readonly string[]
  /**
   * For a kubeadm cluster. Default: the name under which it is observed, otherwise kubeadm's
   * clusterName.
   */
  name?: string
  /** For a kubeadm cluster: the user continues to manage its load balancers. */
  keepBalancers?: boolean
}

export interface TakenOver extends Pick<ChangeRecord, 'cluster' | 'by' | 'at' | 'generation'> {
  file: string
  takeover: Pick<GeneratedClusterFile, 'notes'>
}

type HostAccess = Pick<DiscoveryAccess, 'hosts' | 'getMachine'>

const readHostFile = async (
  { hosts, getMachine }: HostAccess,
  name: string,
  path: string,
): Promise<string | undefined> => {
  const host = hosts.find((candidate) => candidate.name === name)
  return host && getMachine(host).read(path)
}

/**
 * Adds the full text of the files that control plane flags reference. Unlike other discovery
 * results, this one contains secrets.
 */
const withFlagFiles = async (discovery: Discovery, access: HostAccess): Promise<Discovery> => {
  const paths = new Map(listLiveHosts(discovery).map((host) => [host.name, listFlagFiles(host)]))
  const hosts = discovery.hosts.map(async (host) => {
    const flagPaths = paths.get(host.name) ?? []
    const texts = await Promise.all(flagPaths.map((path) => readHostFile(access, host.name, path)))
    const fullFiles = flagPaths.flatMap((path, i) =>
      texts[i] === undefined ? [] : [{ path, text: texts[i] }],
    )

    return {
      ...host,
      files: [...host.files.filter(({ path }) => !flagPaths.includes(path)), ...fullFiles],
    }
  })

  return { ...discovery, hosts: await Promise.all(hosts) }
}

/**
 * Reads the CAs from a control plane. With external etcd, generates an unused placeholder for the
 * etcd CA.
 */
const collectCAs = async (
  discovery: Discovery,
  access: HostAccess,
): Promise<{ files: Record<string, string>; obstacles: Obstacle[] }> => {
  const controlPlaneHosts = listLiveHosts(discovery).filter(({ machine }) =>
    machine.roles.includes('control-plane'),
  )
  const hostWithCaKey = controlPlaneHosts.find(({ live }) => live.digests[`${pkiDir}/ca.key`])
  const machine = (hostWithCaKey ?? controlPlaneHosts[0])?.name ?? ''
  const isStacked = controlPlaneHosts.some((host) => findStaticPodManifest(host, 'etcd'))
  const texts = await Promise.all(
    caFileNames.map(async (name) => [
      name,
      await readHostFile(access, machine, `${pkiDir}/${name}`),
    ]),
  )
  const { files, unusable } = await validateForeignCAs(
    Object.fromEntries(texts),
    caNames.filter((name) => isStacked || name !== 'etcd/ca'),
  )

  const hint = `give the control planes a certificate and a key in ${pkiDir} that can sign for all their names`
  return {
    files: { ...files, ...(isStacked ? {} : await generateCaFiles('etcd/ca')) },
    obstacles: unusable.map(({ name, reason }) => ({
      machine,
      what: `quorate cannot sign with ${pkiDir}/${name}: ${reason}`,
      next: hint,
    })),
  }
}

/** The cluster file comes last, so that it never names a missing file. */
const writeClusterFiles = async (
  file: string,
  { text, files }: GeneratedClusterFile,
  secretDirectory: string,
): Promise<void> => {
  for (const { path, text } of files) {
    const isSecret = dirname(path) === secretDirectory
    await mkdir(dirname(path), { recursive: true, ...(isSecret ? { mode: 0o700 } : {}) })
    await replaceFile(path, text, { mode: isSecret ? 0o600 : 0o644 })
  }

  await replaceFile(file, text)
}

/** Resolves host names to their discovered addresses, even if DNS returns others. */
const createHostResolver =
  (discovery: Discovery): FindHost =>
  async (_, host) => ({
    address:
      listLiveHosts(discovery).find(({ machine }) => machine.hostName === host)?.machine.address ??
      '',
  })

/**
 * Generates the cluster file in a temporary directory, and returns its obstacles and validation
 * errors.
 */
const findClusterFileObstacles = async (
  discovery: Discovery,
  options: Omit<ClusterFileOptions, 'directories'>,
): Promise<Obstacle[]> => {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-adopt-'))
  try {
    const file = join(directory, 'cluster.yaml')
    const directories = { plain: join(directory, 'files'), secret: join(directory, 'secret') }
    const clusterFile = describeCluster(discovery, { ...options, directories })

    await writeClusterFiles(file, clusterFile, directories.secret)
    const { problems } = await loadClusterFile(file, createHostResolver(discovery))

    // An unsupported version is already reported as an obstacle, with a clearer message.
    const errors = problems.filter(
      ({ severity, code }) =>
        severity === 'error' && code !== problemCodes['unknown-kubernetes-version'],
    )

    const stripDirectory = (text: string): string => text.replaceAll(`${directory}/`, '')
    const ruleObstacles = errors.map((error): Obstacle => {
      const { message, remedy } = getProblemTexts(error)
      return {
        what: stripDirectory(`a cluster file cannot have this (${error.code}): ${message}`),
        next: stripDirectory(`change the cluster accordingly. For a cluster file: ${remedy}`),
      }
    })

    return [...clusterFile.obstacles, ...ruleObstacles]
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}

const isAbsentOrIdentical = async ({ path, text }: SideFile): Promise<boolean> =>
  !existsSync(path) || (await readFile(path, 'utf8').catch(fallBackTo(undefined))) === text

/** Adds a number to the name until no file with different content would be replaced. */
const chooseFileNames = async (
  discovery: Discovery,
  options: Omit<ClusterFileOptions, 'directories'>,
  state: StateDir,
): Promise<GeneratedClusterFile & { file: string; secret: string }> => {
  for (let suffix = 1; ; suffix++) {
    const base = suffix === 1 ? options.name : `${options.name}-${suffix}`
    const file = resolve(`${base}.yaml`)
    const directories = {
      plain: resolve(`${base}-files`),
      secret: join(state.dir, `${base}-files`),
    }
    const clusterFile = describeCluster(discovery, { ...options, directories })
    const availability = await Promise.all(
      [{ path: file, text: clusterFile.text }, ...clusterFile.files].map(isAbsentOrIdentical),
    )
    if (!availability.includes(false)) return { ...clusterFile, file, secret: directories.secret }
  }
}

/** The part of `takeOver` that follows discovery. */
export const takeOverDiscovered = async (
  initialDiscovery: Discovery,
  access: HostAccess,
  request: TakeoverRequest,
): Promise<TakenOver> => {
  const { host, name = getDiscoveredClusterName(initialDiscovery), keepBalancers } = request
  const nameError = explainInvalidLabel(name)
  if (nameError) {
    throw problemError('invalid-usage', {
      command: 'adopt',
      what: `the cluster cannot have the name "${name}": ${nameError}`,
      remedy: 'choose another with --name',
    })
  }

  const refuse = (obstacles: readonly Obstacle[]): void => {
    const problems = obstacles.map(({ machine, ...data }) =>
      problem('takeover-obstacle', data, machine ? { machine } : {}),
    )
    if (problems.length > 0) throwIfProblems([...problems, problem('takeover-refused', { host })])
  }

  const notAdoptableError = (reason: string): Error =>
    problemError('adopt-not-possible', { address: host, reason })

  if (initialDiscovery.hosts.some(({ live }) => live?.managed)) {
    throw notAdoptableError('it has no record, but quorate manages other machines of its cluster')
  }
  if (
    initialDiscovery.hosts.every(({ live }) => !live?.processes.length && !live?.stopped.length)
  ) {
    throw notAdoptableError('it runs no part of a Kubernetes cluster')
  }

  refuse(findInstallerObstacles(initialDiscovery))
  const [discovery, cas] = await Promise.all([
    withFlagFiles(initialDiscovery, access),
    collectCAs(initialDiscovery, access),
  ])
  refuse([
    ...cas.obstacles,
    ...(await findClusterFileObstacles(discovery, { name, keepBalancers })),
  ])

  const state = getStateDir(name, 'hosts')

  const adopt = async (): Promise<TakenOver> => {
    const knownCA =
      (await readCertificate(state.pki)) ?? (await readObserved(state))?.credentials.api.ca
    if (knownCA && !sameKey(knownCA, cas.files['ca.crt'] ?? '')) {
      throw problemError('cluster-name-taken', { cluster: name, host })
    }

    const { file, secret, ...clusterFile } = await chooseFileNames(
      discovery,
      { name, keepBalancers },
      state,
    )
    await mkdir(state.dir, { recursive: true, mode: 0o700 })
    await writeClusterFiles(file, clusterFile, secret)

    const { cluster: asNew, problems } = await loadClusterFile(file, createHostResolver(discovery))
    throwIfProblems(problems.filter(({ severity }) => severity === 'error'))

    // The cluster has no record yet, so loading its file has added this default of a new cluster.
    const { fastFailover: _, ...cluster } = asNew as Cluster
    if (!(await adoptCAs(state.pki, cas.files))) await replaceCAs(state.pki, cas.files)
    await prepareTakeover(cluster, request)
    await forgetObserved(state)

    for (const warning of findLeftovers(discovery, cluster)) {
      request.emit({ type: 'warned', problem: warning })
    }

    const { by, at, generation } = (await readApplied(state)) as ChangeRecord
    return {
      cluster,
      file,
      by,
      at,
      generation,
      takeover: { notes: clusterFile.notes },
    }
  }

  const lockOptions = { ...request, allowsObserved: true }
  return withLocalLocks('adopt', [{ cluster: { name }, state }], lockOptions, adopt, () => ({
    ok: true,
    changed: 0,
  }))
}

/**
 * Prepares this computer to take over a kubeadm cluster: writes its cluster file to the current
 * directory, and its CAs and secret files to the state directory. Changes nothing on the cluster.
 * Throws all of takeover-obstacle with takeover-refused, or cluster-name-taken.
 */
export const takeOver = async (request: TakeoverRequest): Promise<TakenOver> => {
  const { host, furtherHosts = [] } = request
  const { address } = parseSshRoute(host, request, 'adopt')
  const observed = (await listObservedClusters()).find(({ cluster }) =>
    cluster.machines.some((machine) =>
      [machine.name, machine.address, machine.hostName, machine.ssh?.address].includes(address),
    ),
  )

  const discoveryRequest = {
    ...request,
    hosts: [host, ...furtherHosts],
    known: listRecordedBalancers(observed),
    command: 'adopt',
  }

  return withDiscovery(discoveryRequest, (discovery, access) =>
    takeOverDiscovered(discovery, access, {
      ...(observed ? { name: observed.cluster.name } : {}),
      ...request,
    }),
  )
}

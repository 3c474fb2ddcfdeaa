// `quorate adopt --observe` registers a kubeadm cluster as an "observed" cluster: quorate can
// check, back up and drill it, but does not manage it. A `Discovery` is its machines and
// configuration, as read over SSH and the API.

import { existsSync } from 'node:fs'
import { readdir, rm, rmdir } from 'node:fs/promises'
import { join } from 'node:path'
import { replaceFile } from '../../base/atomic-file.js'
import { splitPemBlocks } from '../../base/pem.js'
import { fallBackTo } from '../../base/trace.js'
import { compareVersions } from '../../base/version.js'
import { type DiscoveryRequest, withDiscovery } from '../../discover/cluster.js'
import {
  adminKubeconfig,
  readHostApiCredentials,
  readHostEtcdCredentials,
} from '../../discover/credentials.js'
import type { CommonLogin } from '../../discover/logins.js'
import { getDiscoveredClusterName } from '../../discover/machines.js'
import { buildObservedCluster } from '../../discover/observed-cluster.js'
import type { DiscoveryAccess } from '../../discover/servers.js'
import type { Cluster } from '../../model/cluster.js'
import {
  type Discovery,
  findConfiguredProcess,
  findHostFileText,
  findSkipReason,
  unexaminedParts,
} from '../../model/discovery.js'
import type { Observation } from '../../model/observation.js'
import { problem, problemError } from '../../model/problem.js'
import { renderKubeconfig } from '../../pki/kubeconfig.js'
import { sameKey } from '../../pki/same-key.js'
import { userEndpointUrl } from '../../render/endpoint.js'
import { createTarget, type Target } from '../access/cluster-target.js'
import { readMachineOwner } from '../access/ownership.js'
import { withLocalLocks } from '../change/locks.js'
import type { ChangeOptions, CommandOptions } from '../options.js'
import {
  type Credentials,
  forgetObserved,
  isManaged,
  isObserved,
  type ObservedRecord,
  readObserved,
  writeObserved,
} from '../state/observed.js'
import { getStateDir, getStateRoot, type StateDir } from '../state/state.js'

export interface ObserveRequest extends ChangeOptions, CommonLogin {
  /** Any machines of the cluster: USER@HOST, HOST, or either with :PORT. */
  hosts: readonly string[]
  /** The local name of the cluster. Default: its existing local name, or kubeadm's clusterName. */
  name?: string
}

export interface ObservedCluster extends Pick<Discovery, 'unexamined'> {
  cluster: Cluster & { observed: Observation }
  /** Path of a kubeconfig for it. */
  kubeconfig: string
}

const minKubernetesVersion = 'v1.27.0'

const otherDistributions = ['k3s', 'rke2', 'k0s'] as const

const getAdminCertExpiry = ({ live }: DiscoveryAccess['hosts'][number]): number =>
  live.certificates.find(({ path }) => path === adminKubeconfig)?.notAfterMs ?? 0

/**
 * Verifies that this is a supported kubeadm cluster, and reads the credentials from the control
 * plane whose admin.conf expires last. Throws cluster-not-observable and cluster-built-by-quorate.
 */
const readAdminCredentials = async (
  discovery: Discovery,
  { hosts, getMachine }: DiscoveryAccess,
  host: string,
): Promise<Credentials> => {
  const refusal = (reason: string) => problemError('cluster-not-observable', { host, reason })

  const managedHost = hosts.find(({ live }) => live.managed)
  if (managedHost) {
    throw problemError('cluster-built-by-quorate', {
      host,
      cluster: (await readMachineOwner(getMachine(managedHost))).name ?? 'a cluster',
    })
  }

  for (const candidate of hosts) {
    const distribution = otherDistributions.find((name) => findConfiguredProcess(candidate, name))
    if (distribution) throw refusal(`it runs ${distribution}, not kubeadm`)
  }

  const controlPlanes = hosts.filter((candidate) =>
    findConfiguredProcess(candidate, 'kube-apiserver'),
  )
  if (controlPlanes.length === 0) {
    const [unreachableHost] = discovery.unreached ?? []
    const detail = unreachableHost ? ` (${unreachableHost.name}: ${unreachableHost.reason})` : ''
    throw refusal(`quorate could read no control plane${detail}`)
  }

  const [controlPlane] = controlPlanes
    .filter((machine) => findHostFileText(machine, adminKubeconfig))
    .sort((a, b) => getAdminCertExpiry(b) - getAdminCertExpiry(a))
  if (!controlPlane) {
    throw refusal(`no control plane has ${adminKubeconfig}, so kubeadm has not built it`)
  }

  const { tls } = await readHostApiCredentials(getMachine(controlPlane), adminKubeconfig)
  if (!tls.key || getAdminCertExpiry(controlPlane) < Date.now()) {
    throw refusal(
      `${adminKubeconfig} has no valid client certificate; kubeadm certs renew admin.conf`,
    )
  }

  if (!discovery.api?.nodes) {
    throw refusal(
      `its nodes cannot be listed: ${findSkipReason(discovery, discovery.api ? 'nodes' : unexaminedParts.api)}`,
    )
  }
  if (!discovery.etcd) {
    throw refusal(`its etcd does not respond: ${findSkipReason(discovery, unexaminedParts.etcd)}`)
  }

  const version = discovery.api.version?.replace(/[-+].*/, '') ?? ''
  if (compareVersions(version, minKubernetesVersion) < 0) {
    throw refusal(`it runs Kubernetes ${version}, and quorate needs 1.27 or later`)
  }

  const etcd = await readHostEtcdCredentials(getMachine(controlPlane), controlPlane)
  return { api: tls, ...(etcd ? { etcd } : {}) }
}

/**
 * Compares CA keys, not certificates, so that a cluster is recognised after its CA was reissued or
 * during a rotation.
 */
const isSameCluster = (first: Credentials, second: Credentials): boolean => {
  const firstCAs = splitPemBlocks(first.api.ca, 'CERTIFICATE')
  const secondCAs = splitPemBlocks(second.api.ca, 'CERTIFICATE')
  return firstCAs.some((ca) => secondCAs.some((other) => sameKey(ca, other)))
}

export const listObservedClusters = async (): Promise<ObservedRecord[]> => {
  const names = await readdir(join(getStateRoot(), 'clusters')).catch(fallBackTo([]))
  // An unreadable record is skipped. The next discovery under its name replaces it.
  const records = await Promise.all(
    names.map((name) => readObserved(getStateDir(name, 'hosts')).catch(fallBackTo(undefined))),
  )

  return records.flatMap((record) => record ?? [])
}

const saveObservedCluster = async (state: StateDir, record: ObservedRecord): Promise<void> => {
  const { cluster, credentials } = record
  const { ca, cert = '', key = '' } = credentials.api
  await writeObserved(state, record)

  // With this name, the certificate of an API server is also valid through a tunnel.
  const server = `${userEndpointUrl(cluster)}\n    tls-server-name: kubernetes`
  await replaceFile(
    state.kubeconfig,
    renderKubeconfig(cluster.name, server, ca, {
      name: 'kubernetes-admin',
      credentials: { cert, key },
    }),
  )

  await replaceFile(state.served, `${cluster.observed.at}\n`)
}

const discoverWithCredentials = (
  request: DiscoveryRequest,
  { signal }: CommandOptions,
  host: string,
): Promise<{ discovery: Discovery; credentials: Credentials }> =>
  withDiscovery({ ...request, signal, command: 'adopt' }, async (discovery, access) => ({
    discovery,
    credentials: await readAdminCredentials(discovery, access, host),
  }))

const warnOfUnreachableHosts = ({ unreached = [] }: Discovery, { emit }: CommandOptions): void => {
  for (const { name, address, roles, reason } of unreached) {
    const data = { address, reason, roles: roles.join(', ') || 'no known role' }
    emit({
      type: 'warned',
      problem: problem('host-not-surveyed', data, { machine: name, severity: 'warning' }),
    })
  }
}

const requireValidName = (name: string): void => {
  if (!/^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(name)) {
    throw problemError('invalid-usage', {
      command: 'adopt',
      what: `"${name}" is not a valid cluster name`,
      remedy: 'use lower case letters, digits and hyphens',
    })
  }
}

/**
 * Lists the load balancers to pass to a new discovery. It could miss them, because unlike other
 * machines they are listed neither in the API nor in etcd.
 */
export const listRecordedBalancers = (record: ObservedRecord | undefined): Cluster['machines'] =>
  record?.cluster.machines.filter(({ roles }) => roles.includes('balancer')) ?? []

const findMissedBalancers = (
  record: ObservedRecord | undefined,
  discovery: Discovery,
): Cluster['machines'] => {
  const discoveredHosts = [...discovery.hosts, ...(discovery.unreached ?? [])]
  return listRecordedBalancers(record).filter(
    ({ name }) => !discoveredHosts.some((host) => host.name === name),
  )
}

/**
 * Finds a kubeadm cluster from any of its machines, and stores it with an administrator's
 * credentials, so that commands find it by its name. Changes nothing on the cluster. A second call
 * replaces what was stored. Throws cluster-not-observable, cluster-built-by-quorate and
 * observed-name-taken.
 */
export const observe = async (request: ObserveRequest): Promise<ObservedCluster> => {
  const { hosts, name: requestedName } = request
  const [host = ''] = hosts
  if (requestedName !== undefined) requireValidName(requestedName)
  request.emit({ type: 'note', level: 'info', text: `reading the cluster of ${host}` })

  const firstPass = await discoverWithCredentials(request, request, host)
  const records = await listObservedClusters()
  const previous = records.find((record) => {
    const matchesName = requestedName === undefined || requestedName === record.cluster.name
    return isSameCluster(record.credentials, firstPass.credentials) && matchesName
  })

  const missedBalancers = findMissedBalancers(previous, firstPass.discovery)
  const { discovery, credentials } =
    missedBalancers.length > 0
      ? await discoverWithCredentials({ ...request, known: missedBalancers }, request, host)
      : firstPass

  const name = requestedName ?? previous?.cluster.name ?? getDiscoveredClusterName(discovery)
  const state = getStateDir(name, 'hosts')
  const cluster = buildObservedCluster(discovery, name, hosts)

  const store = async (): Promise<ObservedCluster> => {
    const isManagedName =
      isManaged(state) || existsSync(state.pki) || existsSync(getStateDir(name, 'lab').dir)
    const isOtherObservedName = !previous && records.some((record) => record.cluster.name === name)
    if (isManagedName || isOtherObservedName) {
      throw problemError('observed-name-taken', {
        cluster: name,
        host,
        other: isManagedName ? 'a cluster that quorate manages' : 'another cluster',
      })
    }

    warnOfUnreachableHosts(discovery, request)
    await saveObservedCluster(state, { cluster, credentials })

    const unexamined = discovery.unexamined.filter(
      (entry) => !discovery.unreached?.some((machine) => machine.name === entry.what),
    )
    return { cluster, kubeconfig: state.kubeconfig, unexamined }
  }

  const lockOptions = { ...request, allowsObserved: true }
  return withLocalLocks('adopt', [{ cluster, state }], lockOptions, store, () => ({ changed: 0 }))
}

/**
 * Discovers an observed cluster again, with the logins that have worked, and stores it. Returns any
 * other target as it is. Takes no lock. Throws the problems of `observe`.
 */
export const rediscover = async (
  target: Target,
  options: CommandOptions & Pick<ChangeOptions, 'dryRun'>,
): Promise<Target> => {
  const { state } = target
  const previous = target.cluster.observed && (await readObserved(state))
  if (!previous) return target

  const { name, machines, observed } = previous.cluster
  const [host = ''] = observed.named
  const { discovery, credentials } = await discoverWithCredentials(
    { hosts: [], known: machines },
    options,
    host,
  )
  if (!isSameCluster(previous.credentials, credentials)) {
    throw problemError('observed-name-taken', { cluster: name, host, other: 'another cluster' })
  }

  warnOfUnreachableHosts(discovery, options)
  const cluster = buildObservedCluster(discovery, name, observed.named)
  if (!options.dryRun) await saveObservedCluster(state, { cluster, credentials })
  await target.fleet.close()

  return createTarget(cluster, state.providerName)
}

/**
 * Removes an observed cluster and its credentials from this computer. Its journal and its drills
 * stay. Throws cluster-not-observed.
 */
export const forget = async (
  name: string,
  options: ChangeOptions,
): Promise<{ forgotten: string }> => {
  requireValidName(name)
  const state = getStateDir(name, 'hosts')
  if (!isObserved(state)) {
    const names = (await listObservedClusters()).map(({ cluster }) => cluster.name)
    const remedy = isManaged(state)
      ? 'quorate manages it, and keeps its keys'
      : `it observes ${names.join(', ') || 'none'}`

    throw problemError('cluster-not-observed', { cluster: name, remedy })
  }

  const remove = async (): Promise<{ forgotten: string }> => {
    for (const path of [state.kubeconfig, state.served]) await rm(path, { force: true })
    await forgetObserved(state)

    // The directory stays if it has other files, such as the backup key.
    await rmdir(state.dir).catch(fallBackTo(undefined))
    return { forgotten: name }
  }

  const lockOptions = { ...options, allowsObserved: true }
  return withLocalLocks('adopt', [{ cluster: { name }, state }], lockOptions, remove, () => ({
    changed: 0,
  }))
}

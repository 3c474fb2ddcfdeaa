import { existsSync } from 'node:fs'
import { readdir, rm, rmdir } from 'node:fs/promises'
import { join } from 'node:path'
import { replaceFile } from '../../base/atomic-file.js'
import { pemBlocks } from '../../base/pem.js'
import { fallBackTo } from '../../base/trace.js'
import { compareVersions } from '../../config/version-change.js'
import { adminKubeconfig, readApiLogin, readEtcdLogin } from '../../discover/credentials.js'
import type { CommonLogin } from '../../discover/logins.js'
import { nameOf } from '../../discover/machines.js'
import { observedCluster } from '../../discover/observed-cluster.js'
import { type DiscoveryRequest, withDiscovery } from '../../discover/survey-cluster.js'
import type { Reach } from '../../discover/survey-servers.js'
import type { Cluster } from '../../model/cluster.js'
import type { Observation } from '../../model/observation.js'
import { problem, problemError } from '../../model/problem.js'
import { type Discovery, programOf, textOf } from '../../model/survey.js'
import { renderKubeconfig } from '../../pki/kubeconfig.js'
import { sameKey } from '../../pki/same-key.js'
import { userEndpointUrl } from '../../render/endpoint.js'
import { ownerOf } from '../access/ownership.js'
import { type Target, targetOf } from '../access/place.js'
import { changing } from '../change/locks.js'
import type { ChangeOptions, CommandOptions } from '../options.js'
import {
  type Credentials,
  forgetObserved,
  isManaged,
  isObserved,
  keepObserved,
  type ObservedRecord,
  readObserved,
} from '../state/observed.js'
import { type StateDir, stateOf, stateRoot } from '../state/state.js'

export interface ObserveRequest extends ChangeOptions, CommonLogin {
  /** Any machines of the cluster: USER@HOST, HOST, or either with :PORT. */
  hosts: readonly string[]
  /**
   * The name on this computer. Default: the one that it has here, otherwise kubeadm's clusterName.
   */
  name?: string
}

export interface ObservedCluster extends Pick<Discovery, 'unexamined'> {
  cluster: Cluster & { observed: Observation }
  /** Path of a kubeconfig for it. */
  kubeconfig: string
}

const oldestVersion = 'v1.27.0'

/** Throws cluster-not-observable and cluster-built-by-quorate. */
const credentialsOf = async (
  discovery: Discovery,
  { hosts, machineOf }: Reach,
  host: string,
): Promise<Credentials> => {
  const refusal = (reason: string) => problemError('cluster-not-observable', { host, reason })
  const reasonAbout = (what: string): string =>
    discovery.unexamined.find((one) => one.what.includes(what))?.reason ?? 'unknown'

  const managed = hosts.find(({ live }) => live.managed)
  if (managed) {
    throw problemError('cluster-built-by-quorate', {
      host,
      cluster: (await ownerOf(machineOf(managed))).name ?? 'a cluster',
    })
  }

  const other = hosts.flatMap((one) =>
    (['k3s', 'rke2', 'k0s'] as const).filter((name) => programOf(one, name)),
  )[0]
  if (other) throw refusal(`it runs ${other}, not kubeadm`)

  const controlPlanes = hosts.filter((candidate) => programOf(candidate, 'kube-apiserver'))
  const [unreached] = discovery.unreached ?? []
  if (controlPlanes.length === 0) {
    throw refusal(
      `quorate could read no control plane${unreached ? ` (${unreached.name}: ${unreached.reason})` : ''}`,
    )
  }

  const endOf = ({ live }: (typeof hosts)[number]): number =>
    live.certificates.find(({ path }) => path === adminKubeconfig)?.notAfterMs ?? 0

  const [first] = controlPlanes
    .filter((machine) => textOf(machine, adminKubeconfig))
    .sort((a, b) => endOf(b) - endOf(a))
  if (!first) throw refusal(`no control plane has ${adminKubeconfig}, so kubeadm has not built it`)

  const { tls } = await readApiLogin(machineOf(first), adminKubeconfig)
  if (!tls.key || endOf(first) < Date.now()) {
    throw refusal(
      `${adminKubeconfig} has no valid client certificate; kubeadm certs renew admin.conf`,
    )
  }

  if (!discovery.api?.nodes) {
    throw refusal(`its nodes cannot be listed: ${reasonAbout(discovery.api ? 'nodes' : 'the API')}`)
  }
  if (!discovery.etcd) throw refusal(`its etcd does not respond: ${reasonAbout('etcd')}`)

  const version = discovery.api.version?.replace(/[-+].*/, '') ?? ''
  if (compareVersions(version, oldestVersion) < 0) {
    throw refusal(`it runs Kubernetes ${version}, and quorate needs 1.27 or later`)
  }

  const etcd = await readEtcdLogin(machineOf(first), first)
  return { api: tls, ...(etcd ? { etcd } : {}) }
}

/** A CA that was issued again, or is being replaced, still identifies its cluster. */
const isSameCluster = (...both: [Credentials, Credentials]): boolean => {
  const [a = [], b = []] = both.map(({ api }) => pemBlocks(api.ca, 'CERTIFICATE'))
  return a.some((key) => b.some((other) => sameKey(key, other)))
}

export const observedHere = async (): Promise<ObservedRecord[]> => {
  const names = await readdir(join(stateRoot(), 'clusters')).catch(fallBackTo([]))
  // A record that cannot be read is replaced by the next survey with its name.
  const records = await Promise.all(
    names.map((name) => readObserved(stateOf(name, 'hosts')).catch(fallBackTo(undefined))),
  )

  return records.flatMap((record) => record ?? [])
}

const keep = async (state: StateDir, record: ObservedRecord): Promise<void> => {
  const { cluster, credentials } = record
  const { ca, cert = '', key = '' } = credentials.api
  await keepObserved(state, record)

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

const read = (
  request: DiscoveryRequest,
  { signal }: CommandOptions,
  host: string,
): Promise<{ discovery: Discovery; credentials: Credentials }> =>
  withDiscovery({ ...request, signal, command: 'adopt' }, async (discovery, reach) => ({
    discovery,
    credentials: await credentialsOf(discovery, reach, host),
  }))

const warnOfUnreached = ({ unreached = [] }: Discovery, { emit }: CommandOptions): void => {
  for (const { name, address, roles, reason } of unreached) {
    const data = { address, reason, roles: roles.join(', ') || 'no known role' }
    emit({
      type: 'warned',
      problem: problem('host-not-surveyed', data, { machine: name, severity: 'warning' }),
    })
  }
}

const requireName = (name: string): void => {
  if (!/^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(name)) {
    throw problemError('invalid-usage', {
      command: 'adopt',
      what: `"${name}" is no name for a cluster`,
      remedy: 'use lower case letters, digits and hyphens',
    })
  }
}

/** Only load balancers can be missed by a survey. The others are in the API or in etcd. */
export const balancersIn = (record: ObservedRecord | undefined): Cluster['machines'] =>
  record?.cluster.machines.filter(({ roles }) => roles.includes('balancer')) ?? []

/**
 * Finds a kubeadm cluster from any of its machines, and stores it with an administrator's
 * credentials, so that commands find it by its name. Changes nothing on the cluster. A second call
 * replaces what was stored. Throws cluster-not-observable, cluster-built-by-quorate and
 * observed-name-taken.
 */
export const observe = async (request: ObserveRequest): Promise<ObservedCluster> => {
  const { hosts, name: given } = request
  const [host = ''] = hosts
  if (given !== undefined) requireName(given)
  request.emit({ type: 'note', level: 'info', text: `reading the cluster of ${host}` })

  let { discovery, credentials } = await read(request, request, host)
  const here = await observedHere()
  const before = here.find(
    (one) =>
      isSameCluster(one.credentials, credentials) &&
      (given ?? one.cluster.name) === one.cluster.name,
  )

  const missed = balancersIn(before).filter(
    ({ name }) =>
      ![...discovery.hosts, ...(discovery.unreached ?? [])].some((one) => one.name === name),
  )
  if (missed.length > 0) {
    ;({ discovery, credentials } = await read({ ...request, known: missed }, request, host))
  }

  const name = given ?? before?.cluster.name ?? nameOf(discovery)
  const state = stateOf(name, 'hosts')
  const cluster = observedCluster(discovery, name, hosts)

  const store = async (): Promise<ObservedCluster> => {
    const isOwn = isManaged(state) || existsSync(state.pki) || existsSync(stateOf(name, 'lab').dir)
    if (isOwn || (!before && here.some((one) => one.cluster.name === name))) {
      throw problemError('observed-name-taken', {
        cluster: name,
        host,
        other: isOwn ? 'a cluster that quorate manages' : 'another cluster',
      })
    }

    warnOfUnreached(discovery, request)
    await keep(state, { cluster, credentials })

    const unexamined = discovery.unexamined.filter(
      ({ what }) => !discovery.unreached?.some((one) => one.name === what),
    )
    return { cluster, kubeconfig: state.kubeconfig, unexamined }
  }

  return changing('adopt', [{ cluster, state }], request, store, () => ({ changed: 0 }))
}

/**
 * Surveys an observed cluster again, with the logins that have worked, and stores it. Returns any
 * other target as it is. Takes no lock. Throws the problems of `observe`.
 */
export const rediscover = async (target: Target, options: CommandOptions): Promise<Target> => {
  const { state } = target
  const before = target.cluster.observed && (await readObserved(state))
  if (!before) return target

  const { name, machines, observed } = before.cluster
  const [host = ''] = observed.named
  const { discovery, credentials } = await read({ hosts: [], known: machines }, options, host)
  if (!isSameCluster(before.credentials, credentials)) {
    throw problemError('observed-name-taken', { cluster: name, host, other: 'another cluster' })
  }

  warnOfUnreached(discovery, options)
  const cluster = observedCluster(discovery, name, observed.named)
  await keep(state, { cluster, credentials })
  await target.fleet.close()

  return targetOf(cluster, state.place)
}

/**
 * Removes an observed cluster and its credentials from this computer. Its journal and its drills
 * stay. Throws cluster-not-observed.
 */
export const forget = async (
  name: string,
  options: ChangeOptions,
): Promise<{ forgotten: string }> => {
  requireName(name)
  const state = stateOf(name, 'hosts')
  if (!isObserved(state)) {
    const names = (await observedHere()).map(({ cluster }) => cluster.name)
    const remedy = isManaged(state)
      ? 'quorate manages it, and keeps its keys'
      : `it observes ${names.join(', ') || 'none'}`

    throw problemError('cluster-not-observed', { cluster: name, remedy })
  }

  const remove = async (): Promise<{ forgotten: string }> => {
    for (const path of [state.kubeconfig, state.served]) await rm(path, { force: true })
    await forgetObserved(state)

    // The key for its backups, for example, stays.
    await rmdir(state.dir).catch(fallBackTo(undefined))
    return { forgotten: name }
  }

  return changing('adopt', [{ cluster: { name }, state }], options, remove, () => ({ changed: 0 }))
}

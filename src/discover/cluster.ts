// Discovers a cluster without a cluster file. Reads the hosts that the user names over SSH, queries
// the API and etcd with the credentials found there, and then visits every machine that those refer
// to. A route is an address plus the SSH options with which to reach it.

import { mapWithConcurrency } from '../base/concurrency.js'
import { describeError } from '../base/describe-error.js'
import { parseHostAndPort } from '../client/kubeconfig.js'
import { findEndpointInstance } from '../doctor/live/balancers.js'
import type { DiscoveredTopology } from '../doctor/live/topology.js'
import { pacemakerHasEndpoint } from '../doctor/pacemaker/hosts.js'
import { createHostDialer } from '../machine/dial.js'
import type { MachineSpec } from '../model/cluster.js'
import { getProblemTexts } from '../model/codes.js'
import {
  type Discovery,
  hasAddress,
  type UnreachedHost,
  unexaminedParts,
} from '../model/discovery.js'
import { ProblemError } from '../model/problem.js'
import { problemCodes } from '../model/problem-codes.js'
import { findHostCandidates, guessEndpointHolder, type HostCandidate } from './candidates.js'
import { listHostKubeconfigs } from './credentials.js'
import { discoverEndpoint } from './endpoint.js'
import { discoverHost, type ReachedHost } from './host.js'
import { identifyHost, listDiscoveredVirtualIps } from './identity.js'
import {
  type CommonLogin,
  getSshDestination,
  Logins,
  parseSshRoute,
  type SshRoute,
} from './logins.js'
import { type ApiQueryResult, type DiscoveryAccess, queryApi, queryEtcd } from './servers.js'

export interface DiscoveryRequest extends CommonLogin {
  /** HOST or USER@HOST, each with an optional :PORT. */
  hosts: readonly string[]
  /** Machines of an earlier discovery, whose logins have worked. */
  known?: readonly MachineSpec[]
  /** What was already read from the API with the user's own kubeconfig. */
  apiDiscovery?: Pick<Discovery, 'api' | 'unexamined'>
  /** The quorate command to name in the usage error for an invalid host. */
  command?: string
  signal?: AbortSignal
}

/** sshd drops connections beyond ten unfinished logins, and a jump host receives all of them. */
const maxConcurrentLogins = 8

const describeFailure = (error: unknown): string => {
  if (!(error instanceof ProblemError) || !/^Q(30|83)/.test(error.problem.code)) {
    return describeError(error)
  }
  const { message, remedy: hint } = getProblemTexts(error.problem)
  return isUnknownHostKey(error) ? `${message}; ${hint}` : message
}

const isUnknownHostKey = (error: unknown): boolean =>
  error instanceof ProblemError &&
  [problemCodes['host-key-unknown'], problemCodes['host-key-unknown-behind-jump']].some(
    (code) => code === error.problem.code,
  )

/** The search for the machines of one cluster. */
class ClusterSearch {
  /** Each host with the route by which it was first reached. */
  readonly #routes = new Map<ReachedHost, SshRoute>()
  readonly #failures = new Map<string, Omit<UnreachedHost, 'roles'> & { error: unknown }>()
  readonly #unexamined: Discovery['unexamined'] = []
  #api: ApiQueryResult
  #etcd: Pick<Discovery, 'etcd' | 'unexamined'> = { unexamined: [] }

  constructor(
    private readonly request: DiscoveryRequest,
    private readonly logins: Logins,
  ) {
    // Rank 2 makes only a host's admin or controller manager kubeconfig replace the user's own (see
    // `listHostKubeconfigs`).
    this.#api = request.apiDiscovery
      ? { ...request.apiDiscovery, rank: 2 }
      : { unexamined: [], rank: Number.POSITIVE_INFINITY }
  }

  get #hosts(): ReachedHost[] {
    return [...this.#routes.keys()]
  }

  get #discovery(): DiscoveredTopology {
    const { api } = this.#api
    const { etcd } = this.#etcd
    const discovery = { hosts: this.#hosts, ...(api ? { api } : {}), ...(etcd ? { etcd } : {}) }
    const endpoint = discoverEndpoint(discovery)
    return { ...discovery, ...(endpoint ? { endpoint } : {}) }
  }

  /**
   * Reads a host. Tries the next route only if the host key is unknown, or the failed route was an
   * ssh_config alias. Of several failures, the one for the plain address is reported.
   */
  async #visit(routes: readonly SshRoute[], name: string): Promise<ReachedHost | undefined> {
    for (const route of routes) {
      try {
        const { host, unexamined } = await discoverHost(
          this.logins.machine(route),
          this.request.signal,
        )
        this.#failures.delete(route.address)

        const isDuplicate = this.#hosts.some(
          ({ live }) => live.hostname === host.live.hostname && hasAddress(host, live.address),
        )
        if (isDuplicate) return undefined

        this.#routes.set(host, route)
        this.#unexamined.push(...unexamined)
        return host
      } catch (error) {
        this.request.signal?.throwIfAborted()
        if (!route.hostName || !this.#failures.has(route.address)) {
          this.#failures.set(route.address, {
            name,
            address: route.address,
            ssh: route.ssh ?? {},
            reason: describeFailure(error),
            error,
          })
        }

        if (!route.ssh?.address && !isUnknownHostKey(error)) break
      }
    }

    return undefined
  }

  async #visitCandidate({ address, names }: HostCandidate): Promise<void> {
    // Candidates inherit the SSH options of the first host.
    const [[firstHost, firstRoute] = []] = this.#routes
    if (!firstHost || !firstRoute) return

    const sshPorts = firstHost.live.listeners
      .filter(({ program }) => ['sshd', 'systemd'].includes(program ?? ''))
      .map(({ port }) => port)
    await this.#visit(
      await this.logins.listRoutes(address, names, firstRoute, sshPorts),
      names[0] ?? address,
    )
  }

  /** Gives each host the name of its node, its address in the cluster, and its stable login. */
  async #identify(): Promise<void> {
    const discovery = this.#discovery
    const virtualIps = listDiscoveredVirtualIps(discovery)
    await mapWithConcurrency([...this.#routes], maxConcurrentLogins, async ([host, route]) => {
      const identity = identifyHost(host, discovery, virtualIps)
      const { address, ...login } = await this.logins.toStableRoute(
        route,
        identity.address,
        virtualIps,
      )
      host.name = identity.name
      Object.assign(host.live, { address, login })
    })
  }

  get reach(): DiscoveryAccess {
    const getMachine = ({ live }: ReachedHost) =>
      this.logins.machine({ address: live.address, ...live.login })

    return {
      hosts: this.#hosts,
      getMachine,
      dial: createHostDialer(this.#hosts.map(getMachine)),
      apiTarget: this.#api.target,
      signal: this.request.signal,
    }
  }

  /**
   * Queries the API and etcd if not yet done, and the API again if better credentials were found.
   */
  async #queryServers(): Promise<void> {
    await this.#identify()
    const bestRank = Math.min(...this.#hosts.flatMap(listHostKubeconfigs).map(({ rank }) => rank))
    const { reach } = this
    const [api, etcd] = await Promise.all([
      !this.#api.api || bestRank < this.#api.rank ? queryApi(reach) : this.#api,
      this.#etcd.etcd ? this.#etcd : queryEtcd(reach),
    ])
    if (api.api || !this.#api.api) this.#api = api
    this.#etcd = etcd

    await this.#identify()
  }

  /** Reports load balancers that may exist but could not be found or read. */
  #reportUnknownBalancers(
    discovery: DiscoveredTopology,
    holderFailure: string | undefined,
    hasUnreachedBalancer: boolean,
  ): Discovery['unexamined'] {
    if (discovery.hosts.some((host) => pacemakerHasEndpoint(discovery, host))) return []

    const instances = discovery.hosts.flatMap((host) => findEndpointInstance(discovery, host) ?? [])
    const hint = 'name them as further hosts'
    if (instances.length === 0 && holderFailure) {
      return [
        {
          what: `the load balancers at ${discovery.endpoint?.host}`,
          reason: `no login there (${holderFailure}). If they are machines of yours, ${hint}`,
        },
      ]
    }

    if (instances.length !== 1 || instances[0]?.peers.length || hasUnreachedBalancer) return []

    return [
      {
        what: unexaminedParts.otherBalancers,
        reason: `keepalived uses multicast, so its file does not list them; ${hint}`,
      },
    ]
  }

  /**
   * Visits the hosts that the API, etcd and configuration files refer to, until none is new.
   * Returns the addresses that were only guesses for the holder of the endpoint.
   */
  async #visitRemainingHosts(initialRoutes: readonly SshRoute[]): Promise<Set<string>> {
    const triedAddresses = new Set(initialRoutes.map(({ address }) => address))
    const isNew = ({ address }: HostCandidate): boolean => !triedAddresses.has(address)
    const guesses = new Set<string>()
    let previousHostCount = 0

    for (;;) {
      if (previousHostCount < this.#routes.size) await this.#queryServers()
      previousHostCount = this.#routes.size

      const listedHosts = findHostCandidates(this.#discovery).filter(isNew)
      const guessedHosts = guessEndpointHolder(this.#discovery).filter(isNew).slice(0, 1)
      const isGuess = listedHosts.length === 0
      const candidates = isGuess ? guessedHosts : listedHosts
      if (candidates.length === 0) return guesses

      for (const { address } of candidates) {
        triedAddresses.add(address)
        if (isGuess) guesses.add(address)
      }
      await mapWithConcurrency(candidates, maxConcurrentLogins, (candidate) =>
        this.#visitCandidate(candidate),
      )
    }
  }

  async run(): Promise<Discovery> {
    const { hosts: namedHosts, known: previousMachines = [], command = 'doctor' } = this.request
    const routes = [
      ...namedHosts.map((host) => parseSshRoute(host, this.request, command)),
      ...previousMachines.map(
        ({ address, hostName, ssh = {} }): SshRoute => ({
          address,
          ssh,
          ...(hostName ? { hostName } : {}),
        }),
      ),
    ]

    const initialHosts = await mapWithConcurrency(routes, maxConcurrentLogins, (route) =>
      this.#visit([route], getSshDestination(route)),
    )

    if (this.#routes.size === 0) {
      const [route = { address: '' }] = routes
      await this.logins.requireJumpHost(route)
      throw this.#failures.get(route.address)?.error
    }

    // Restore the requested order, because further hosts inherit the login of the first.
    for (const host of initialHosts.filter((result) => result !== undefined)) {
      const route = this.#routes.get(host) as SshRoute
      this.#routes.delete(host)
      this.#routes.set(host, route)
    }

    const guesses = await this.#visitRemainingHosts(routes)
    return this.#buildResult(previousMachines, guesses)
  }

  #buildResult(previousMachines: readonly MachineSpec[], guesses: ReadonlySet<string>): Discovery {
    const discovery = this.#discovery
    const candidates = findHostCandidates(discovery)
    const failures = [...this.#failures.values()].filter(
      ({ address }) => !discovery.hosts.some((host) => hasAddress(host, address)),
    )

    const unreached = failures.flatMap(({ error, ...machine }) => {
      const candidate = candidates.find(({ address }) => address === machine.address)
      const previousMachine = previousMachines.find(({ address }) => address === machine.address)

      // keepalived in multicast mode lists no peers, so keep the role from the earlier discovery.
      const roles = [
        ...new Set([
          ...(candidate?.roles ?? []),
          ...(previousMachine?.roles.filter((role) => role === 'balancer') ?? []),
        ]),
      ]
      // A former machine or a guessed address that nothing refers to is not worth reporting.
      if (!candidate && roles.length === 0 && (previousMachine || guesses.has(machine.address))) {
        return []
      }

      return [
        { ...machine, name: previousMachine?.name ?? candidate?.names[0] ?? machine.name, roles },
      ]
    })

    const findMachineName = (address: string): string | undefined =>
      discovery.hosts.find((host) => hasAddress(host, address))?.name ??
      unreached.find((machine) => machine.address === address)?.name

    const byName = (a: { name: string }, b: { name: string }): number =>
      a.name.localeCompare(b.name, 'en', { numeric: true })

    return {
      ...discovery,
      hosts: discovery.hosts.toSorted(byName),
      ...(discovery.etcd
        ? {
            etcd: discovery.etcd.map((member) => ({
              ...member,
              machine:
                findMachineName(parseHostAndPort(member.endpoint)?.host ?? '') ?? member.machine,
            })),
          }
        : {}),
      unreached: unreached.sort(byName),
      unexamined: [
        ...unreached.map(({ name, reason }) => ({ what: name, reason })),
        ...this.#reportUnknownBalancers(
          discovery,
          failures.find(({ address }) => guesses.has(address))?.reason,
          unreached.some(({ roles }) => roles.includes('balancer')),
        ),
        ...this.#api.unexamined,
        ...this.#etcd.unexamined,
        ...this.#unexamined,
      ],
    }
  }
}

/**
 * Finds and reads all machines of a cluster over SSH, and its API and etcd, from any of its hosts.
 * Gives `callback` the result while the SSH connections are still open. Changes nothing. A machine
 * whose login fails is in `unreached`. Throws the problem of the first host only if none of the
 * named ones can be read.
 */
export const withDiscovery = async <T>(
  request: DiscoveryRequest,
  callback: (discovery: Discovery, access: DiscoveryAccess) => Promise<T>,
  logins = new Logins(),
): Promise<T> => {
  try {
    const search = new ClusterSearch(request, logins)
    return await callback(await search.run(), search.reach)
  } finally {
    await logins.close()
  }
}

import { mapFewAtOnce } from '../base/few-at-once.js'
import { describeError } from '../base/reason.js'
import { hostAndPort } from '../client/kubeconfig.js'
import { instanceOn } from '../doctor/live/balancers.js'
import type { Known } from '../doctor/live/topology.js'
import { pacemakerHasEndpoint } from '../doctor/pacemaker/hosts.js'
import { dialHosts } from '../machine/dial.js'
import type { MachineSpec } from '../model/cluster.js'
import { describe } from '../model/codes.js'
import { ProblemError } from '../model/problem.js'
import { problemCodes } from '../model/problem-codes.js'
import { type Discovery, hasAddress, type UnreachedHost } from '../model/survey.js'
import { kubeconfigsOn } from './credentials.js'
import { endpointOf } from './endpoint.js'
import { identityOf, virtualIpsIn } from './identity.js'
import { holderOf, type Lead, leadsOf } from './leads.js'
import { type CommonLogin, destinationOf, Logins, type Way, wayToNamed } from './logins.js'
import { discoverHost, type Live } from './survey-host.js'
import { type AskedApi, queryApi, queryEtcd, type Reach } from './survey-servers.js'

export interface DiscoveryRequest extends CommonLogin {
  /** HOST or USER@HOST, each with an optional :PORT. */
  hosts: readonly string[]
  /** Machines of an earlier survey, whose logins have worked. */
  known?: readonly MachineSpec[]
  /** The API as the user's own kubeconfig has shown it. */
  ofApi?: Pick<Discovery, 'api' | 'unexamined'>
  /** For the message about an invalid host. */
  command?: string
  signal?: AbortSignal
}

/** sshd closes logins beyond the tenth that has not ended, and a jump host gets all of them. */
const loginsAtOnce = 8

const reasonFor = (error: unknown): string => {
  if (!(error instanceof ProblemError) || !/^Q(30|83)/.test(error.problem.code)) {
    return describeError(error)
  }
  const { message, remedy } = describe(error.problem)
  return isUnknownKey(error) ? `${message}; ${remedy}` : message
}

const isUnknownKey = (error: unknown): boolean =>
  error instanceof ProblemError &&
  [problemCodes['host-key-unknown'], problemCodes['host-key-unknown-behind-jump']].some(
    (code) => code === error.problem.code,
  )

/** The search for the machines of one cluster. */
class Search {
  /** Each host with the way on which it was first reached. */
  readonly #ways = new Map<Live, Way>()
  readonly #failed = new Map<string, Omit<UnreachedHost, 'roles'> & { error: unknown }>()
  readonly #unexamined: Discovery['unexamined'] = []
  #api: AskedApi
  #etcd: Pick<Discovery, 'etcd' | 'unexamined'> = { unexamined: [] }

  constructor(
    private readonly request: DiscoveryRequest,
    private readonly logins: Logins,
  ) {
    this.#api = request.ofApi
      ? { ...request.ofApi, rank: 2 }
      : { unexamined: [], rank: Number.POSITIVE_INFINITY }
  }

  get #hosts(): Live[] {
    return [...this.#ways.keys()]
  }

  get #known(): Known {
    const [{ api }, { etcd }] = [this.#api, this.#etcd]
    const known = { hosts: this.#hosts, ...(api ? { api } : {}), ...(etcd ? { etcd } : {}) }
    const endpoint = endpointOf(known)
    return { ...known, ...(endpoint ? { endpoint } : {}) }
  }

  /**
   * Tries the next way only if the host key is unknown, or an alias leads elsewhere. Of several
   * failures, that of the address counts.
   */
  async #visit(ways: readonly Way[], name: string): Promise<Live | undefined> {
    for (const way of ways) {
      try {
        const { host, unexamined } = await discoverHost(
          this.logins.machine(way),
          this.request.signal,
        )
        this.#failed.delete(way.address)

        const isAgain = this.#hosts.some(
          ({ live }) => live.hostname === host.live.hostname && hasAddress(host, live.address),
        )
        if (isAgain) return undefined

        this.#ways.set(host, way)
        this.#unexamined.push(...unexamined)
        return host
      } catch (error) {
        this.request.signal?.throwIfAborted()
        if (!way.hostName || !this.#failed.has(way.address)) {
          this.#failed.set(way.address, {
            name,
            address: way.address,
            ssh: way.ssh ?? {},
            reason: reasonFor(error),
            error,
          })
        }

        if (!way.ssh?.address && !isUnknownKey(error)) break
      }
    }

    return undefined
  }

  async #follow({ address, names }: Lead): Promise<void> {
    const [[host, way] = []] = this.#ways
    if (!host || !way) return

    const ports = host.live.listeners
      .filter(({ program }) => ['sshd', 'systemd'].includes(program ?? ''))
      .map(({ port }) => port)
    await this.#visit(await this.logins.waysTo(address, names, way, ports), names[0] ?? address)
  }

  /** Gives each host the name of its node, its address in the cluster, and its lasting login. */
  async #identify(): Promise<void> {
    const known = this.#known
    const virtual = virtualIpsIn(known)
    await mapFewAtOnce([...this.#ways], loginsAtOnce, async ([host, way]) => {
      const own = identityOf(host, known, virtual)
      const { address, ...login } = await this.logins.settle(way, own.address, virtual)
      host.name = own.name
      Object.assign(host.live, { address, login })
    })
  }

  get reach(): Reach {
    const machineOf = ({ live }: Live) =>
      this.logins.machine({ address: live.address, ...live.login })

    return {
      hosts: this.#hosts,
      machineOf,
      dial: dialHosts(this.#hosts.map(machineOf)),
      signal: this.request.signal,
    }
  }

  async #askServers(): Promise<void> {
    await this.#identify()
    const best = Math.min(...this.#hosts.flatMap(kubeconfigsOn).map(({ rank }) => rank))
    const { reach } = this
    const [api, etcd] = await Promise.all([
      !this.#api.api || best < this.#api.rank ? queryApi(reach) : this.#api,
      this.#etcd.etcd ? this.#etcd : queryEtcd(reach),
    ])
    if (api.api || !this.#api.api) this.#api = api
    this.#etcd = etcd

    await this.#identify()
  }

  /** What the search cannot know about the load balancers. */
  #aboutBalancers(
    known: Known,
    holder: string | undefined,
    isOneDown: boolean,
  ): Discovery['unexamined'] {
    if (known.hosts.some((host) => pacemakerHasEndpoint(known, host))) return []

    const instances = known.hosts.flatMap((host) => instanceOn(known, host) ?? [])
    const remedy = 'name them as further hosts'
    if (instances.length === 0 && holder) {
      return [
        {
          what: `the load balancers at ${known.endpoint?.host}`,
          reason: `no login there (${holder}). If they are machines of yours, ${remedy}`,
        },
      ]
    }

    if (instances.length !== 1 || instances[0]?.peers.length || isOneDown) return []

    return [
      {
        what: 'other load balancers',
        reason: `keepalived uses multicast, so its file does not list them; ${remedy}`,
      },
    ]
  }

  async run(): Promise<Discovery> {
    const { hosts: named, known: earlier = [], command = 'doctor' } = this.request
    const ways = [
      ...named.map((host) => wayToNamed(host, this.request, command)),
      ...earlier.map(
        ({ address, hostName, ssh = {} }): Way => ({
          address,
          ssh,
          ...(hostName ? { hostName } : {}),
        }),
      ),
    ]

    const first = await mapFewAtOnce(ways, loginsAtOnce, (way) =>
      this.#visit([way], destinationOf(way)),
    )

    if (this.#ways.size === 0) {
      const [way = { address: '' }] = ways
      await this.logins.requireJumpHost(way)
      throw this.#failed.get(way.address)?.error
    }

    // The first host lends its login to the others.
    for (const host of first.flatMap((one) => one ?? [])) {
      const way = this.#ways.get(host) as Way
      this.#ways.delete(host)
      this.#ways.set(host, way)
    }

    const tried = new Set(ways.map(({ address }) => address))
    const guesses = new Set<string>()
    for (let asked = 0; ; ) {
      if (asked < this.#ways.size) await this.#askServers()
      asked = this.#ways.size
      const isNew = ({ address }: Lead): boolean => !tried.has(address)
      const [sure, guess] = [
        leadsOf(this.#known).filter(isNew),
        holderOf(this.#known).filter(isNew).slice(0, 1),
      ]
      const leads = sure.length > 0 ? sure : guess
      if (leads.length === 0) break

      for (const { address } of leads) tried.add(address)
      if (sure.length === 0) for (const { address } of guess) guesses.add(address)
      await mapFewAtOnce(leads, loginsAtOnce, (lead) => this.#follow(lead))
    }

    const known = this.#known
    const leads = leadsOf(known)
    const failed = [...this.#failed.values()].filter(
      ({ address }) => !known.hosts.some((host) => hasAddress(host, address)),
    )

    const unreached = failed.flatMap(({ error, ...one }) => {
      const lead = leads.find(({ address }) => address === one.address)
      const before = earlier.find(({ address }) => address === one.address)

      // Nothing else lists a load balancer that uses multicast.
      const roles = [
        ...new Set([
          ...(lead?.roles ?? []),
          ...(before?.roles.filter((role) => role === 'balancer') ?? []),
        ]),
      ]
      if (!lead && roles.length === 0 && (before || guesses.has(one.address))) return []

      return [{ ...one, name: before?.name ?? lead?.names[0] ?? one.name, roles }]
    })

    const nameAt = (address: string): string | undefined =>
      known.hosts.find((host) => hasAddress(host, address))?.name ??
      unreached.find((one) => one.address === address)?.name

    const byName = (a: { name: string }, b: { name: string }): number =>
      a.name.localeCompare(b.name, 'en', { numeric: true })

    return {
      ...known,
      hosts: known.hosts.toSorted(byName),
      ...(known.etcd
        ? {
            etcd: known.etcd.map((one) => ({
              ...one,
              machine: nameAt(hostAndPort(one.endpoint)?.host ?? '') ?? one.machine,
            })),
          }
        : {}),
      unreached: unreached.sort(byName),
      unexamined: [
        ...unreached.map(({ name, reason }) => ({ what: name, reason })),
        ...this.#aboutBalancers(
          known,
          failed.find(({ address }) => guesses.has(address))?.reason,
          unreached.some(({ roles }) => roles.includes('balancer')),
        ),
        ...this.#api.unexamined,
        ...this.#etcd.unexamined,
        ...this.#unexamined,
      ],
    }
  }
}

/** Like `discoverCluster`, and gives `work` the survey while the logins are still open. */
export const withDiscovery = async <T>(
  request: DiscoveryRequest,
  work: (discovery: Discovery, reach: Reach) => Promise<T>,
  logins = new Logins(),
): Promise<T> => {
  try {
    const search = new Search(request, logins)
    return await work(await search.run(), search.reach)
  } finally {
    await logins.close()
  }
}

/**
 * Finds and reads all machines of a cluster over SSH, and its API and etcd, from any of its hosts.
 * Changes nothing. A machine without login is in `unreached`. Throws the problem of the first host
 * only if none of the named ones can be read.
 */
export const discoverCluster = (request: DiscoveryRequest): Promise<Discovery> =>
  withDiscovery(request, async (discovery) => discovery)

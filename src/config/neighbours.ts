import { overlaps, parseAddress, parseCidr, parsePool, within } from '../base/ipv4.js'
import { type Cluster, entriesOf, entryAddresses } from '../model/cluster.js'
import { problemCodes } from '../model/problem-codes.js'
import { usesRouterIds } from '../virtual-ip/managers.js'
import { type FieldPath, type Finding, wrong } from './finding.js'
import { machinePath } from './rules/rule.js'

/** A finding about one of several clusters. */
export interface SharedFinding extends Finding {
  /** Index of the cluster whose file contains the problem. */
  cluster: number
}

const name: FieldPath = ['metadata', 'name']
const endpoint: FieldPath = ['spec', 'endpoint', 'address']
const routerId: FieldPath = ['spec', 'virtualRouterId']
const podSubnet: FieldPath = ['spec', 'network', 'podSubnet']

const meet = (a: string, b: string): boolean => {
  const [one, two] = [parseCidr(a), parseCidr(b)]
  return one !== undefined && two !== undefined && overlaps(one, two)
}

/**
 * Whether pod addresses are visible on the machine network. A user's own network plugin may
 * encapsulate them.
 */
const routesPods = (cluster: Cluster): boolean => cluster.network.plugin.kind === 'routed'

const machinesTwice = (own: Cluster, other: Cluster): Finding[] =>
  own.machines.flatMap((machine, i) => {
    const twin = other.machines.find((candidate) => candidate.address === machine.address)
    const data = {
      name: machine.name,
      address: machine.address,
      otherName: twin?.name ?? '',
      other: other.name,
    }

    return twin ? [wrong('shared-machine', machinePath(i, 'address'), data)] : []
  })

const pools = (own: Cluster, other: Cluster): Finding[] =>
  (own.loadBalancer?.addressPool ?? []).flatMap((text, i): Finding[] => {
    const path: FieldPath = ['spec', 'loadBalancer', 'addressPool', i]
    const range = parsePool(text)
    if (!range) return []

    const addresses: [string, string][] = [
      ...entryAddresses(other).map((address): [string, string] => ['the endpoint', address]),
      ...other.machines.map((machine): [string, string] => [machine.name, machine.address]),
    ]
    const taken = addresses.find(([, address]) => {
      const n = parseAddress(address)
      return n !== undefined && within(n, range)
    })
    if (taken) {
      return [
        wrong('pool-holds-other-cluster-address', path, {
          pool: text,
          what: taken[0],
          address: taken[1],
          other: other.name,
        }),
      ]
    }

    const shared = other.loadBalancer?.addressPool.find((one) => {
      const second = parsePool(one)
      return second && overlaps(second, range)
    })

    return shared === undefined
      ? []
      : [
          wrong('pool-holds-other-cluster-address', path, {
            pool: text,
            what: 'the pool',
            address: shared,
            other: other.name,
          }),
        ]
  })

/** Two hosted clusters on one host cluster with the same port or address. */
const sharedService = (
  { hosted: own }: Cluster,
  { name: otherName, hosted: other }: Cluster,
): Finding[] => {
  if (!own || own.host.name !== other?.host.name) return []

  const [a, b] = [own.service, other.service].map((one) =>
    one.type === 'NodePort' ? `port ${one.port}` : one.address,
  )
  if (a !== b) return []

  return [
    {
      ...wrong('hosted-service-taken', ['spec', 'controlPlane', 'hosted', 'service'], {
        used: a ?? '',
        other: otherName,
        host: own.host.name,
      }),
      atKey: true,
    },
  ]
}

const pair = (own: Cluster, other: Cluster): Finding[] => {
  const both = usesRouterIds(own) && usesRouterIds(other)
  const address = entryAddresses(own).find((candidate) => entryAddresses(other).includes(candidate))
  const id = entriesOf(own).find((entry) =>
    entriesOf(other).some((their) => their.virtualRouterId === entry.virtualRouterId),
  )?.virtualRouterId
  const etcd = [own.etcd.external, other.etcd.external]
  const prefixes = etcd.map((one) => one?.prefix ?? '/registry')
  const sharedEtcd = etcd[0]?.endpoints.some((url) => etcd[1]?.endpoints.includes(url))

  return [
    ...(own.name === other.name ? [wrong('shared-cluster-name', name, { name: own.name })] : []),
    ...(address && own.balancer !== 'external'
      ? [wrong('shared-endpoint', endpoint, { address, other: other.name })]
      : []),
    ...(both && id ? [wrong('shared-router-id', routerId, { id, other: other.name })] : []),
    ...(routesPods(own) && routesPods(other) && meet(own.network.podSubnet, other.network.podSubnet)
      ? [
          wrong('shared-pod-subnet', podSubnet, {
            subnet: own.network.podSubnet,
            otherSubnet: other.network.podSubnet,
            other: other.name,
          }),
        ]
      : []),
    ...machinesTwice(own, other),
    ...sharedService(own, other),
    ...pools(own, other),
    ...(sharedEtcd && prefixes[0] === prefixes[1]
      ? [
          {
            ...wrong('shared-etcd-prefix', ['spec', 'etcd', 'external', 'prefix'], {
              other: other.name,
              prefix: prefixes[0] ?? '',
              name: own.name,
            }),
            atKey: true,
          },
        ]
      : []),
  ]
}

/**
 * Checks rules between clusters on one network: addresses, router ids, pods, pools, a shared etcd.
 * A conflict is reported for the later cluster, except if a pool of the earlier one contains an
 * address of the later one.
 */
export const validateTogether = (clusters: readonly Cluster[]): SharedFinding[] =>
  clusters.flatMap((own, i) =>
    clusters.slice(0, i).flatMap((other, j) => {
      const found = pair(own, other)
      const reverse = found.some(
        (one) => one.problem.code === problemCodes['pool-holds-other-cluster-address'],
      )
        ? []
        : pools(other, own)

      return [
        ...found.map((one) => ({ ...one, cluster: i })),
        ...reverse.map((one) => ({ ...one, cluster: j })),
      ]
    }),
  )

import { nameOfKubernetes, proxiesOn } from '../keepalived/balancers.js'
import type { Parsed, Site } from '../program.js'
import { apiProxiesIn } from '../proxy/api-proxies.js'
import {
  below,
  type Cib,
  cibReader,
  descendants,
  isFalse,
  propertyOf,
  type Resource,
  scoreOf,
  type Tag,
} from './cib.js'
import { type Corosync, corosyncReader, type Value } from './corosync.js'

/** A cluster of Pacemaker that moves the address of the API. */
export interface ApiCluster extends Parsed<Cib> {
  addresses: Resource[]
  corosync: Parsed<Corosync> | undefined
}

export const isProxy = ({ tag }: Resource): boolean =>
  /haproxy|nginx/i.test(tag.attributes.type ?? '')

const isFenceDevice = ({ tag }: Resource): boolean => tag.attributes.class === 'stonith'

const isPing = ({ tag }: Resource): boolean =>
  /^(pingd?|ethmonitor)$/.test(tag.attributes.type ?? '')

/** It says nothing about whether connections to an address are served. */
export const isAuxiliary = (one: Resource): boolean =>
  one.address !== undefined || isFenceDevice(one) || isPing(one)

/**
 * Most files do not say what an address is for. It counts as the API's beside a proxy for the API,
 * or if the cluster runs no other services.
 */
const apiAddressesOf = (site: Site, { file, config: { resources } }: Parsed<Cib>): Resource[] => {
  const all = resources.filter(({ address }) => address)
  const endpoint = site.discovery.endpoint?.address
  if (endpoint !== undefined) return all.filter(({ address }) => address === endpoint)

  const bound = apiProxiesIn(site).flatMap(({ proxy }) =>
    proxy.listeners.map(({ address }) => address),
  )
  const named = all.filter(
    ({ id, address }) =>
      bound.includes(address) || nameOfKubernetes.test(id) || id.startsWith('quorate-'),
  )
  const hasApiProxy = proxiesOn(site, file.host).some(({ listeners }) =>
    listeners.some(({ address }) => address === '*'),
  )

  return named.length === 0 &&
    (hasApiProxy || resources.every((resource) => isAuxiliary(resource) || isProxy(resource)))
    ? all
    : named
}

/** Every node has a copy of the configuration. Only the newest counts. */
export const apiClustersOf = (site: Site): ApiCluster[] => {
  const seen = new Set<string | undefined>()
  const corosyncs = site.read(corosyncReader)
  return site
    .read(cibReader)
    .toSorted((a, b) => b.config.version - a.config.version)
    .flatMap(({ file, config }) => {
      const addresses = apiAddressesOf(site, { file, config })
      if (addresses.every(({ address }) => seen.has(address))) return []

      for (const { address } of addresses) seen.add(address)
      const names = config.nodes.map(({ attributes }) => attributes.uname)
      const own = corosyncs.filter((corosync) => corosync.file.host === file.host)
      const listing = corosyncs.find((corosync) =>
        corosync.config.members.some(({ name, address }) => names.includes(name ?? address)),
      )

      return [{ file, config, addresses, corosync: own.length === 1 ? own[0] : listing }]
    })
}

export const fencingOption = (cib: Cib): Value | undefined =>
  propertyOf(cib, 'fencing-enabled', 'stonith-enabled')

export const wantsFencing = (cib: Cib): boolean => !isFalse(fencingOption(cib)?.text)

export const canFence = (cib: Cib): boolean =>
  cib.resources.some(isFenceDevice) ||
  Number.parseInt(
    propertyOf(cib, 'fencing-watchdog-timeout', 'stonith-watchdog-timeout')?.text ?? '0',
    10,
  ) !== 0

const idsOf = ({ lineage }: Resource): (string | undefined)[] =>
  lineage.map(({ attributes }) => attributes.id)

/**
 * Whether a constraint names a resource, its group or its clone: itself, in a set, by a tag or by a
 * pattern.
 */
const names = ({ configuration }: Cib, constraint: Tag, resource: Resource): boolean => {
  const { rsc, 'with-rsc': other, 'rsc-pattern': pattern } = constraint.attributes
  const direct = [
    rsc,
    other,
    ...below(constraint, 'resource_set', 'resource_ref').map(({ attributes }) => attributes.id),
  ]

  const tags = below(configuration, 'tags', 'tag').filter(({ attributes }) =>
    direct.includes(attributes.id),
  )
  const all = [...direct, ...tags.flatMap(descendants).map(({ attributes }) => attributes.id)]

  // A pattern is not run, because it can take any time. Only its first word is compared.
  const word = pattern === undefined ? undefined : (/^\^?([\w-]*)\w/.exec(pattern)?.[1] ?? '')
  return idsOf(resource).some(
    (id) => id !== undefined && (all.includes(id) || (word !== undefined && id.includes(word))),
  )
}

export const locationsOf = (cib: Cib, resource: Resource): Tag[] =>
  below(cib.configuration, 'constraints', 'rsc_location').filter((one) => names(cib, one, resource))

/** The resource, and those that groups and colocations keep on its node. */
export const companionsOf = (cib: Cib, resource: Resource): Resource[] => {
  const bonds = below(cib.configuration, 'constraints', 'rsc_colocation')
    .filter(({ attributes }) => scoreOf(attributes.score ?? '1') > 0)
    .map((one) => cib.resources.filter((other) => names(cib, one, other)))
  const found = new Set([resource])

  for (const one of found) {
    const group = one.lineage.find(({ name }) => name === 'group')
    const inGroup = group ? cib.resources.filter(({ lineage }) => lineage.includes(group)) : []
    for (const other of [...inGroup, ...bonds.filter((bond) => bond.includes(one)).flat()]) {
      found.add(other)
    }
  }

  return [...found]
}

// Finds the Pacemaker clusters that manage the API's virtual IP, and queries the fencing settings
// and constraints in their CIB (Pacemaker's XML configuration).

import type { ParsedFile, Site } from '../analyzer.js'
import { kubernetesNamePattern, listProxiesOnHost } from '../keepalived/balancers.js'
import { listApiProxies } from '../proxy/api-proxies.js'
import {
  type Cib,
  cibReader,
  getClusterProperty,
  isFalse,
  listDescendants,
  parseScore,
  type Resource,
  selectTags,
  type Tag,
} from './cib.js'
import { corosyncReader, type LocatedValue, type ParsedCorosyncConfig } from './corosync.js'

/** A Pacemaker cluster that manages the API's virtual IP. */
export interface ApiCluster extends ParsedFile<Cib> {
  addresses: Resource[]
  corosync: ParsedFile<ParsedCorosyncConfig> | undefined
}

export const isProxy = ({ tag }: Resource): boolean =>
  /haproxy|nginx/i.test(tag.attributes.type ?? '')

const isFenceDevice = ({ tag }: Resource): boolean => tag.attributes.class === 'stonith'

const isPing = ({ tag }: Resource): boolean =>
  /^(pingd?|ethmonitor)$/.test(tag.attributes.type ?? '')

/** True for resources whose state does not show whether the virtual IP serves connections. */
export const isAuxiliary = (resource: Resource): boolean =>
  resource.address !== undefined || isFenceDevice(resource) || isPing(resource)

/**
 * Most files do not say what an address is for. Unless one is identified as the API's, all count if
 * the host has an API proxy or the cluster runs no other services.
 */
const findApiAddresses = (
  site: Site,
  { file, config: { resources } }: ParsedFile<Cib>,
): Resource[] => {
  const virtualIps = resources.filter(({ address }) => address)
  const endpoint = site.discovery.endpoint?.address
  if (endpoint !== undefined) return virtualIps.filter(({ address }) => address === endpoint)

  const boundAddresses = listApiProxies(site).flatMap(({ proxy }) =>
    proxy.listeners.map(({ address }) => address),
  )
  const apiAddresses = virtualIps.filter(
    ({ id, address }) =>
      boundAddresses.includes(address) ||
      kubernetesNamePattern.test(id) ||
      id.startsWith('quorate-'),
  )
  const hasApiProxy = listProxiesOnHost(site, file.host).some(({ listeners }) =>
    listeners.some(({ address }) => address === '*'),
  )

  if (apiAddresses.length > 0) return apiAddresses

  const runsNothingElse = resources.every((resource) => isAuxiliary(resource) || isProxy(resource))
  return hasApiProxy || runsNothingElse ? virtualIps : []
}

/** Lists each cluster once. Every node has a copy of the CIB, so only the newest copy is used. */
export const listApiClusters = (site: Site): ApiCluster[] => {
  const coveredAddresses = new Set<string | undefined>()
  const corosyncFiles = site.read(corosyncReader)
  return site
    .read(cibReader)
    .toSorted((a, b) => b.config.version - a.config.version)
    .flatMap(({ file, config }) => {
      const addresses = findApiAddresses(site, { file, config })
      if (addresses.every(({ address }) => coveredAddresses.has(address))) return []

      for (const { address } of addresses) coveredAddresses.add(address)
      const nodeNames = config.nodes.map(({ attributes }) => attributes.uname)
      const sameHostFiles = corosyncFiles.filter((corosync) => corosync.file.host === file.host)
      const fileListingNodes = corosyncFiles.find((corosync) =>
        corosync.config.members.some(({ name, address }) => nodeNames.includes(name ?? address)),
      )

      return [
        {
          file,
          config,
          addresses,
          corosync: sameHostFiles.length === 1 ? sameHostFiles[0] : fileListingNodes,
        },
      ]
    })
}

export const getFencingOption = (cib: Cib): LocatedValue | undefined =>
  getClusterProperty(cib, 'fencing-enabled', 'stonith-enabled')

export const isFencingEnabled = (cib: Cib): boolean => !isFalse(getFencingOption(cib)?.text)

export const canFence = (cib: Cib): boolean =>
  cib.resources.some(isFenceDevice) ||
  Number.parseInt(
    getClusterProperty(cib, 'fencing-watchdog-timeout', 'stonith-watchdog-timeout')?.text ?? '0',
    10,
  ) !== 0

const listLineageIds = ({ lineage }: Resource): (string | undefined)[] =>
  lineage.map(({ attributes }) => attributes.id)

/**
 * Whether a constraint names a resource, its group or its clone: directly, in a set, by a tag or by
 * a pattern.
 */
const refersTo = ({ configuration }: Cib, constraint: Tag, resource: Resource): boolean => {
  const { rsc, 'with-rsc': other, 'rsc-pattern': pattern } = constraint.attributes
  const directIds = [
    rsc,
    other,
    ...selectTags(constraint, 'resource_set', 'resource_ref').map(
      ({ attributes }) => attributes.id,
    ),
  ]

  const tags = selectTags(configuration, 'tags', 'tag').filter(({ attributes }) =>
    directIds.includes(attributes.id),
  )
  const referencedIds = [
    ...directIds,
    ...tags.flatMap(listDescendants).map(({ attributes }) => attributes.id),
  ]

  // Running an arbitrary regular expression could take very long, so compare only its first word.
  const patternPrefix =
    pattern === undefined ? undefined : (/^\^?([\w-]*)\w/.exec(pattern)?.[1] ?? '')
  return listLineageIds(resource).some(
    (id) =>
      id !== undefined &&
      (referencedIds.includes(id) || (patternPrefix !== undefined && id.includes(patternPrefix))),
  )
}

export const listLocationConstraints = (cib: Cib, resource: Resource): Tag[] =>
  selectTags(cib.configuration, 'constraints', 'rsc_location').filter((constraint) =>
    refersTo(cib, constraint, resource),
  )

/** The resource, and those that groups and colocations keep on its node. */
export const listColocatedResources = (cib: Cib, resource: Resource): Resource[] => {
  const colocations = selectTags(cib.configuration, 'constraints', 'rsc_colocation')
    .filter(({ attributes }) => parseScore(attributes.score ?? '1') > 0)
    .map((constraint) => cib.resources.filter((other) => refersTo(cib, constraint, other)))
  const companions = new Set([resource])

  // The loop also visits the resources that it adds, so indirect colocations are included.
  for (const companion of companions) {
    const group = companion.lineage.find(({ name }) => name === 'group')
    const inGroup = group ? cib.resources.filter(({ lineage }) => lineage.includes(group)) : []
    for (const other of [
      ...inGroup,
      ...colocations.filter((colocation) => colocation.includes(companion)).flat(),
    ]) {
      companions.add(other)
    }
  }

  return [...companions]
}

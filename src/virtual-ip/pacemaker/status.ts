import type { Cluster } from '../../model/cluster.js'
import type { Restriction } from '../../model/observed.js'
import { addressId, idPrefix } from './names.js'

/** What one balancer knows: the XML of `crm_mon`, followed by the constraints of the CIB. */
export interface Status {
  xml: string
  cluster: Cluster
  machine: string
}

type Attributes = Record<string, string | undefined>

/** Pacemaker prints every attribute in double quotes, and escapes `>` in it. */
const elements = (xml: string, name: string): Attributes[] =>
  [...xml.matchAll(new RegExp(`<${name} ([^>]*)>`, 'g'))].map(([, text = '']) =>
    Object.fromEntries(
      [...text.matchAll(/([\w-]+)="([^"]*)"/g)].map(([, key, value]) => [key, value]),
    ),
  )

const section = (xml: string, name: string): string =>
  new RegExp(`<${name}>([^]*?)</${name}>`).exec(xml)?.[1] ?? ''

const isOwn = (id = ''): boolean => id.startsWith(idPrefix)

const nodeIn = ({ xml, machine }: Status): Attributes | undefined =>
  elements(section(xml, 'nodes'), 'node').find(({ name }) => name === machine)

const resourcesIn = ({ xml }: Status): Attributes[] =>
  elements(section(xml, 'resources'), 'resource').filter(({ id }) => isOwn(id))

const bansIn = ({ xml, machine }: Status): Attributes[] =>
  elements(xml, 'ban').filter(({ node, resource }) => node === machine && isOwn(resource))

const blocking = (what: string, undo: string): Restriction => ({ what, undo, blocks: true })

/** The id of a ban is that of its constraint, or of a rule in it. */
const constraintOf = (xml: string, id = ''): string =>
  /^id="([^"]*)"/.exec(
    xml.split('<rsc_location ').findLast((text, i) => i > 0 && text.includes(`id="${id}"`)) ?? '',
  )?.[1] ?? id

/** What a person has told Pacemaker about this balancer, or about all of them. */
export const restrictionsIn = (status: Status): Restriction[] => {
  const { xml, machine } = status
  const [options] = elements(xml, 'cluster_options')
  const node = nodeIn(status)

  const found = ['maintenance-mode', 'stop-all-resources'].flatMap((name) =>
    options?.[name] === 'true'
      ? [blocking(`Pacemaker has the option ${name}`, `crm_attribute --name ${name} --delete`)]
      : [],
  )

  for (const name of ['standby', 'maintenance']) {
    if (node?.[name] === 'true') {
      found.push(
        blocking(`it is in ${name}`, `crm_attribute --node ${machine} --name ${name} --delete`),
      )
    }
  }

  // Both imply that no resource is managed.
  const isAnyInMaintenance =
    options?.['maintenance-mode'] === 'true' || /<node [^>]* maintenance="true"/.test(xml)
  for (const { id, managed, target_role } of resourcesIn(status)) {
    const undo = (name: string): string =>
      `crm_resource --resource ${id} --meta --delete-parameter ${name}`

    if (target_role?.toLowerCase() === 'stopped') {
      found.push(blocking(`${id} is disabled`, undo('target-role')))
    }
    if (managed === 'false' && !isAnyInMaintenance) {
      found.push(blocking(`${id} is not managed`, undo('is-managed')))
    }
  }

  const clear = (id = '', resource = ''): string =>
    id.startsWith('cli-')
      ? `crm_resource --clear --resource ${resource}`
      : `cibadmin --delete --xml-text '<rsc_location id="${constraintOf(xml, id)}"/>'`

  for (const { id, resource } of bansIn(status)) {
    if (!isOwn(id)) {
      found.push(blocking(`the constraint ${id} keeps the address away`, clear(id, resource)))
    }
  }

  for (const { id, rsc, node, score = '' } of elements(xml, 'rsc_location')) {
    if (!isOwn(id) && isOwn(rsc) && node === machine && !score.startsWith('-')) {
      found.push({
        what: `the constraint ${id} moves the address back to it`,
        undo: clear(id, rsc),
        blocks: false,
      })
    }
  }

  return found
}

/** Why Pacemaker would not start the address on this balancer, apart from restrictions. */
export const obstacleIn = (status: Status): string | undefined => {
  const { xml, cluster } = status
  const [leader] = elements(xml, 'current_dc')
  const node = nodeIn(status)
  if (leader?.present !== 'true') return 'Pacemaker has not elected a coordinator'
  if (leader.with_quorum !== 'true') return 'Pacemaker has no quorum'
  // The owner of an observed cluster has chosen the names of nodes and resources.
  if (cluster.observed && !node) return undefined
  if (node?.online !== 'true' || node.pending === 'true' || node.unclean === 'true') {
    return 'it has not joined Pacemaker'
  }
  if (node.shutdown === 'true') return 'Pacemaker shuts down'
  if (cluster.observed) return undefined

  const resources = resourcesIn(status)
  if (!resources.some(({ id }) => id?.startsWith(addressId('')))) {
    return 'Pacemaker has no resource for the address'
  }

  const blocked = resources.find((resource) => resource.blocked === 'true')
  if (blocked) return `Pacemaker could not stop ${blocked.id}`
  if (bansIn(status).length > 0) return 'haproxy does not answer its health check'

  const history = section(xml, 'node_history')
    .split('<node ')
    .find((text) => text.startsWith(`name="${status.machine}"`))

  const failed = elements(history ?? '', 'resource_history').find(
    (element) =>
      isOwn(element.id) &&
      scoreOf(element['fail-count']) >=
        (scoreOf(element['migration-threshold']) || Number.POSITIVE_INFINITY),
  )

  return failed && `${failed.id} has failed on it`
}

const scoreOf = (text = '0'): number => (text.endsWith('INFINITY') ? 1_000_000 : Number(text))

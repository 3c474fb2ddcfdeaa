// Finds in Pacemaker's status XML why a load balancer cannot take the virtual IP: a manual setting
// ("restriction") or a failure ("obstacle").

import type { Cluster } from '../../model/cluster.js'
import type { Restriction } from '../../model/observed.js'
import { addressId, idPrefix } from './names.js'

/** What one balancer knows: the XML of `crm_mon`, followed by the constraints of the CIB. */
export interface PacemakerStatus {
  xml: string
  cluster: Cluster
  machine: string
}

type Attributes = Record<string, string | undefined>

/** Pacemaker prints every attribute in double quotes, and escapes `>` in it. */
const findElements = (xml: string, name: string): Attributes[] =>
  [...xml.matchAll(new RegExp(`<${name} ([^>]*)>`, 'g'))].map(([, text = '']) =>
    Object.fromEntries(
      [...text.matchAll(/([\w-]+)="([^"]*)"/g)].map(([, key, value]) => [key, value]),
    ),
  )

const getSection = (xml: string, name: string): string =>
  new RegExp(`<${name}>([^]*?)</${name}>`).exec(xml)?.[1] ?? ''

const isQuorateId = (id = ''): boolean => id.startsWith(idPrefix)

const findNode = ({ xml, machine }: PacemakerStatus): Attributes | undefined =>
  findElements(getSection(xml, 'nodes'), 'node').find(({ name }) => name === machine)

const listResources = ({ xml }: PacemakerStatus): Attributes[] =>
  findElements(getSection(xml, 'resources'), 'resource').filter(({ id }) => isQuorateId(id))

const listBans = ({ xml, machine }: PacemakerStatus): Attributes[] =>
  findElements(xml, 'ban').filter(({ node, resource }) => node === machine && isQuorateId(resource))

const blockingRestriction = (description: string, undo: string): Restriction => ({
  what: description,
  undo,
  blocks: true,
})

/** The id of a ban is that of its constraint, or of a rule in it. */
const findConstraintId = (xml: string, id = ''): string => {
  const constraints = xml.split('<rsc_location ').slice(1)
  const constraint = constraints.findLast((text) => text.includes(`id="${id}"`)) ?? ''

  return /^id="([^"]*)"/.exec(constraint)?.[1] ?? id
}

/** Lists the manual Pacemaker settings, such as standby or bans, that affect this balancer. */
export const listPacemakerRestrictions = (status: PacemakerStatus): Restriction[] => {
  const { xml, machine } = status
  const [options] = findElements(xml, 'cluster_options')
  const node = findNode(status)

  const restrictions = ['maintenance-mode', 'stop-all-resources']
    .filter((name) => options?.[name] === 'true')
    .map((name) =>
      blockingRestriction(
        `Pacemaker has the option ${name}`,
        `crm_attribute --name ${name} --delete`,
      ),
    )

  for (const name of ['standby', 'maintenance']) {
    if (node?.[name] === 'true') {
      restrictions.push(
        blockingRestriction(
          `it is in ${name}`,
          `crm_attribute --node ${machine} --name ${name} --delete`,
        ),
      )
    }
  }

  // Maintenance mode marks resources as unmanaged too, so they are not reported separately then.
  const isAnyInMaintenance =
    options?.['maintenance-mode'] === 'true' || /<node [^>]* maintenance="true"/.test(xml)
  for (const { id, managed, target_role } of listResources(status)) {
    const undo = (name: string): string =>
      `crm_resource --resource ${id} --meta --delete-parameter ${name}`

    if (target_role?.toLowerCase() === 'stopped') {
      restrictions.push(blockingRestriction(`${id} is disabled`, undo('target-role')))
    }
    if (managed === 'false' && !isAnyInMaintenance) {
      restrictions.push(blockingRestriction(`${id} is not managed`, undo('is-managed')))
    }
  }

  const formatClearCommand = (id = '', resource = ''): string =>
    id.startsWith('cli-')
      ? `crm_resource --clear --resource ${resource}`
      : `cibadmin --delete --xml-text '<rsc_location id="${findConstraintId(xml, id)}"/>'`

  for (const { id, resource } of listBans(status)) {
    if (!isQuorateId(id)) {
      restrictions.push(
        blockingRestriction(
          `the constraint ${id} keeps the address away`,
          formatClearCommand(id, resource),
        ),
      )
    }
  }

  for (const { id, rsc, node, score = '' } of findElements(xml, 'rsc_location')) {
    if (!isQuorateId(id) && isQuorateId(rsc) && node === machine && !score.startsWith('-')) {
      restrictions.push({
        what: `the constraint ${id} moves the address back to it`,
        undo: formatClearCommand(id, rsc),
        blocks: false,
      })
    }
  }

  return restrictions
}

/** Why Pacemaker would not start the address on this balancer, apart from restrictions. */
export const findPacemakerObstacle = (status: PacemakerStatus): string | undefined => {
  const { xml, cluster } = status
  const [leader] = findElements(xml, 'current_dc')
  const node = findNode(status)
  if (leader?.present !== 'true') return 'Pacemaker has not elected a coordinator'
  if (leader.with_quorum !== 'true') return 'Pacemaker has no quorum'
  // In an observed cluster, the user has chosen the names of nodes and resources.
  if (cluster.observed && !node) return undefined
  if (node?.online !== 'true' || node.pending === 'true' || node.unclean === 'true') {
    return 'it has not joined Pacemaker'
  }
  if (node.shutdown === 'true') return 'Pacemaker shuts down'
  if (cluster.observed) return undefined

  const resources = listResources(status)
  if (!resources.some(({ id }) => id?.startsWith(addressId('')))) {
    return 'Pacemaker has no resource for the address'
  }

  const blocked = resources.find((resource) => resource.blocked === 'true')
  if (blocked) return `Pacemaker could not stop ${blocked.id}`
  // The user's bans are reported as restrictions, so this one is from quorate's proxy constraint.
  if (listBans(status).length > 0) return 'haproxy does not respond to its health check'

  const history = getSection(xml, 'node_history')
    .split('<node ')
    .find((text) => text.startsWith(`name="${status.machine}"`))

  const failed = findElements(history ?? '', 'resource_history').find(
    (element) =>
      isQuorateId(element.id) &&
      parseScore(element['fail-count']) >=
        (parseScore(element['migration-threshold']) || Number.POSITIVE_INFINITY),
  )

  return failed && `${failed.id} has failed on it`
}

const parseScore = (text = '0'): number => (text.endsWith('INFINITY') ? 1_000_000 : Number(text))

// Doctor rules for whether Pacemaker fails the API's virtual IP over when it should, and only then.
// They read the CIB, Pacemaker's XML configuration.

import { shellQuote } from '../../machine/process.js'
import { locateLine, type Rule, type Site, type SourceFile } from '../analyzer.js'
import {
  type Cib,
  findNvpairValue,
  getClusterProperty,
  getMetaAttribute,
  infiniteScore,
  isFalse,
  isTrue,
  listDescendants,
  parseScore,
  type Resource,
  selectTags,
} from './cib.js'
import {
  isAuxiliary,
  isProxy,
  listApiClusters,
  listColocatedResources,
  listLocationConstraints,
} from './clusters.js'
import { holderLossOutages } from './quorum-rules.js'

interface ManagedAddress {
  file: SourceFile
  cib: Cib
  resource: Resource
  /** The virtual IP resource and those that groups and colocations keep on its node. */
  companions: Resource[]
}

const listManagedAddresses = (site: Site): ManagedAddress[] =>
  listApiClusters(site).flatMap(({ file, config: cib, addresses }) =>
    addresses.map((resource) => ({
      file,
      cib,
      resource,
      companions: listColocatedResources(cib, resource),
    })),
  )

const listServices = ({ companions }: ManagedAddress): Resource[] =>
  companions.filter((companion) => !isAuxiliary(companion))

/**
 * Whether a location rule ties the address to a custom node attribute. Any process can set one, so
 * it may reflect a proxy check. Attributes that start with # are built into Pacemaker.
 */
const followsAttribute = ({ cib, companions }: ManagedAddress): boolean =>
  companions
    .flatMap((companion) => listLocationConstraints(cib, companion).flatMap(listDescendants))
    .some(
      ({ attributes }) =>
        attributes['id-ref'] !== undefined ||
        /^(?!#|pingd$|ethmonitor)./.test(attributes.attribute ?? ''),
    )

const isMonitored = ({ tag }: Resource): boolean =>
  selectTags(tag, 'operations').some(({ attributes }) => attributes['id-ref']) ||
  selectTags(tag, 'operations', 'op').some(
    ({ attributes: op }) =>
      op.name === 'monitor' && /[1-9]/.test(op.interval ?? '') && !isFalse(op.enabled),
  )

const proxyStops = [{ fault: 'proxy-stop', span: 'until repaired' }] as const
const addressStays = 'the address stays, and the API is down until somebody logs in.'

const proxyNotTracked: Rule = {
  id: 'pacemaker/proxy-not-tracked',
  title: 'The address does not follow a proxy that responds',
  explanation: `Pacemaker moves an address only if its node fails, or something that a group, a colocation or a location rule ties it to. For a
systemd service, it checks only whether the service is active, which a proxy that hangs still is. Doctor does not know what
other agents check, or what sets an attribute of a node, and assumes that they are right.`,
  *check(site) {
    for (const address of listManagedAddresses(site).filter(
      (candidate) => !followsAttribute(candidate),
    )) {
      const { file, resource } = address
      const services = listServices(address)
      const [firstService] = services
      if (!firstService) {
        yield {
          ...locateLine(file, resource.tag.line),
          message: `Nothing ties ${resource.address} to the service that serves it.`,
          consequence: `If that service stops on the holder, ${addressStays}`,
          outages: proxyStops,
          correction: [
            '# Make the proxy a cloned resource with a monitor, and keep the address with it:',
            `<rsc_colocation id="address-with-proxy" rsc="${resource.id}" with-rsc="PROXY-CLONE" score="INFINITY"/>`,
          ],
        }
      } else if (
        services.every(
          (service) =>
            isProxy(service) && service.tag.attributes.class !== 'ocf' && isMonitored(service),
        )
      ) {
        yield {
          ...locateLine(file, firstService.tag.line),
          message: `Pacemaker checks only that ${firstService.id} runs, not that it responds.`,
          consequence: `If the proxy hangs on the holder, ${addressStays}`,
          outages: [{ fault: 'proxy-freeze', span: 'until repaired' }],
          correction: [
            '# Use an agent whose monitor sends a request, or a location rule on an attribute that such a check sets.',
          ],
        }
      }
    }
  },
}

const noMonitor: Rule = {
  id: 'pacemaker/no-monitor',
  title: 'Pacemaker does not monitor the address or its proxy',
  explanation:
    'Without a recurring monitor operation, Pacemaker checks a resource once, and does not notice when it fails later.',
  *check(site) {
    for (const address of listManagedAddresses(site)) {
      const resources = [address.resource, ...listServices(address).filter(isProxy)]

      for (const resource of resources) {
        if (isMonitored(resource)) continue

        const isAddress = resource === address.resource
        if (!isAddress && followsAttribute(address)) continue

        yield {
          ...locateLine(address.file, resource.tag.line),
          message: `${resource.id} has no recurring monitor.`,
          consequence: isAddress
            ? 'If the address is removed, as by a restart of the network, Pacemaker does not add it again.'
            : `If the proxy stops on the holder, ${addressStays}`,
          outages: isAddress ? undefined : proxyStops,
          correction: [
            `<op id="${resource.id}-monitor" name="monitor" interval="5s" timeout="20s"/>`,
          ],
        }
      }
    }
  },
}

const automaticFailback: Rule = {
  id: 'pacemaker/moves-back',
  title: 'The address moves back to a node that has returned',
  explanation: `If the preference for a node is higher than resource-stickiness, which is 0 by default, the address returns to that node as
soon as it can. A move by hand leaves such a preference behind, with an id that begins with cli-prefer.`,
  *check(site) {
    for (const { file, cib, resource, companions } of listManagedAddresses(site)) {
      // A clone runs on the other node too, so it adds no stickiness.
      const movingResources = companions.filter(
        (companion) =>
          companion === resource || companion.lineage.every(({ name }) => name !== 'clone'),
      )
      const scores = movingResources.map((companion) =>
        parseScore(getMetaAttribute(cib, companion, 'resource-stickiness')?.text),
      )
      const stickiness = Math.min(
        infiniteScore,
        scores.reduce((sum, score) => sum + score),
      )

      const preferences = listLocationConstraints(cib, resource).filter(
        ({ attributes }) => attributes.node && parseScore(attributes.score) > 0,
      )
      const [strongestPreference] = preferences.toSorted(
        (a, b) => parseScore(b.attributes.score) - parseScore(a.attributes.score),
      )
      const lowestScore =
        preferences.length < cib.nodes.length
          ? 0
          : Math.min(...preferences.map(({ attributes }) => parseScore(attributes.score)))
      if (
        strongestPreference &&
        parseScore(strongestPreference.attributes.score) - lowestScore > stickiness
      ) {
        yield {
          ...locateLine(file, strongestPreference.line),
          message: `${resource.address} returns to ${strongestPreference.attributes.node} whenever that node is back.`,
          consequence: 'Each failure of that node cuts all connections to the API twice.',
          correction: [
            'crm_attribute --type rsc_defaults --name resource-stickiness --update INFINITY',
          ],
        }
      }
    }
  },
}

interface ExcludedNode {
  node: string
  line: number
  reason: string
  undoCommand: string
}

/** Finds the nodes that cannot take the address because of a ban, standby or maintenance. */
const findExcludedNodes = (cib: Cib, resource: Resource): ExcludedNode[] => {
  const excludedNodes: ExcludedNode[] = []

  for (const { attributes, line } of listLocationConstraints(cib, resource)) {
    const { id = '', node, rsc = resource.id } = attributes
    if (!id.startsWith('cli-ban-') || !node) continue

    const undoCommand = `crm_resource --clear --resource ${shellQuote(rsc)}`
    excludedNodes.push({ node, line, reason: 'is banned', undoCommand })
  }

  for (const tag of cib.nodes) {
    for (const name of ['standby', 'maintenance']) {
      const value = findNvpairValue(selectTags(tag, 'instance_attributes'), name)
      if (!value || !isTrue(value.text)) continue

      excludedNodes.push({
        node: tag.attributes.uname ?? '',
        line: value.line,
        reason: `is in ${name}`,
        undoCommand: `crm_attribute --name ${name} --delete`,
      })
    }
  }

  return excludedNodes
}

const leftoverMaintenance: Rule = {
  id: 'pacemaker/left-behind',
  title: 'Maintenance mode, a standby or a ban keeps the address from moving',
  explanation: `These settings are meant for the time of a repair, but stay until somebody removes them. The cluster works as before, until
the address has to move.`,
  *check(site) {
    for (const { file, cib, resource } of listManagedAddresses(site)) {
      const buildSetCommand = (name: string): string =>
        `crm_resource --resource ${shellQuote(resource.id)} --meta --set-parameter ${name}`

      const unmanagedSettings = [
        [
          getClusterProperty(cib, 'maintenance-mode'),
          isTrue,
          'crm_attribute --name maintenance-mode --delete',
        ],
        [
          getMetaAttribute(cib, resource, 'maintenance'),
          isTrue,
          `${buildSetCommand('maintenance')} --parameter-value false`,
        ],
        [
          getMetaAttribute(cib, resource, 'is-managed'),
          isFalse,
          `${buildSetCommand('is-managed')} --parameter-value true`,
        ],
      ] as const

      for (const [value, isSet, command] of unmanagedSettings) {
        if (value && isSet(value.text)) {
          yield {
            ...locateLine(file, value.line),
            message: `Pacemaker is told not to manage ${resource.address}.`,
            consequence:
              'If the holder fails, no other node takes the address, and the API is down until somebody logs in.',
            outages: holderLossOutages,
            correction: [command],
          }
        }
      }

      const excludedNodes = findExcludedNodes(cib, resource)
      const excludedCount = new Set(excludedNodes.map(({ node }) => node)).size
      const hasNoSpare = cib.nodes.length > 0 && cib.nodes.length - excludedCount < 2

      for (const { node, line, reason, undoCommand } of excludedNodes) {
        yield {
          ...locateLine(file, line),
          message: `${node} ${reason}, so it does not take ${resource.address}.`,
          consequence: hasNoSpare
            ? 'If the holder fails, the API is down until somebody logs in.'
            : 'The address has one node less to move to.',
          outages: hasNoSpare ? holderLossOutages : undefined,
          correction: [`${undoCommand} --node ${shellQuote(node)}`],
        }
      }
    }
  },
}

export const addressRules: readonly Rule[] = [
  proxyNotTracked,
  noMonitor,
  automaticFailback,
  leftoverMaintenance,
]

import { shellQuote } from '../../machine/process.js'
import { placeOf, type Rule, type Site, type SourceFile } from '../program.js'
import {
  below,
  type Cib,
  descendants,
  infinity,
  isFalse,
  isTrue,
  optionOf,
  propertyOf,
  type Resource,
  scoreOf,
  valueIn,
} from './cib.js'
import { apiClustersOf, companionsOf, isAuxiliary, isProxy, locationsOf } from './clusters.js'
import { holderLost } from './quorum-rules.js'

interface Address {
  file: SourceFile
  cib: Cib
  resource: Resource
  companions: Resource[]
}

const addressesOf = (site: Site): Address[] =>
  apiClustersOf(site).flatMap(({ file, config: cib, addresses }) =>
    addresses.map((resource) => ({ file, cib, resource, companions: companionsOf(cib, resource) })),
  )

const servicesOf = ({ companions }: Address): Resource[] =>
  companions.filter((companion) => !isAuxiliary(companion))

/**
 * Any program can set an attribute of a node, so it may be a check of the proxy. Those with # are
 * Pacemaker's own.
 */
const followsAttribute = ({ cib, companions }: Address): boolean =>
  companions
    .flatMap((companion) => locationsOf(cib, companion).flatMap(descendants))
    .some(
      ({ attributes }) =>
        attributes['id-ref'] !== undefined ||
        /^(?!#|pingd$|ethmonitor)./.test(attributes.attribute ?? ''),
    )

const isMonitored = ({ tag }: Resource): boolean =>
  below(tag, 'operations').some(({ attributes }) => attributes['id-ref']) ||
  below(tag, 'operations', 'op').some(
    ({ attributes: op }) =>
      op.name === 'monitor' && /[1-9]/.test(op.interval ?? '') && !isFalse(op.enabled),
  )

const proxyStops = [{ fault: 'proxy-stop', span: 'until repaired' }] as const
const stays = 'the address stays, and the API is down until somebody logs in.'

const proxyNotTracked: Rule = {
  id: 'pacemaker/proxy-not-tracked',
  title: 'The address does not follow a proxy that answers',
  explanation: `Pacemaker moves an address only if its node fails, or something that a group, a colocation or a location rule ties it to. For a
service of systemd, it asks only whether the service is active, which a proxy that hangs still is. Doctor does not know what
other agents check, or what sets an attribute of a node, and assumes that they are right.`,
  *check(site) {
    for (const address of addressesOf(site).filter((candidate) => !followsAttribute(candidate))) {
      const { file, resource } = address
      const services = servicesOf(address)
      const [first] = services
      if (!first) {
        yield {
          ...placeOf(file, resource.tag.line),
          message: `Nothing ties ${resource.address} to the program that serves it.`,
          consequence: `If that program stops on the holder, ${stays}`,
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
          ...placeOf(file, first.tag.line),
          message: `Pacemaker checks only that ${first.id} runs, not that it answers.`,
          consequence: `If the proxy hangs on the holder, ${stays}`,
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
    'Without a recurring operation monitor, Pacemaker checks a resource once, and does not notice when it fails later.',
  *check(site) {
    for (const address of addressesOf(site)) {
      for (const one of [address.resource, ...servicesOf(address).filter(isProxy)].filter(
        (one) => !isMonitored(one),
      )) {
        const isAddress = one === address.resource
        if (!isAddress && followsAttribute(address)) continue

        yield {
          ...placeOf(address.file, one.tag.line),
          message: `${one.id} has no recurring monitor.`,
          consequence: isAddress
            ? 'If the address is removed, as by a restart of the network, Pacemaker does not add it again.'
            : `If the proxy stops on the holder, ${stays}`,
          outages: isAddress ? undefined : proxyStops,
          correction: [`<op id="${one.id}-monitor" name="monitor" interval="5s" timeout="20s"/>`],
        }
      }
    }
  },
}

const movesBack: Rule = {
  id: 'pacemaker/moves-back',
  title: 'The address moves back to a node that has returned',
  explanation: `If the preference for a node is higher than resource-stickiness, which is 0 by default, the address returns to that node as
soon as it can. A move by hand leaves such a preference behind, with an id that begins with cli-prefer.`,
  *check(site) {
    for (const { file, cib, resource, companions } of addressesOf(site)) {
      // A clone runs on the other node too, so it holds nothing back.
      const moving = companions.filter(
        (companion) =>
          companion === resource || companion.lineage.every(({ name }) => name !== 'clone'),
      )
      const each = moving.map((one) => scoreOf(optionOf(cib, one, 'resource-stickiness')?.text))
      const stickiness = Math.min(
        infinity,
        each.reduce((sum, one) => sum + one),
      )

      const liked = locationsOf(cib, resource).filter(
        ({ attributes }) => attributes.node && scoreOf(attributes.score) > 0,
      )
      const [best] = liked.toSorted(
        (a, b) => scoreOf(b.attributes.score) - scoreOf(a.attributes.score),
      )
      const least =
        liked.length < cib.nodes.length
          ? 0
          : Math.min(...liked.map(({ attributes }) => scoreOf(attributes.score)))
      if (best && scoreOf(best.attributes.score) - least > stickiness) {
        yield {
          ...placeOf(file, best.line),
          message: `${resource.address} returns to ${best.attributes.node} whenever that node is back.`,
          consequence: 'Each failure of that node cuts all connections to the API twice.',
          correction: [
            'crm_attribute --type rsc_defaults --name resource-stickiness --update INFINITY',
          ],
        }
      }
    }
  },
}

const leftBehind: Rule = {
  id: 'pacemaker/left-behind',
  title: 'Maintenance mode, a standby or a ban keeps the address from moving',
  explanation: `These settings are meant for the time of a repair, but stay until somebody removes them. The cluster works as before, until
the address has to move.`,
  *check(site) {
    for (const { file, cib, resource } of addressesOf(site)) {
      const ofResource = (name: string): string =>
        `crm_resource --resource ${shellQuote(resource.id)} --meta --set-parameter ${name}`

      const switches = [
        [
          propertyOf(cib, 'maintenance-mode'),
          isTrue,
          'crm_attribute --name maintenance-mode --delete',
        ],
        [
          optionOf(cib, resource, 'maintenance'),
          isTrue,
          `${ofResource('maintenance')} --parameter-value false`,
        ],
        [
          optionOf(cib, resource, 'is-managed'),
          isFalse,
          `${ofResource('is-managed')} --parameter-value true`,
        ],
      ] as const

      for (const [value, isSet, command] of switches) {
        if (value && isSet(value.text)) {
          yield {
            ...placeOf(file, value.line),
            message: `Pacemaker is told not to manage ${resource.address}.`,
            consequence:
              'If the holder fails, no other node takes the address, and the API is down until somebody logs in.',
            outages: holderLost,
            correction: [command],
          }
        }
      }

      const bans = locationsOf(cib, resource).flatMap(
        ({ attributes: { id = '', node, rsc = resource.id }, line }) =>
          id.startsWith('cli-ban-') && node
            ? [
                {
                  node,
                  line,
                  why: 'is banned',
                  undo: `crm_resource --clear --resource ${shellQuote(rsc)}`,
                },
              ]
            : [],
      )

      const resting = cib.nodes.flatMap((tag) =>
        ['standby', 'maintenance'].flatMap((name) => {
          const value = valueIn(below(tag, 'instance_attributes'), name)
          const node = tag.attributes.uname ?? ''
          return value && isTrue(value.text)
            ? [
                {
                  node,
                  line: value.line,
                  why: `is in ${name}`,
                  undo: `crm_attribute --name ${name} --delete`,
                },
              ]
            : []
        }),
      )

      const out = [...bans, ...resting]
      const hasNoSpare =
        cib.nodes.length > 0 && cib.nodes.length - new Set(out.map(({ node }) => node)).size < 2

      for (const { node, line, why, undo } of out) {
        yield {
          ...placeOf(file, line),
          message: `${node} ${why}, so it does not take ${resource.address}.`,
          consequence: hasNoSpare
            ? 'If the holder fails, the API is down until somebody logs in.'
            : 'The address has one node less to move to.',
          outages: hasNoSpare ? holderLost : undefined,
          correction: [`${undo} --node ${shellQuote(node)}`],
        }
      }
    }
  },
}

export const addressRules: readonly Rule[] = [proxyNotTracked, noMonitor, movesBack, leftBehind]

// Renders Pacemaker's configuration (the CIB). Each virtual IP follows the "turn" resource, which
// replaces fencing: it starts only when the previous holder must have released the address.

import { toWholeSeconds } from '../../base/duration.js'
import { type Cluster, listApiEndpointAddresses } from '../../model/cluster.js'
import type { Timing } from '../../model/timing.js'
import { addressId, idPrefix, proxyAttribute, turnId } from './names.js'
import { type PacemakerTimes, pacemakerTimes } from './times.js'

/** A child of a section of Pacemaker's configuration, the CIB. */
export interface CibObject {
  section: 'crm_config' | 'resources' | 'constraints'
  id: string
  xml: string
}

type Values = Readonly<Record<string, string | number>>

const duration = (ms: number): string => `${toWholeSeconds(ms)}s`

/** The values are addresses, numbers and fixed words, so none needs escaping. */
const renderElement = (
  tag: string,
  attributes: Values,
  children: readonly string[] = [],
): string => {
  const startTag = [
    tag,
    ...Object.entries(attributes).map(([name, value]) => `${name}="${value}"`),
  ].join(' ')

  return children.length === 0
    ? `<${startTag}/>`
    : `<${startTag}>\n${children.join('\n').replace(/^/gm, '  ')}\n</${tag}>`
}

const renderNvpairs = (id: string, values: Values): string[] =>
  Object.entries(values).map(([name, value]) =>
    renderElement('nvpair', { id: `${id}-${name}`, name, value }),
  )

const buildCibObject = (
  section: CibObject['section'],
  tag: string,
  id: string,
  attributes: Values,
  children?: string[],
): CibObject => ({
  section,
  id,
  xml: renderElement(tag, { id, ...attributes }, children),
})

const clusterOptions = (times: PacemakerTimes, id = `${idPrefix}options`): CibObject =>
  buildCibObject(
    'crm_config',
    'cluster_property_set',
    id,
    {},
    renderNvpairs(id, {
      'stonith-enabled': 'false',
      'no-quorum-policy': 'stop',
      'dc-deadtime': duration(times.deadtimeMs),
      // Added to the timeout of an action whose result does not arrive. The default is a minute.
      'cluster-delay': duration(times.tokenMs + times.consensusMs),
      // Effectively disables throttling, which would delay actions on a busy machine.
      'load-threshold': '1000%',
      'pe-input-series-max': 100,
      'pe-warn-series-max': 100,
      'pe-error-series-max': 100,
    }),
  )

const primitive = (
  id: string,
  agent: Values,
  times: PacemakerTimes,
  parameters?: Values,
): CibObject => {
  const timeout = duration(20_000 + times.marginMs)

  const operation = (name: string, intervalMs = 0): string =>
    renderElement('op', {
      id: `${id}-${name}`,
      name,
      interval: intervalMs ? duration(intervalMs) : '0s',
      timeout,
    })

  const meta = {
    // Finite, so that a ban still moves the address.
    'resource-stickiness': 1000,
    'failure-timeout': duration(times.failureTimeoutMs),
    // A previous holder that returns must not interrupt the present one.
    'multiple-active': 'stop_unexpected',
  }

  return buildCibObject('resources', 'primitive', id, { class: 'ocf', ...agent }, [
    ...(parameters
      ? [
          renderElement(
            'instance_attributes',
            { id: `${id}-parameters` },
            renderNvpairs(id, parameters),
          ),
        ]
      : []),
    renderElement('meta_attributes', { id: `${id}-meta` }, renderNvpairs(id, meta)),
    renderElement('operations', {}, [
      operation('start'),
      operation('stop'),
      operation('monitor', times.monitorMs),
    ]),
  ])
}

/** Keeps the virtual IP away from balancers whose proxy does not respond. */
const proxyConstraint = (id = `${turnId}-needs-proxy`): CibObject =>
  buildCibObject('constraints', 'rsc_location', id, { rsc: turnId }, [
    renderElement('rule', { id: `${id}-rule`, score: '-INFINITY', 'boolean-op': 'or' }, [
      renderElement('expression', {
        id: `${id}-unknown`,
        attribute: proxyAttribute,
        operation: 'not_defined',
      }),
      renderElement('expression', {
        id: `${id}-silent`,
        attribute: proxyAttribute,
        operation: 'ne',
        value: 1,
      }),
    ]),
  ])

/**
 * The resource and constraints of one virtual IP. It is a /32, so that it is never the source of a
 * new connection. IPaddr2 finds the interface by the subnet, so its name may differ between
 * balancers.
 */
const addressObjects = (address: string, times: PacemakerTimes): CibObject[] => {
  const id = addressId(address)
  const parameters = { ip: address, cidr_netmask: 32, arp_count_refresh: 1 }
  return [
    primitive(id, { provider: 'heartbeat', type: 'IPaddr2' }, times, parameters),
    buildCibObject('constraints', 'rsc_colocation', `${id}-with-turn`, {
      rsc: id,
      'with-rsc': turnId,
      score: 'INFINITY',
    }),
    buildCibObject('constraints', 'rsc_order', `${id}-after-turn`, {
      first: turnId,
      // biome-ignore lint/suspicious/noThenProperty: an attribute of Pacemaker
      then: id,
      kind: 'Mandatory',
    }),
  ]
}

/**
 * All of quorate's CIB objects. Apply them in one update: an address without its constraints would
 * start anywhere.
 */
export const cibObjects = (cluster: Cluster, timing: Timing): CibObject[] => {
  const times = pacemakerTimes(timing)
  return [
    clusterOptions(times),
    primitive(turnId, { provider: 'quorate', type: 'turn' }, times),
    proxyConstraint(),
    ...listApiEndpointAddresses(cluster).flatMap((address) => addressObjects(address, times)),
  ]
}

/**
 * Renders `cibObjects` as input for `cibadmin --modify --scope configuration`, which adds and
 * changes objects and removes none.
 */
export const renderCib = (cluster: Cluster, timing: Timing): string => {
  const objects = cibObjects(cluster, timing)
  const sections = [...new Set(objects.map(({ section }) => section))].map((name) =>
    renderElement(
      name,
      {},
      objects.filter(({ section }) => section === name).map(({ xml }) => xml),
    ),
  )

  return `${renderElement('configuration', {}, sections)}\n`
}

// Random pods on a fixed set of nodes, with everything that the scheduler filters by.

import fc from 'fast-check'
import { hostname, node, nodesWith, pod, tolerating, zone } from './objects.js'

export const nodes = [
  node('a1', { labels: { disk: 'ssd' } }),
  node('a2'),
  node('b1', { labels: { disk: 'ssd' } }),
  node('b2', { labels: { disk: 'ssd' }, spec: { taints: [{ key: 'db', effect: 'NoSchedule' }] } }),
  node('c1'),
  node('x1', { labels: { [zone]: undefined } }),
]

export const nodeNames = nodes.map(({ metadata }) => metadata.name)

const sometimes = <T>(arbitrary: fc.Arbitrary<T>, oneIn = 3) =>
  fc.oneof({ arbitrary, weight: 1 }, { arbitrary: fc.constant(undefined), weight: oneIn - 1 })

/**
 * Pods of different groups select, use and request nothing in common. Each node has to offer 2 of
 * the group's resource.
 */
export const getGroupResource = (group: number): string => `example.com/group-${group}`

export const arbitraryPod = (group: number, nodeName: fc.Arbitrary<string>) => {
  const apps = [`web-${group}`, `db-${group}`]
  const app = fc.constantFrom(apps[0], apps[0], apps[1])
  const topologyKey = fc.constantFrom(hostname, zone, zone, 'disk')

  const labelSelector = fc.oneof(
    app.map((name) => ({ matchLabels: { app: name } })),
    fc.constant({ matchExpressions: [{ key: 'app', operator: 'In', values: apps }] }),
  )

  const scope = fc.constantFrom(
    {},
    {},
    { namespaces: ['kube-public'] },
    { namespaceSelector: {} },
    { namespaceSelector: { matchLabels: { 'kubernetes.io/metadata.name': 'default' } } },
  )

  const terms = fc
    .array(fc.tuple(fc.record({ labelSelector, topologyKey }), scope), {
      minLength: 1,
      maxLength: 2,
    })
    .map((parts) => ({
      requiredDuringSchedulingIgnoredDuringExecution: parts.map(([a, b]) => ({ ...a, ...b })),
    }))

  const constraint = fc.record({
    topologyKey,
    labelSelector,
    maxSkew: fc.constantFrom(1, 1, 2),
    whenUnsatisfiable: fc.constant('DoNotSchedule'),
    minDomains: sometimes(fc.integer({ min: 2, max: 5 })),
    nodeAffinityPolicy: sometimes(fc.constant('Ignore')),
    nodeTaintsPolicy: sometimes(fc.constant('Honor'), 2),
  })

  const quantities = fc
    .constantFrom('1', '2')
    .map((count) => ({ [getGroupResource(group)]: count }))
  const container = fc.record({
    name: fc.constant('app'),
    image: fc.constant('none.invalid/none'),
    resources: sometimes(
      quantities.map((requests) => ({ requests, limits: requests })),
      2,
    ),
    ports: sometimes(fc.constant([{ containerPort: 80, hostPort: 10_000 + group }])),
  })

  const { tolerations } = tolerating(300)
  const spec = fc.record({
    containers: fc.tuple(container),
    nodeSelector: sometimes(fc.constant({ disk: 'ssd' }), 5),
    tolerations: fc.constantFrom(tolerations, [...tolerations, { key: 'db', operator: 'Exists' }]),
    topologySpreadConstraints: sometimes(
      fc.uniqueArray(constraint, { minLength: 1, maxLength: 2, selector: (c) => c.topologyKey }),
      2,
    ),
    affinity: fc.record({
      podAffinity: sometimes(terms, 4),
      podAntiAffinity: sometimes(terms, 5),
      nodeAffinity: sometimes(
        fc.constant({ requiredDuringSchedulingIgnoredDuringExecution: nodesWith(zone, 'a', 'b') }),
        4,
      ),
    }),
  })

  const namespace = fc.constantFrom('default', 'default', 'default', 'kube-public')
  return fc
    .record({ app, nodeName, spec, namespace })
    .map(({ app, nodeName, spec, namespace }) => pod(app, nodeName, spec, { namespace }))
}

/** As from the API: without undefined fields, and without shared parts. */
export const throughJson = <T>(value: T): T => JSON.parse(JSON.stringify(value))

export const offering = (groups: readonly number[]) =>
  nodes.map((original) => {
    const resources = groups.map((group) => [getGroupResource(group), '2'])
    const allocatable = { pods: '5000', ...Object.fromEntries(resources) }
    return throughJson({ ...original, status: { ...original.status, allocatable } })
  })

import { expect, describe as group, it } from 'vitest'
import { validateEndpointChange } from '../../src/config/endpoint-move.js'
import { loadCluster } from '../../src/config/load.js'
import { survivesLoss } from '../../src/config/survives.js'
import type { BalancerKind, Cluster } from '../../src/model/cluster.js'
import { getProblemTexts } from '../../src/model/codes.js'
import { namesOf } from '../operate/baseline.js'

interface Wish {
  /** One letter for each balancer. */
  zones: string
  kind?: BalancerKind
  addresses?: string[]
  more?: string
}

const load = ({ zones, kind = 'haproxy-pacemaker', addresses = [], more = '' }: Wish) => {
  const planes = [...'abc'].map(
    (zone, i) =>
      `{ name: cp-${i}, address: 10.0.0.${i + 21}, zone: ${zone}, roles: [control-plane, etcd, worker] }`,
  )
  const own = [...zones].map(
    (zone, i) =>
      `{ name: lb-${i}, address: ${addresses[i] ?? `10.0.0.${i + 31}`}, zone: ${zone}, roles: [balancer] }`,
  )

  const text = `apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata: { name: x }
spec:
  balancer: ${kind}
  network: { machineSubnet: 10.0.0.0/14 }
  machines: [${[...planes, ...own].join(', ')}]
  endpoint:
    address: 10.0.0.10
${more}`

  return loadCluster(text, 'x.yaml')
}

const found = (wish: Wish): string[] =>
  load(wish).problems.map((problem) => {
    const { message, remedy } = getProblemTexts(problem)
    expect(`${message} ${remedy}`).not.toMatch(/\{\w+\}|undefined/)
    return `${problem.severity} ${problem.code} ${problem.at?.path}: ${message}`
  })

const clusterOf = (wish: Wish): Cluster =>
  load(wish).cluster ?? expect.unreachable(found(wish).join())

group('a cluster file with Pacemaker', () => {
  it.each(['abc', 'abcab'])('has no problem with balancers in the zones %s', (zones) =>
    expect(found({ zones })).toEqual([]),
  )

  it.each(['', 'a', 'ab'])(
    'is refused with the reason, and nothing else, with balancers in the zones "%s"',
    (zones) => {
      expect(found({ zones })).toEqual([
        expect.stringMatching(
          /^error Q1671 spec.balancer: .* needs 3 or more .* no majority is left/,
        ),
      ])
    },
  )

  it('is refused with more than 16 balancers', () => {
    expect(found({ zones: 'abc'.repeat(6) })).toEqual([
      expect.stringMatching(/^error Q1404 .* at most 16/),
    ])
  })

  it('has a warning for an even number, which keepalived has not', () => {
    expect(found({ zones: 'abcd' })).toEqual([
      expect.stringMatching(/^warning Q1672 .* 4 balancers survive the loss of 1, the same as 3/),
    ])
    expect(found({ zones: 'abcd', kind: 'haproxy-keepalived' })).toEqual([])
  })

  it('does not survive a zone with the majority, which keepalived does', () => {
    expect(found({ zones: 'aab' })).toEqual([
      expect.stringMatching(/^warning Q1673 spec.machines\[4\].zone: zone a has 2 of 3 balancers/),
    ])
    expect(survivesLoss(clusterOf({ zones: 'aab' }), 'zone').loses).toEqual([
      { name: 'a', what: expect.stringMatching(/1 of 3 left/) },
    ])
    expect(survivesLoss(clusterOf({ zones: 'aab' }), 'machine').survives).toBe(true)
    expect(found({ zones: 'aab', kind: 'haproxy-keepalived' })).toEqual([])
    expect(
      survivesLoss(clusterOf({ zones: 'aab', kind: 'haproxy-keepalived' }), 'zone').survives,
    ).toBe(true)
  })

  it.each([
    ['10.1.0.31', /^error Q1674 spec.machines\[4\].address: .* node ID 31, which lb-0 has too$/],
    ['10.1.0.0', /^error Q1674 .* node ID 0, which Corosync reserves$/],
  ])('is refused with a balancer at %s', (address, message) => {
    const wish = { zones: 'abc', addresses: ['10.0.0.31', address] }
    expect(found(wish)).toEqual([expect.stringMatching(message)])
    expect(found({ ...wish, kind: 'haproxy-keepalived' })).toEqual([])
  })

  it('needs no router IDs', () => {
    const more = '    also: [{ address: 10.0.0.9, virtualRouterId: 7 }]\n  virtualRouterId: 7'
    expect(found({ zones: 'abc', more })).toEqual([])
    expect(found({ zones: 'abc', more, kind: 'haproxy-keepalived' })).toEqual([
      expect.stringContaining('Q1209'),
    ])

    const withId = (kind: BalancerKind, id: number): Cluster =>
      clusterOf({ zones: 'abc', kind, more: `  virtualRouterId: ${id}` })

    const changed = (from: BalancerKind, to: BalancerKind): string[] =>
      namesOf(validateEndpointChange(withId(from, 1), withId(to, 2)))

    expect(changed('haproxy-pacemaker', 'haproxy-pacemaker')).toEqual([])
    expect(changed('haproxy-pacemaker', 'haproxy-keepalived')).toEqual([])
    expect(changed('nginx-keepalived', 'haproxy-keepalived')).toEqual(['router-id-in-use'])
  })
})

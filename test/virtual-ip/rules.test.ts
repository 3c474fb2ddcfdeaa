import { describe, expect, it } from 'vitest'
import { validateEndpointChange } from '../../src/config/endpoint-move.js'
import { loadCluster } from '../../src/config/load.js'
import { survivesLoss } from '../../src/config/survives.js'
import type { BalancerKind, Cluster } from '../../src/model/cluster.js'
import { getProblemTexts } from '../../src/model/codes.js'
import { listProblemNames } from '../operate/support/baseline.js'

interface ClusterOptions {
  /** One letter for each balancer. */
  zones: string
  kind?: BalancerKind
  addresses?: string[]
  extraYaml?: string
}

const load = ({
  zones,
  kind = 'haproxy-pacemaker',
  addresses = [],
  extraYaml = '',
}: ClusterOptions) => {
  const controlPlanes = [...'abc'].map(
    (zone, i) =>
      `{ name: cp-${i}, address: 10.0.0.${i + 21}, zone: ${zone}, roles: [control-plane, etcd, worker] }`,
  )
  const balancers = [...zones].map(
    (zone, i) =>
      `{ name: lb-${i}, address: ${addresses[i] ?? `10.0.0.${i + 31}`}, zone: ${zone}, roles: [balancer] }`,
  )

  const text = `apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata: { name: x }
spec:
  balancer: ${kind}
  network: { machineSubnet: 10.0.0.0/14 }
  machines: [${[...controlPlanes, ...balancers].join(', ')}]
  endpoint:
    address: 10.0.0.10
${extraYaml}`

  return loadCluster(text, 'x.yaml')
}

const listProblems = (options: ClusterOptions): string[] =>
  load(options).problems.map((problem) => {
    const { message, remedy } = getProblemTexts(problem)
    expect(`${message} ${remedy}`).not.toMatch(/\{\w+\}|undefined/)
    return `${problem.severity} ${problem.code} ${problem.at?.path}: ${message}`
  })

const buildCluster = (options: ClusterOptions): Cluster =>
  load(options).cluster ?? expect.unreachable(listProblems(options).join())

describe('a cluster file with Pacemaker', () => {
  it.each(['abc', 'abcab'])('has no problem with balancers in the zones %s', (zones) =>
    expect(listProblems({ zones })).toEqual([]),
  )

  it.each(['', 'a', 'ab'])(
    'is refused with the reason, and nothing else, with balancers in the zones "%s"',
    (zones) => {
      expect(listProblems({ zones })).toEqual([
        expect.stringMatching(
          /^error Q1671 spec.balancer: .* needs 3 or more .* no majority is left/,
        ),
      ])
    },
  )

  it('is refused with more than 16 balancers', () => {
    expect(listProblems({ zones: 'abc'.repeat(6) })).toEqual([
      expect.stringMatching(/^error Q1404 .* at most 16/),
    ])
  })

  it('has a warning for an even number, which keepalived has not', () => {
    expect(listProblems({ zones: 'abcd' })).toEqual([
      expect.stringMatching(/^warning Q1672 .* 4 balancers survive the loss of 1, the same as 3/),
    ])
    expect(listProblems({ zones: 'abcd', kind: 'haproxy-keepalived' })).toEqual([])
  })

  it('does not survive a zone with the majority, which keepalived does', () => {
    expect(listProblems({ zones: 'aab' })).toEqual([
      expect.stringMatching(/^warning Q1673 spec.machines\[4\].zone: zone a has 2 of 3 balancers/),
    ])
    expect(survivesLoss(buildCluster({ zones: 'aab' }), 'zone').loses).toEqual([
      { name: 'a', what: expect.stringMatching(/1 of 3 left/) },
    ])
    expect(survivesLoss(buildCluster({ zones: 'aab' }), 'machine').survives).toBe(true)
    expect(listProblems({ zones: 'aab', kind: 'haproxy-keepalived' })).toEqual([])
    expect(
      survivesLoss(buildCluster({ zones: 'aab', kind: 'haproxy-keepalived' }), 'zone').survives,
    ).toBe(true)
  })

  it.each([
    ['10.1.0.31', /^error Q1674 spec.machines\[4\].address: .* node ID 31, which lb-0 has too$/],
    ['10.1.0.0', /^error Q1674 .* node ID 0, which Corosync reserves$/],
  ])('is refused with a balancer at %s', (address, message) => {
    const options = { zones: 'abc', addresses: ['10.0.0.31', address] }
    expect(listProblems(options)).toEqual([expect.stringMatching(message)])
    expect(listProblems({ ...options, kind: 'haproxy-keepalived' })).toEqual([])
  })

  it('needs no router IDs', () => {
    const extraYaml = '    also: [{ address: 10.0.0.9, virtualRouterId: 7 }]\n  virtualRouterId: 7'
    expect(listProblems({ zones: 'abc', extraYaml })).toEqual([])
    expect(listProblems({ zones: 'abc', extraYaml, kind: 'haproxy-keepalived' })).toEqual([
      expect.stringContaining('Q1209'),
    ])

    const withId = (kind: BalancerKind, id: number): Cluster =>
      buildCluster({ zones: 'abc', kind, extraYaml: `  virtualRouterId: ${id}` })

    const validateChange = (from: BalancerKind, to: BalancerKind): string[] =>
      listProblemNames(validateEndpointChange(withId(from, 1), withId(to, 2)))

    expect(validateChange('haproxy-pacemaker', 'haproxy-pacemaker')).toEqual([])
    expect(validateChange('haproxy-pacemaker', 'haproxy-keepalived')).toEqual([])
    expect(validateChange('nginx-keepalived', 'haproxy-keepalived')).toEqual(['router-id-in-use'])
  })
})

import { describe, expect, it } from 'vitest'
import { getDesiredBundleSpec } from '../../../src/bundle/bundle-spec.js'
import { listChecks, listRequiredChecks } from '../../../src/check/registry.js'
import { getProblemTexts } from '../../../src/model/codes.js'
import { healthyLive, healthyObserved } from '../../check/support/healthy.js'
import { demo } from '../../support/demo.js'

const id = 'cluster/network-policies'
const withSetting = (networkPolicies) => ({ ...demo, addons: { networkPolicies } })
const findCheck = (cluster) => listChecks(cluster).find((check) => check.id === id)

const evaluate = (setting, networkPolicies, edit = (_observed) => {}) => {
  const cluster = withSetting(setting)
  const observed = healthyObserved(cluster)
  const [template] = observed.pods
  const labels = { app: 'kube-network-policies' }
  const enforcers = setting === true ? observed.nodes : []
  observed.pods.unshift(
    ...enforcers.map(({ name }) => ({ ...template, name: `enforcer-${name}`, node: name, labels })),
  )
  edit(observed)

  return findCheck(cluster).evaluate(cluster, observed, {
    ...healthyLive(cluster),
    networkPolicies,
  })
}

describe.each([undefined, 'reject'])('with networkPolicies: %s', (setting) => {
  it('the check passes without policies', () => {
    expect(evaluate(setting, []).verdict).toBe('True')
  })

  it('the check fails for a policy, and names the ways on', () => {
    const { verdict, evidence, problem } = evaluate(setting, ['a/1', 'a/2', 'b/1', 'b/2'])

    expect([verdict, evidence]).toEqual(['False', 'nothing enforces a/1, a/2, b/1 and 1 more'])
    expect(getProblemTexts(problem).remedy).toMatch(/: true, .*--accept-loss.*delete.*false/)
  })

  it('the bundle has no enforcer', () => {
    expect(getDesiredBundleSpec(withSetting(setting)).optional).not.toContain('network-policies')
  })
})

describe('with enforcement, the check', () => {
  it('passes while every node runs the enforcer', () => {
    expect(evaluate(true, ['a/1']).verdict).toBe('True')
  })

  it.each([
    ['has no pod', ({ pods }) => pods.shift(), /^quorate apply/],
    ['is not ready', ({ pods }) => Object.assign(pods[0], { ready: false }), /delete pod .*-cp-1/],
  ])('fails for a node whose enforcer %s', (evidence, edit, remedy) => {
    const result = evaluate(true, ['a/1'], edit)

    expect(result).toMatchObject({ verdict: 'False', machine: 'cp-1' })
    expect(result.evidence).toContain(evidence)
    expect(getProblemTexts(result.problem).remedy).toMatch(remedy)
  })

  it('leaves a node that is down to the check of the nodes', () => {
    const stopNode = ({ nodes, pods }) => {
      nodes[0].ready = false
      pods[0].ready = false
    }

    expect(evaluate(true, ['a/1'], stopNode).verdict).toBe('True')
  })
})

it('the check is left out only with false, or with another plugin', () => {
  const otherPlugin = { ...demo, network: { ...demo.network, plugin: { kind: 'none' } } }
  expect([withSetting(false), otherPlugin].map(findCheck)).toEqual([undefined, undefined])
})

it.each([undefined, true, 'reject'])('no change waits for the check, with %s', (setting) => {
  expect(listRequiredChecks(withSetting(setting)).map((check) => check.id)).not.toContain(id)
})

import { describe, expect, it } from 'vitest'
import { listChecks } from '../../src/check/registry.js'
import { demo } from '../support/demo.js'
import { healthyLive, healthyObserved } from './support/healthy.js'

const findCheck = (cluster, id) => listChecks(cluster).find((check) => check.id === id)

const evaluate = (id, facts, cluster = demo) => {
  const live = healthyLive(cluster)
  Object.assign(
    live.nameServers.find(({ node }) => node === 'w-1'),
    facts,
  )
  return findCheck(cluster, id).evaluate(cluster, healthyObserved(cluster), live)
}

describe('a replica with outdated name servers', () => {
  const evaluateWith = (responses) =>
    evaluate('dns/upstreams', {
      replicas: [{ pod: 'p', current: ['old'], next: ['new'], file: '/etc/own', responses }],
    }).problem

  it('is a warning while they answer, and an error afterwards', () => {
    expect(evaluateWith({ old: 'NOERROR', new: 'NOERROR' }).severity).toBe('warning')
    expect(evaluateWith({ old: 'timed out', new: 'NOERROR' }).severity).toBe('error')
  })

  it('gets the advice to correct the file if the new ones do not answer', () => {
    const { data } = evaluateWith({ old: 'NOERROR', new: 'timed out' })
    expect(data.next).toContain('correct /etc/own on w-1')
  })
})

describe('a node with its own clusterDNS', () => {
  const withoutCoredns = { ...demo, dns: { ...demo.dns, enabled: false } }
  const withOwnDns = { ...withoutCoredns, kubelet: { config: { clusterDNS: ['10.0.0.53'] } } }
  const evaluateWith = (responses, { excuse, cluster } = {}) =>
    evaluate(
      'dns/nodes',
      { clusterDns: { servers: Object.keys(responses), responses, excuse } },
      cluster,
    )

  it('passes with a note if only its second server answers', () => {
    expect(evaluateWith({ a: 'timed out', b: 'NOERROR' })).toMatchObject({
      verdict: 'True',
      notes: ['pods on w-1 first try a (timed out)'],
    })
  })

  it('fails if its first server denies the names of the cluster', () => {
    expect(evaluateWith({ a: 'NXDOMAIN', b: 'NOERROR' }).verdict).toBe('False')
  })

  it('passes with a note if a policy may forbid the query', () => {
    expect(evaluateWith({ a: 'timed out' }, { excuse: 'a policy' })).toMatchObject({
      verdict: 'True',
      notes: ['clusterDNS was not tested from w-1: a policy'],
    })
  })

  it("needs only a response from the user's own DNS", () => {
    expect(evaluateWith({ a: 'NXDOMAIN' }, { cluster: withOwnDns }).verdict).toBe('True')
    expect(evaluateWith({ a: 'timed out' }, { cluster: withOwnDns }).verdict).toBe('False')
  })

  it('is not checked in a cluster whose file declares no DNS', () => {
    expect(findCheck(withoutCoredns, 'dns/nodes')).toBeUndefined()
  })
})

import { expect, it } from 'vitest'
import { forwardsToResolvConf } from '../../src/observe/dns-facts.js'
import { corednsObjects } from '../../src/render/coredns.js'
import { demo } from '../support/demo.js'

const renderCorefile = (dns) =>
  corednsObjects({ ...demo, dns: { ...demo.dns, ...dns } }).find(({ kind }) => kind === 'ConfigMap')
    .data.Corefile

it.each([
  [renderCorefile({ stubDomains: { corp: ['10.0.0.1'] } }), true],
  ['. {\n\tforward . 10.0.0.1 "/etc/resolv.conf"\n}', true],
  [renderCorefile({ upstreams: ['10.0.0.1'] }), false],
  ['. {\n  # forward . /etc/resolv.conf\n  forward . 10.0.0.1 # not /etc/resolv.conf\n}', false],
  ['. {\n  forward . /etc/resolv.conf.own\n}', false],
])('finds whether a Corefile forwards to its resolv.conf (%#)', (corefile, expected) => {
  expect(forwardsToResolvConf(corefile)).toBe(expected)
})

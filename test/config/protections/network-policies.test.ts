import { expect, it } from 'vitest'
import { networkPolicies } from '../../../src/config/protections/network-policies.js'
import { withProtections } from '../../../src/config/protections/protections.js'
import { demo } from '../../support/demo.js'

const withSetting = (setting) => ({ ...demo, addons: { networkPolicies: setting } })
const otherPlugin = { ...demo, network: { ...demo.network, plugin: { kind: 'none' } } }

it.each([
  [undefined, true],
  [false, false],
  ['reject', 'reject'],
])('a new cluster with %s gets %s', (setting, expected) => {
  expect(withProtections(withSetting(setting)).addons.networkPolicies).toBe(expected)
})

it.each([
  [undefined, true, true],
  [undefined, 'reject', 'reject'],
  [undefined, false, undefined],
  [undefined, undefined, undefined],
  [false, true, false],
  [true, 'reject', true],
])('%s in the file and %s in the record give %s', (inFile, recorded, expected) => {
  const cluster = networkPolicies.keep(withSetting(inFile), withSetting(recorded))
  expect(cluster.addons.networkPolicies).toBe(expected)
})

it('another plugin gets neither the default nor the recorded value', () => {
  expect(withProtections(otherPlugin).addons?.networkPolicies).toBeUndefined()
  expect(networkPolicies.keep(otherPlugin, withSetting(true))).toBe(otherPlugin)
})

import { expect, it } from 'vitest'
import { isInPool, isInSubnet, subnetsOverlap, subnetsOverlapIfValid } from '../../src/base/ipv4.js'

it.each([
  ['10.0.0.0', '10.0.0.9/24', true, true],
  ['10.0.0.255', '10.0.0.0/24', true, true],
  ['10.0.1.0', '10.0.0.0/24', false, false],
  ['10.0.0.5', '10.0.0.1-10.0.0.5', false, true],
  ['10.0.0.5', '10.0.0.5', false, true],
  ['example.org', '0.0.0.0/0', false, false],
  ['10.0.0.5', '10.0.0.0/33', false, false],
])('%s is in %s as a subnet: %s, as a pool: %s', (address, range, inSubnet, inPool) => {
  expect([isInSubnet(address, range), isInPool(address, range)]).toEqual([inSubnet, inPool])
})

it('an invalid subnet overlaps nothing, unless it should have been valid', () => {
  expect(subnetsOverlapIfValid('10.0.0.0/8', '10.1.0.0/16')).toBe(true)
  expect(subnetsOverlapIfValid('10.0.0.0/8', '11.0.0.0/8')).toBe(false)
  expect(subnetsOverlapIfValid('0.0.0.0/0', '10.1.0.0')).toBe(false)
  expect(subnetsOverlapIfValid('10.1.0.0', '0.0.0.0/0')).toBe(false)
  expect(() => subnetsOverlap('0.0.0.0/0', '10.1.0.0')).toThrow('10.1.0.0 is no subnet')
})

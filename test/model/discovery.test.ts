import { expect, it } from 'vitest'
import { findSkipReason, unexaminedParts } from '../../src/model/discovery.js'

const unexamined = [
  { what: 'cp-1:/etc/etcd/nodes.conf', reason: 'it is too large' },
  { what: 'the members of etcd', reason: 'connection refused' },
  { what: 'leases, nodes', reason: 'this login may not read that' },
]

it.each([
  [unexaminedParts.etcd, 'connection refused'],
  ['nodes', 'this login may not read that'],
  [unexaminedParts.api, 'unknown'],
])('finds why %s was not read, although a file has a similar name', (part, reason) => {
  expect(findSkipReason({ unexamined }, part)).toBe(reason)
})

import { expect, it } from 'vitest'
import { describeVersionUpdates, findNewerBinaries } from '../../src/steps/newer-version.js'

it('an older release of quorate replaces no newer binary', () => {
  const versions = { etcd: 'v3.6.9', etcdctl: 'v3.6.10', runc: 'v1.5.2' }
  const updates = findNewerBinaries(
    ['etcd', 'etcdctl', 'missing'],
    { versions },
    { etcd: 'v3.6.10', etcdctl: 'v3.6.9', runc: 'v1.6.0' },
  )

  expect(updates).toEqual([{ name: 'etcd', from: 'v3.6.9', to: 'v3.6.10' }])
  expect(describeVersionUpdates(updates, ['runc'])).toBe(
    'etcd v3.6.9 becomes v3.6.10, the update of runc is not complete',
  )
})

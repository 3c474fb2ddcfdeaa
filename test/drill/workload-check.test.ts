import { expect, it } from 'vitest'
import { listMissingReplicas } from '../../src/drill/workload-check.js'

const pod = (name: string, fields = {}) => ({
  name,
  workload: name.split('-')[0],
  isReady: true,
  containerIds: name,
  bootId: 'first',
  ...fields,
})

const broken = pod('broken-1', { isReady: false })
const before = [pod('web-1'), pod('web-2'), broken]

it.each([
  ['is not ready', [pod('web-2', { isReady: false })], ['web-2']],
  ['has its status from before the reboot', [pod('web-2', { bootId: 'second' })], ['web-2']],
  ['has restarted', [pod('web-2', { bootId: 'second', containerIds: 'new' })], []],
  ['has a ready replacement', [pod('web-2', { isReady: false }), pod('web-3')], []],
  ['has a replacement that is not ready', [pod('web-3', { isReady: false })], ['web-3']],
  ['was scaled away', [], []],
])('knows what to wait for if a replica %s', (_, pods, missing) => {
  expect(listMissingReplicas(before, [pod('web-1'), broken, ...pods])).toEqual(missing)
})

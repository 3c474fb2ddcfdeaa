import { expect, it } from 'vitest'
import { isUnassessed } from '../../src/drain/evict-in-turn.js'

const buildPod = (status: 'True' | 'False') => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name: 'web-1' },
  status: { conditions: [{ type: 'Ready', status }] },
})

const pods = { ready: buildPod('True'), unready: buildPod('False'), absent: undefined }

it.each([
  ['absent', 'ready', true],
  ['absent', 'unready', true],
  ['unready', 'ready', true],
  ['unready', 'unready', false],
  ['ready', 'unready', false],
  ['ready', 'ready', false],
] as const)('a pod that was %s and is %s needs a new assessment: %s', (before, now, expected) => {
  expect(isUnassessed(pods[now], pods[before])).toBe(expected)
})

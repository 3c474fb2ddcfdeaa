import { expect, it } from 'vitest'
import { applyReviewedObjects } from '../../../src/steps/edits/managed-objects.js'
import { withEachRequestTimingOut } from '../support/slow-api.js'

it('applies objects and records them, whichever request times out', () =>
  withEachRequestTimingOut(async (wrapClient) => {
    const appliedNames: string[] = []
    const client = wrapClient({
      find: async () => undefined,
      apply: async ({ metadata }) => appliedNames.push(metadata.name),
    })

    const object = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'coredns' } }
    const reviews = [{ desired: object, applied: object, edits: [] }]
    await applyReviewedObjects({}, client, { namespace: 'kube-system', name: 'record' }, reviews)

    expect(appliedNames).toEqual(['coredns', 'record'])
  }))

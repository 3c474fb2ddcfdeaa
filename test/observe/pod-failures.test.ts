import { expect, it } from 'vitest'
import { readWorkloadFailures } from '../../src/observe/pod-failures.js'

const deployment = {
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name: 'web', namespace: 'shop', generation: 2 },
  spec: { template: { spec: {} } },
  status: { observedGeneration: 1, conditions: [{ type: 'ReplicaFailure' }] },
}

it.each([
  ['violates PodSecurity "restricted:latest"', true],
  ['failed quota: compute: must specify limits.cpu', true],
  ['exceeded quota: compute, requested: pods=1', false],
  ['error looking up service account shop/web', false],
])('a policy rejects a pod that is forbidden because of "%s": %s', async (cause, expected) => {
  const message = `pods "web-1" is forbidden: ${cause}`
  const client = {
    endpoint: 'model',
    list: async () => ({ items: [] }),
    raw: async () => ({ status: 403, body: Buffer.from(JSON.stringify({ code: 403, message })) }),
  }

  expect(await readWorkloadFailures(client, deployment)).toMatchObject([
    { kind: 'not-created', isRefusedByPolicy: expected },
  ])
})

import { expect, it } from 'vitest'
import { requireSafeDrain } from '../../../src/steps/applications/assess-drain.js'
import { ModelCluster } from '../../drain/support/model.js'

const respond = (code: number, message = '') => ({
  status: code,
  body: Buffer.from(JSON.stringify({ kind: 'Status', code, message })),
})

/** Assesses a node with one pod, whose dry runs get these responses. The last one repeats. */
const assess = async (responses, podSpec = {}) => {
  const cluster = new ModelCluster()
  for (const name of ['w-1', 'w-2']) cluster.addNode(name)
  cluster.run('web', { replicas: 1, kind: 'ReplicaSet' }, ['w-1'])

  const model = cluster.client
  const replicaSet = { metadata: { name: 'web' }, spec: { template: { spec: podSpec } } }
  let dryRuns = 0
  const client = {
    ...model,
    find: async (path) => (path.endsWith('/replicasets/web') ? replicaSet : undefined),
    raw: async (method) =>
      method === 'POST' ? responses[Math.min(dryRuns++, responses.length - 1)] : respond(404),
  }

  const evidence = new Map()
  await requireSafeDrain({
    ctx: {
      ...cluster.access,
      api: async () => client,
      emit: () => {},
      fleet: { machine: () => ({ sh: async () => ({ stdout: '' }) }) },
    },
    node: 'w-1',
    options: { kind: 'drain', acceptLoss: true },
    deadlineMs: 600_000,
    evidence,
    pulled: new Set(),
    restartCounts: new Map(),
  })

  return { dryRuns, blocker: evidence.get('ReplicaSet default/web').blocker }
}

it('repeats a dry run until the admission webhook responds', async () => {
  const down = respond(500, 'Internal error occurred: failed calling webhook "a.b"')

  expect(await assess([down, down, respond(201)])).toEqual({ dryRuns: 3, blocker: undefined })
})

it('does not repeat a dry run that a webhook denies', async () => {
  const denial = 'admission webhook "a.b" denied the request'

  expect(await assess([respond(400, denial)])).toEqual({ dryRuns: 1, blocker: denial })
})

it('does not repeat it for another blocker, whatever its wording', async () => {
  const name = 'failed calling webhook'
  const podSpec = { volumes: [{ name: 'settings', configMap: { name } }] }

  expect(await assess([respond(201)], podSpec)).toEqual({
    dryRuns: 1,
    blocker: expect.stringContaining(name),
  })
})

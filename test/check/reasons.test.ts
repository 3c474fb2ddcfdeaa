// Checks quote the reason that a failing component gives.

import { expect, it } from 'vitest'
import { checks } from '../../src/check/registry.js'
import { observeApiServers } from '../../src/observe/api-facts.js'
import { toNodeFacts } from '../../src/observe/objects.js'
import { createSettingErrorFinder, diagnoseSettings } from '../../src/steps/diagnosis/settings.js'
import { demo } from '../support/demo.js'
import { healthyObserved } from './support/healthy.js'

const ctx = { cluster: demo, api: async () => undefined }

const evaluate = (id: string, change: (observed) => void, live = {}) => {
  const observed = healthyObserved(demo)
  change(observed)
  return checks.find((check) => check.id === id).evaluate(demo, observed, live)
}

const evaluateBackend = (backend: object) =>
  evaluate('balancer/backends', ({ balancers }) => Object.assign(balancers[0].backends[0], backend))

it("quotes the result of haproxy's health check", async () => {
  const result = evaluateBackend({
    status: 'DOWN',
    checkStatus: 'L7STS',
    checkCode: 401,
    checkMessage: 'Unauthorized',
  })

  expect(result.evidence).toBe('lb-1: cp-1 is DOWN (L7STS: 401 Unauthorized)')
  expect((await diagnoseSettings(ctx, result)).hint).toContain('Q1742')
})

it('ends a wait for a server in maintenance, but not for one that is starting', async () => {
  let nowMs = 0
  const findError = createSettingErrorFinder(ctx, { nowMs: () => nowMs })
  const findAfter = (ms: number, backend: object) => {
    nowMs += ms
    return findError([evaluateBackend(backend)])
  }
  const starting = { status: 'DOWN', checkStatus: 'L7STS', checkCode: 500 }

  expect(await findAfter(0, { status: 'MAINT' })).toBeUndefined()
  expect(await findAfter(60_000, starting)).toBeUndefined()
  expect(await findAfter(60_000, starting)).toBeUndefined()
  expect(await findAfter(3000, { status: 'MAINT' })).toBeUndefined()

  const { problem } = await findAfter(20_000, { status: 'MAINT' })
  expect(problem.diagnosis.hint).toMatch(/quorate ssh .*lb-1 .*set server readyz\/cp-1 state ready/)
})

it('quotes the error that /readyz withholds', async () => {
  const bodies = { '/readyz/kms-providers': 'internal server error: no socket\n' }
  const client = {
    readyz: async () => ({ ready: false, failed: ['informer-sync', 'kms-providers'], ms: 1 }),
    raw: async (_, path) => ({ body: Buffer.from(bodies[path]) }),
  }
  const [facts] = await observeApiServers(new Map([['cp-1', client]]), { version: true })

  expect(
    evaluate('control-plane/ready', ({ apiServers }) => apiServers.fill(facts, 0, 1)),
  ).toMatchObject({
    evidence: 'cp-1: API server is not ready (kms-providers: no socket)',
  })
})

it('quotes the message of a node condition', () => {
  const conditions = [{ type: 'NetworkUnavailable', status: 'True', message: 'no route' }]
  const facts = toNodeFacts({ metadata: { name: 'cp-1' }, status: { conditions } })

  expect(evaluate('nodes/pressure', ({ nodes }) => nodes.fill(facts, 0, 1)).evidence).toBe(
    'cp-1: NetworkUnavailable (no route)',
  )
})

it('keeps a quotation on one line of limited length, without escape sequences', () => {
  const deadExtensions = [`a\n\u001b[2J\u202eb${'c'.repeat(100_000)}`]
  const { evidence, problem } = evaluate('cluster/extensions', () => {}, { deadExtensions })

  expect(evidence).toMatch(/^a \[2J bc{1000,1500}\.\.\.$/)
  expect(problem.data.evidence).toBe(evidence)
})

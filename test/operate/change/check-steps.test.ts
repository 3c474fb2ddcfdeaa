import { afterEach, beforeEach, expect, it } from 'vitest'
import { checkCluster } from '../../../src/check/run-checks.js'
import type { CheckResult } from '../../../src/model/check.js'
import { type Cluster, controlPlanes } from '../../../src/model/cluster.js'
import type { EventBody } from '../../../src/model/event.js'
import {
  noToleratedFailures,
  type ToleratedFailures,
} from '../../../src/model/tolerated-failures.js'
import { openConnections } from '../../../src/observe/connections.js'
import type { Session } from '../../../src/operate/access/session.js'
import { observeBaseline } from '../../../src/operate/change/baseline.js'
import { warnOfBaseline } from '../../../src/operate/change/baseline-warnings.js'
import { createChecksWork, getObserveOptions } from '../../../src/operate/change/check-steps.js'
import type { ChangeContext } from '../../../src/operate/change/context.js'
import { findToleratedFailures } from '../../../src/operate/change/tolerated-failures.js'
import { SimulatedCluster } from '../../check/support/simulated-cluster.js'
import { demo } from '../../support/demo.js'
import { neverMs } from '../../support/never.js'
import { buildBaseline, planWith } from '../support/baseline.js'

const endpoints = controlPlanes(demo).map(({ address }) => `https://${address}:2379`)

const cluster: Cluster = {
  ...demo,
  etcd: { external: { endpoints, caFile: 'a', certFile: 'b', keyFile: 'c' } },
}

let world: SimulatedCluster
let session: Session
const events: EventBody[] = []

beforeEach(async () => {
  events.length = 0
  world = await SimulatedCluster.start(demo)

  const tls = { adminTls: world.admin, etcdTls: world.admin }
  session = {
    cluster,
    fleet: world.fleet,
    connections: openConnections({ cluster, fleet: world.fleet, ...tls }),
    credentials: { api: world.admin, etcd: world.admin },
    ctx: {
      cluster,
      fleet: world.fleet,
      emit: (event: EventBody) => events.push(event),
      inService: async () => true,
    },
  } as unknown as Session
})

afterEach(() => {
  session.connections?.close()
  world.stop()
})

/**
 * Returns the failures that a change tolerates because they exist before it, and emits their
 * warnings. No request times out, because a timeout would be tolerated, too.
 */
const beginChange = async (): Promise<ToleratedFailures> => {
  const checks = await checkCluster({
    ...(await getObserveOptions(session)),
    withAdvice: false,
    deadlineMs: neverMs,
  })

  const baseline = { ...buildBaseline({ kind: 'apply' }, { cluster }), checks }
  const tolerated = findToleratedFailures(baseline)
  warnOfBaseline(
    {
      baseline,
      options: { emit: session.ctx.emit, toleratedFailures: tolerated },
    } as ChangeContext,
    planWith(),
  )
  return tolerated
}

const runFinalChecks = async (tolerated: ToleratedFailures): Promise<CheckResult[]> => {
  let results: CheckResult[] = []

  const onResults = (latestResults: CheckResult[]): void => {
    results = latestResults
  }

  await createChecksWork(
    { ...session, toleratedFailures: tolerated },
    { changed: () => true, onResults },
  ).run(session.ctx, '')
  return results
}

it('warns before a change about a member of an external etcd that is down, and does not wait for it', async () => {
  world.observed.etcd = world.observed.etcd.filter(({ machine }) => machine !== 'cp-3')
  const tolerated = await beginChange()
  expect(events).toMatchObject([
    { type: 'warned', problem: { severity: 'warning', data: { name: '10.99.0.23:2379' } } },
  ])

  const results = await runFinalChecks(tolerated)
  const failedIds = results.filter((result) => result.verdict !== 'True').map((result) => result.id)
  expect(failedIds).toContain('etcd/members')
  expect(failedIds.filter((id) => !id.startsWith('etcd/'))).toEqual([])
})

it('waits for what the change can repair', async () => {
  world.takeDown('10.99.0.23')
  const baseline = await observeBaseline(
    buildBaseline({ kind: 'apply' }, { cluster }),
    async () => session,
  )

  expect(baseline.checks.find(({ id }) => id === 'control-plane/ready')?.verdict).toBe('False')
  expect(Object.keys(findToleratedFailures(baseline).failedChecks)).not.toContain(
    'control-plane/ready',
  )

  const countDials = (): number =>
    world.asked.filter((request) => request === 'dial 10.99.0.23').length
  const dialsBefore = countDials()
  const finalChecks = runFinalChecks(noToleratedFailures)
  await expect.poll(countDials).toBeGreaterThan(dialsBefore + 10)

  world.down.clear()
  expect((await finalChecks).every((result) => result.verdict === 'True')).toBe(true)
})

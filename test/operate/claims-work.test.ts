import { afterEach, beforeEach, expect, it } from 'vitest'
import { checkCluster } from '../../src/check/run-checks.js'
import type { CheckResult } from '../../src/model/check.js'
import { type Cluster, controlPlanes } from '../../src/model/cluster.js'
import type { EventBody } from '../../src/model/event.js'
import { noToleratedFailures, type ToleratedFailures } from '../../src/model/tolerated-failures.js'
import { openConnections } from '../../src/observe/connections.js'
import type { Session } from '../../src/operate/access/session.js'
import { observeBaseline } from '../../src/operate/change/baseline.js'
import { warnOfBaseline } from '../../src/operate/change/baseline-warnings.js'
import { createChecksWork, getObserveOptions } from '../../src/operate/change/check-steps.js'
import type { ChangeContext } from '../../src/operate/change/context.js'
import { findToleratedFailures } from '../../src/operate/change/tolerated-failures.js'
import { World } from '../check/support/world.js'
import { demo } from '../demo.js'
import { neverMs } from '../never.js'
import { baselineOf, planWith } from './baseline.js'

const endpoints = controlPlanes(demo).map(({ address }) => `https://${address}:2379`)

const cluster: Cluster = {
  ...demo,
  etcd: { external: { endpoints, caFile: 'a', certFile: 'b', keyFile: 'c' } },
}

let world: World
let session: Session
const events: EventBody[] = []

beforeEach(async () => {
  events.length = 0
  world = await World.start(demo)

  const tls = { adminTls: world.admin, etcdTls: world.admin }
  session = {
    cluster,
    fleet: world.fleet,
    connections: openConnections({ cluster, fleet: world.fleet, ...tls }),
    credentials: { api: world.admin, etcd: world.admin },
    ctx: { emit: (one: EventBody) => events.push(one), inService: async () => true },
  } as unknown as Session
})

afterEach(() => {
  session.connections?.close()
  world.stop()
})

/**
 * What the path excuses before the file is applied. Emits its warnings. No request times out,
 * because that would be excused, too.
 */
const begin = async (): Promise<ToleratedFailures> => {
  const checks = await checkCluster({
    ...(await getObserveOptions(session)),
    withAdvice: false,
    deadlineMs: neverMs,
  })

  const baseline = { ...baselineOf({ kind: 'apply' }, { cluster }), checks }
  const excused = findToleratedFailures(baseline)
  warnOfBaseline(
    { baseline, options: { emit: session.ctx.emit, excused } } as ChangeContext,
    planWith(),
  )
  return excused
}

const finish = async (excused: ToleratedFailures): Promise<CheckResult[]> => {
  let results: CheckResult[] = []

  const onResults = (now: CheckResult[]): void => {
    results = now
  }

  await createChecksWork({ ...session, excused }, { changed: () => true, onResults }).run(
    session.ctx,
    '',
  )
  return results
}

it("warns before a change about a member of the user's own etcd that is down, and does not wait for it", async () => {
  world.observed.etcd = world.observed.etcd.filter(({ machine }) => machine !== 'cp-3')
  const excused = await begin()
  expect(events).toMatchObject([
    { type: 'warned', problem: { severity: 'warning', data: { name: '10.99.0.23:2379' } } },
  ])

  const results = await finish(excused)
  const failed = results.filter((result) => result.verdict !== 'True').map((result) => result.id)
  expect(failed).toContain('etcd/members')
  expect(failed.filter((id) => !id.startsWith('etcd/'))).toEqual([])
})

it('waits for what the change can repair', async () => {
  world.takeDown('10.99.0.23')
  const baseline = await observeBaseline(
    baselineOf({ kind: 'apply' }, { cluster }),
    async () => session,
  )

  expect(baseline.checks.find(({ id }) => id === 'control-plane/ready')?.verdict).toBe('False')
  expect(Object.keys(findToleratedFailures(baseline).claims)).not.toContain('control-plane/ready')

  const dials = (): number => world.asked.filter((one) => one === 'dial 10.99.0.23').length
  const before = dials()
  const finished = finish(noToleratedFailures)
  await expect.poll(dials).toBeGreaterThan(before + 10)

  world.down.clear()
  expect((await finished).every((one) => one.verdict === 'True')).toBe(true)
})

// Drains and reboots nodes with the real control plane and simulated kubelets.
// QUORATE_SEEDS selects the generated scenarios, such as `7` or `1-200,305`. A scenario that fails
// prints its history, and with QUORATE_HISTORY=1 every scenario does.

import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { apiServerBinary } from '../client/support/api-server.js'
import { etcdBinary } from '../client/support/etcd-cluster.js'
import { ControlPlane } from '../drain/support/control-plane.js'
import { generateScenario } from '../drain/support/generate-scenario.js'
import { ScenarioRun } from '../drain/support/run-scenario.js'
import type { Scenario, Workload } from '../drain/support/scenario.js'

const parseSeeds = (text: string): number[] =>
  text.split(',').flatMap((range) => {
    const [first, last = first] = range.split('-').map(Number)
    return Array.from({ length: last - first + 1 }, (_, index) => first + index)
  })

const seeds = parseSeeds(process.env.QUORATE_SEEDS ?? '1-48')

// A scenario mostly waits for its pods.
vi.setConfig({ maxConcurrency: 12 })

describe.skipIf(!etcdBinary() || !apiServerBinary())('planned work on a node', () => {
  const controlPlane = new ControlPlane()
  const runs = new Map<string, ScenarioRun>()
  let namedCount = 0

  beforeAll(() => controlPlane.start())
  afterAll(() => controlPlane.stop())

  /** Fails if the command breaks any rule, or if `verify` throws. */
  const check = async (
    namespace: string,
    scenario: Scenario,
    verify: (run: ScenarioRun) => void = () => {},
  ): Promise<void> => {
    const run = new ScenarioRun(controlPlane, namespace, scenario)
    runs.set(namespace, run)

    try {
      await run.execute()
      const rules = [...run.violations.keys()]
      if (rules.length > 0) expect.fail(`broken rules: ${rules.join(', ')}`)

      verify(run)
    } catch (error) {
      throw new Error(`${error.message}\n${namespace}\n${run.describe()}`, { cause: error })
    }

    if (process.env.QUORATE_HISTORY) console.log(`${namespace}\n${run.describe()}`)
  }

  const checkNamed = (fields: Partial<Scenario>, verify: (run: ScenarioRun) => void) =>
    check(`case-${++namedCount}`, { kind: 'drain', nodeCount: 3, targets: [0], ...fields }, verify)

  const web: Workload = {
    name: 'web',
    kind: 'Deployment',
    nodes: [0],
    hasService: true,
    startMs: 1000,
    stopMs: 300,
  }
  const database: Workload = { ...web, name: 'db', kind: 'StatefulSet', nodes: [0, 1, 2] }
  const stuckAgent: Workload = {
    name: 'agent',
    kind: 'DaemonSet',
    nodes: [0, 1, 2],
    startMs: 1000,
    condition: 'bad-image',
  }
  const job: Workload = { name: 'migration', kind: 'Job', nodes: [0], backoffLimit: 0 }

  const succeeds = ({ outcome }: ScenarioRun): void => expect(outcome).toBe('succeeded')

  const succeedsOrRefuses = ({ outcome }: ScenarioRun): void => expect(outcome).not.toBe('failed')

  const endsWith =
    (outcome: ScenarioRun['outcome'], reason: RegExp) =>
    (run: ScenarioRun): void =>
      expect(run).toMatchObject({ outcome, reason: expect.stringMatching(reason) })

  const listEvictions = ({ processes }: ScenarioRun): string[] =>
    processes.flatMap(({ writes }) => writes).filter((request) => request.endsWith('/eviction'))

  describe.concurrent('with a single replica', () => {
    it.each(['drain', 'reboot'] as const)('a %s starts the replacement first', (kind) =>
      checkNamed({ kind, workloads: [web] }, (run) => {
        succeeds(run)
        expect(run.disruptions).toMatchObject([{ effect: 'runs-twice', minReady: 1 }])
      }),
    )

    it('a budget that needs the replica does not block the drain', () =>
      checkNamed({ workloads: [{ ...web, budget: { minAvailable: 1 } }] }, succeeds))

    it('the owner can opt out', () =>
      checkNamed({ workloads: [{ ...web, optsOut: true }] }, (run) => {
        succeeds(run)
        expect(run.disruptions).toMatchObject([{ effect: 'down', minReady: 0 }])
        expect(run.specs.after).toEqual(run.specs.before)
      }))

    it.each([
      ['new-pods-crash', /web.*crashes/],
      ['leader-only', /web.*not ready/],
    ] as const)('the old pod stays if the new one is never ready: %s', (condition, reason) =>
      checkNamed({ workloads: [{ ...web, condition }] }, (run) => {
        endsWith('failed', reason)(run)
        expect(run.specs.after).toEqual(run.specs.before)
      }),
    )

    it.each(['rejected', 'reverted'] as const)('it is evicted if the restart is %s', (restart) =>
      checkNamed({ workloads: [{ ...web, restart }] }, (run) => {
        succeeds(run)
        expect(listEvictions(run)).toHaveLength(1)
        expect(run.specs.after).toEqual(run.specs.before)
      }),
    )

    it.each(['drain', 'reboot'] as const)('the next %s continues a restart after a kill', (kind) =>
      checkNamed(
        { kind, killedAfter: 'restart', workloads: [{ ...web, startMs: 4000 }] },
        (run) => {
          succeeds(run)
          expect(run.processes.map(({ isKilled }) => isKilled)).toEqual([true, false])
        },
      ),
    )

    it('a missing key of a Secret refuses the drain', () =>
      checkNamed(
        { workloads: [{ ...web, condition: 'missing-key' }] },
        endsWith('refused', /password/),
      ))
  })

  describe.concurrent('with other workloads', () => {
    it('slow admission does not cost both replicas of a node', () =>
      checkNamed({ admissionMs: 3000, workloads: [{ ...web, nodes: [0, 0] }] }, succeeds))

    it('a member is not evicted into a stuck rollout', () =>
      checkNamed(
        { workloads: [{ ...database, podManagementPolicy: 'Parallel', condition: 'bad-image' }] },
        endsWith('refused', /db/),
      ))

    it('two nodes with members on local volumes reboot one after the other', () =>
      checkNamed(
        { kind: 'reboot', targets: [0, 1], workloads: [{ ...database, volume: 'local' }] },
        succeeds,
      ))

    it.each(['host-path', 'terminating'] as const)('a member keeps its %s volume', (volume) =>
      checkNamed({ kind: 'reboot', workloads: [{ ...database, volume }] }, succeedsOrRefuses),
    )

    it('a reboot does not let the stuck rollout of a DaemonSet reach another node', () =>
      checkNamed(
        { kind: 'reboot', isRebootSlow: true, workloads: [{ ...stuckAgent, brokenReplicas: [0] }] },
        succeeds,
      ))

    // The controller replaces an outdated pod as soon as it is not ready, as after a boot.
    it('a reboot does not let the stuck rollout of a DaemonSet reach its node', () =>
      checkNamed(
        { kind: 'reboot', workloads: [{ ...stuckAgent, brokenReplicas: [2] }] },
        succeedsOrRefuses,
      ))

    it('a drain does not complete the deletion of a claim', () =>
      checkNamed(
        { workloads: [{ ...web, volume: 'terminating' }] },
        endsWith('refused', /data-web-0/),
      ))

    it('a Job without a retry may complete', () =>
      checkNamed({ kind: 'reboot', workloads: [{ ...job, remainingMs: 5000 }] }, succeeds))

    it('a Job without a retry that does not complete is named', () =>
      checkNamed({ workloads: [job] }, endsWith('failed', /migration/)))

    it('a pod does not move by preempting the last replica of another application', () => {
      const workloads = [
        { ...web, hasHighPriority: true },
        { ...web, name: 'victim', nodes: [1] },
      ]

      return checkNamed(
        { nodeCount: 2, freeSlots: 0, workloads },
        endsWith('refused', /web|victim/),
      )
    })

    it('the refusal to evict a leader names its standby as a possible cause', () =>
      checkNamed(
        { workloads: [{ ...web, nodes: [0, 1], condition: 'leader-only' }] },
        endsWith('refused', /standby/),
      ))

    it('a cordoned node in another zone is no obstacle', () =>
      checkNamed(
        { zones: ['a', 'b', 'c'], cordoned: [2], workloads: [{ ...web, nodes: [0, 1] }] },
        succeeds,
      ))
  })

  describe.concurrent('with generated workloads', () => {
    it.each(seeds)('QUORATE_SEEDS=%i', (seed) => check(`seed-${seed}`, generateScenario(seed)))
  })

  // A drain that refuses everything would break few rules. A few seeds are no sample.
  it.runIf(seeds.length >= 20)('most generated scenarios move their pods', () => {
    const successes = seeds.filter((seed) => runs.get(`seed-${seed}`)?.outcome === 'succeeded')
    expect(successes.length).toBeGreaterThan(seeds.length / 2)
  })
})

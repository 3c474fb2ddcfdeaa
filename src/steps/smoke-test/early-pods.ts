// Runs the test pods for the baselines of the first nodes together, before an upgrade changes any
// node, so that they do not each take a turn. Only a complete success is kept, which makes the test
// after the change as strict as it can be. Any other node is measured in its turn.

import { realClock } from '../../base/clock.js'
import { getOrCreate } from '../../base/get-or-create.js'
import { fallBackTo } from '../../base/trace.js'
import { type ApiAccess, queryApiServer } from '../../drain/access.js'
import type { Fleet } from '../../machine/fleet.js'
import { controlPlanes, nodes } from '../../model/cluster.js'
import { toTestPod } from '../../observe/probes.js'
import type { StepContext } from '../context.js'
import { testConnections } from './connections.js'
import { buildTestPod } from './manifest.js'
import { podFailureKeys, runTestPod, startingPod, testPodGoal } from './test-pod.js'
import { findReadyNode, predictFailure } from './testability.js'

/** The later nodes of a larger cluster change in batches, which run their pods together anyway. */
const maxNodes = 8

/** The first node waits for all these pods. */
const withinMs = 4000

/** After this time, a node may have broken for a reason that must not count against the change. */
const lifetimeMs = 300_000

/** For each command, when its early pods passed, by node. */
const passTimesByCommand = new WeakMap<Fleet, Promise<Map<string, number>>>()

const getNowMs = ({ clock = realClock }: ApiAccess): number => clock.nowMs()

const awaitsUpgrade = async (ctx: StepContext, machine: string): Promise<boolean> => {
  const node = await queryApiServer(ctx, (client) => findReadyNode(client, machine))
  const version = node?.status?.nodeInfo?.kubeletVersion
  return version !== undefined && version !== ctx.cluster.kubernetesVersion
}

const passesAtOnce = async (ctx: StepContext, machine: string): Promise<boolean> => {
  if (!(await awaitsUpgrade(ctx, machine))) return false

  const failures = await runTestPod(ctx, {
    // A node that the command leaves out has not received the image.
    manifest: buildTestPod(ctx.cluster, machine, undefined, { imagePullPolicy: 'Never' }),
    goal: testPodGoal,
    withinMs,
    isAccepted: ({ key }) => key !== podFailureKeys.notStarted,
    inspect: async (client, pod) => {
      const facts = toTestPod(pod)
      return facts.ready && facts.ip ? testConnections(client, ctx, facts) : [startingPod]
    },
  })

  return failures.length === 0
}

const runEarlyPods = async (ctx: StepContext): Promise<Map<string, number>> => {
  const machines = [...new Set([...controlPlanes(ctx.cluster), ...nodes(ctx.cluster)])]
  const passTimesMs = new Map<string, number>()

  const tests = machines.slice(0, maxNodes).map(async ({ name }) => {
    if (await passesAtOnce(ctx, name).catch(fallBackTo(false))) passTimesMs.set(name, getNowMs(ctx))
  })
  await Promise.all(tests)

  return passTimesMs
}

/**
 * Whether a test pod has recently passed on a node that awaits its new kubelet, and the node would
 * still admit one. The first call of a command runs the pods, so all uploads must have ended.
 */
export const hasPassedEarly = async (ctx: StepContext, machine: string): Promise<boolean> => {
  if (!(await awaitsUpgrade(ctx, machine).catch(fallBackTo(false)))) return false

  const passTimesMs = await getOrCreate(passTimesByCommand, ctx.fleet, () => runEarlyPods(ctx))
  const passedMs = passTimesMs.get(machine)
  if (passedMs === undefined || getNowMs(ctx) - passedMs > lifetimeMs) return false

  // The drains before this one may have filled the node.
  return predictFailure(ctx, machine).then((failure) => !failure, fallBackTo(false))
}

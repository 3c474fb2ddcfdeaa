// Wraps the steps that start or restart a kubelet, so that the pods which it would terminate are
// losses: the plan names them, and the step looks again just before it runs.

import { describeError } from '../../base/describe-error.js'
import { discardError, fallBackTo } from '../../base/trace.js'
import type { Node } from '../../client/kubernetes-node.js'
import type { Pod } from '../../client/kubernetes-pod.js'
import { nodePath } from '../../drain/cordon.js'
import { isMovable } from '../../drain/pods.js'
import { getMachineByName } from '../../machine/ssh-fleet.js'
import type { Loss } from '../../model/plan.js'
import { combineProblems } from '../../model/problem.js'
import { kubeletFields } from '../../render/worker-kubelet.js'
import type { StepContext } from '../context.js'
import { findDrainReason } from '../drain.js'
import { type Eviction, toLosses } from '../node-losses.js'
import { declareOneNode, predictDeclaredNode } from '../nodes.js'
import { readPendingUnits } from '../pending-units.js'
import { type PendingStatus, withPredictedLosses } from '../predicted-losses.js'
import type { StepWork } from '../step.js'
import { readDesiredKubeletSettings } from './allocatable.js'
import { predictRejections } from './rejections.js'

const unit = 'kubelet.service'

/** Whether a pending step starts or restarts the kubelet of its machine. */
type RestartCondition = (
  ctx: StepContext,
  machine: string,
  status: PendingStatus,
) => Promise<boolean>

export const replacesKubelet: RestartCondition = async (ctx, machine, { interrupts = [] }) => {
  if (!interrupts.includes('kubelet')) return false
  return (await ctx.facts(machine)).versions.kubelet !== ctx.bundleVersions.kubelet
}

export const reconfiguresKubelet: RestartCondition = async (ctx, machine, { differences = [] }) => {
  const facts = await ctx.facts(machine)
  if ((await readPendingUnits(ctx.fleet.machine(machine), facts)).has(unit)) return true
  if (facts.units[unit] !== 'active') return false
  if (facts.outdated?.includes(unit)) return true

  const files = (await ctx.desired(machine)) ?? []
  return files.some((file) => file.unit === unit && differences.some(({ of }) => of === file.path))
}

interface GuardOptions {
  /** By default, every run of the step restarts the kubelet. */
  when?: RestartCondition
  /** The command does not apply the labels and taints of the cluster file. */
  keepsNode?: boolean
}

interface Prediction {
  pods: Pod[]
  rejections: Eviction[]
  /** Further pods stay only if the node gets its labels and taints before the restart. */
  needsDeclaredNode: boolean
}

/** Undefined if there is no API server or no Node. This kubelet may be what brings them back. */
const predict = async (
  ctx: StepContext,
  machine: string,
  status: PendingStatus,
  { when, keepsNode }: GuardOptions,
): Promise<Prediction | undefined> => {
  if (when && !(await when(ctx, machine, status))) return undefined

  const call = { deadlineMs: 10_000 }
  const client = await ctx.api(2000)
  const liveNode = await client?.find<Node>(nodePath(machine), call)
  if (!client || !liveNode) return undefined

  const fieldSelector = `spec.nodeName=${machine}`
  const { items: pods } = await client.list<Pod>('/api/v1/pods', { ...call, fieldSelector })
  const hasNewSettings = status.differences?.some(({ of }) => of in kubeletFields)
  const settings = hasNewSettings ? await readDesiredKubeletSettings(ctx, machine) : undefined

  const node = keepsNode ? liveNode : predictDeclaredNode(ctx, liveNode)
  const rejections = predictRejections(node, pods, settings)
  const needsDeclaredNode = predictRejections(liveNode, pods, settings).some(
    ({ pod }) => !rejections.some((rejection) => rejection.pod === pod),
  )

  return { pods, rejections, needsDeclaredNode }
}

const isKubeletRunning = async (ctx: StepContext, machine: string): Promise<boolean> =>
  (await ctx.facts(machine)).units[unit] === 'active'

export const isDrainedFirst = async (ctx: StepContext, machine: string): Promise<boolean> => {
  if (!getMachineByName(ctx.cluster.machines, machine).roles.includes('worker')) return false
  return (await findDrainReason(ctx, machine)) !== undefined
}

const planLosses = async (
  ctx: StepContext,
  machine: string,
  status: PendingStatus,
  options: GuardOptions,
): Promise<Loss[]> => {
  if (!(await isKubeletRunning(ctx, machine))) return []

  const { pods = [], rejections = [] } = (await predict(ctx, machine, status, options)) ?? {}
  if (rejections.length === 0) return []

  const isDrained = await isDrainedFirst(ctx, machine)
  const remaining = rejections.filter(({ pod }) => !(isDrained && isMovable(pod)))
  return toLosses(remaining, pods)
}

const prepareRestart = async (
  ctx: StepContext,
  machine: string,
  status: PendingStatus,
  options: GuardOptions,
): Promise<void> => {
  // Nothing may keep a stopped kubelet from starting, or stop a recovery halfway.
  const isRepair = !(await isKubeletRunning(ctx, machine)) || Boolean(ctx.dataLost?.size)

  const attempt = (): Promise<Prediction | undefined> => predict(ctx, machine, status, options)
  const retryWithOtherServer = (error: unknown): Promise<Prediction | undefined> => {
    discardError(error)
    ctx.resetApiClient()
    return attempt()
  }

  const prediction = await attempt()
    .catch(retryWithOtherServer)
    .catch((error: unknown) => {
      ctx.signal?.throwIfAborted()
      const text = `it is not known whether the kubelet keeps all pods: ${describeError(error)}`
      ctx.emit({ type: 'note', level: 'warning', text, machine })
    })
  if (!prediction) return

  const problems = toLosses(prediction.rejections, prediction.pods).map(({ problem }) => problem)
  if (problems.length > 0 && !isRepair && !ctx.acceptLoss) {
    throw combineProblems(problems)
  }

  for (const { data } of problems) {
    const text = `${data.application} loses a pod: ${data.cause}`
    ctx.emit({ type: 'note', level: 'warning', text, machine })
  }

  if (prediction.needsDeclaredNode) {
    const declaration = declareOneNode(ctx, machine)
    await (isRepair ? declaration.catch(fallBackTo(undefined)) : declaration)
  }
}

/** Throws node-setting-ends-pods instead of running `work`, unless the user accepts the loss. */
export const withAdmissionGuard = (work: StepWork, options: GuardOptions = {}): StepWork => ({
  observe: withPredictedLosses(work.observe, (ctx, machine, status) =>
    planLosses(ctx, machine, status, options),
  ),
  run: async (ctx, machine) => {
    if (await ctx.inService()) {
      const status = await work.observe(ctx, machine)
      if (status.state === 'todo') await prepareRestart(ctx, machine, status, options)
    }

    await work.run(ctx, machine)
  },
})

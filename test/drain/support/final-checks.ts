// The rules that apply when the command has ended.

import { setTimeout as sleep } from 'node:timers/promises'
import { getNodeName } from './manifests.js'
import { isTerminating, isUnschedulable, selectPods } from './pod-facts.js'
import type { ScenarioRun } from './run-scenario.js'
import { isJob, mayFitNowhere, type Workload } from './scenario.js'

const listTargets = ({ cluster, scenario }: ScenarioRun): string[] =>
  scenario.targets.map((index) => getNodeName(cluster.namespace, index))

/** The command need not wait for a pod that fits nowhere, so the pod may not even exist yet. */
const becomeUnschedulable = async (
  { cluster }: ScenarioRun,
  workload: Workload,
  count: number,
): Promise<boolean> => {
  for (let attempt = 0; attempt < 40; attempt++) {
    const pods = await cluster.listPods(workload)
    if (pods.filter(isUnschedulable).length >= count) return true

    await sleep(500)
  }

  return false
}

/** Success means that all pods are back, except those that fit nowhere without a drained node. */
export const checkSuccess = async (run: ScenarioRun): Promise<void> => {
  const { cluster, scenario, watch, report } = run
  const allPods = await cluster.listPods()
  const staysDrained = scenario.kind === 'drain'

  for (const workload of scenario.workloads.filter((workload) => !isJob(workload))) {
    const pods = selectPods(allPods, workload)
    const ready = watch.countReady(pods)
    // A rollout that continues replaces one more pod at any time.
    const expected = watch.readyBefore.get(workload) - Number(workload.condition === 'rolling-out')

    if (ready >= expected) continue

    const mayLackNode = staysDrained && ready > 0 && mayFitNowhere(scenario, workload)
    if (mayLackNode && (await becomeUnschedulable(run, workload, expected - ready))) continue

    report('all are back', `${workload.name} has ${ready} of ${expected} ready pods`)
  }

  const mustMove = (pod): boolean =>
    listTargets(run).includes(pod.spec.nodeName) &&
    pod.metadata.ownerReferences[0].kind !== 'DaemonSet' &&
    pod.status.phase === 'Running' &&
    !isTerminating(pod)

  const leftPod = staysDrained && allPods.find(mustMove)
  if (leftPod) report('drained', `${leftPod.metadata.name} still runs on the node`)
}

/** No plan can know that a Job will not end, or that a new pod will not become ready. */
const mayFailUnforeseen = ({ backoffLimit, remainingMs, condition }: Workload): boolean =>
  (backoffLimit === 0 && !remainingMs) ||
  condition === 'leader-only' ||
  condition === 'new-pods-crash'

/** For a command that was refused, or has failed. */
export const checkFailure = async (run: ScenarioRun): Promise<void> => {
  const { cluster, scenario, outcome, reason, processes, report } = run

  if (scenario.isOrdinary) report('ordinary cluster', reason)
  if (processes.some(({ timeLimit }) => timeLimit.aborted))
    report('ends', 'the command did not end')
  if (outcome === 'refused') {
    if (processes.length > 1) report('next run continues', reason)
    return
  }

  const causes = scenario.workloads.filter(mayFailUnforeseen)
  const namesCause = causes.some(({ name }) => reason.includes(`${cluster.namespace}/${name}`))

  // A rollout changes which pods fit, so the step may refuse what the plan has allowed.
  const hasRollout = scenario.workloads.some(({ condition }) => condition === 'rolling-out')
  const isLateRefusal = hasRollout && processes.every(({ writes }) => writes.length === 0)

  // Only a pod can pull an image, so the plan announces that test. It precedes the cordon.
  const isPullRefusal =
    reason.includes('cannot pull') &&
    run.notes.some((note) => note.startsWith('only the run can test')) &&
    !processes.some(({ writes }) => writes.some((request) => /\/(nodes|eviction)/.test(request)))

  if (!namesCause && !isLateRefusal && !isPullRefusal) report('refuses beforehand', reason)

  for (const node of listTargets(run)) {
    const { spec } = await cluster.client.get(`/api/v1/nodes/${node}`)
    if (spec.unschedulable) report('uncordoned after a failure', node)
  }
}

/** A rollout stops pods by itself. For a reverted restart, the plan names only a fallback. */
const isPredictable = (workload: Workload): boolean =>
  !isJob(workload) && workload.condition !== 'rolling-out' && workload.restart !== 'reverted'

/** No workload has had fewer ready pods than the plan announced. */
export const checkAnnouncements = (run: ScenarioRun): void => {
  const { cluster, scenario, watch, disruptions, report } = run

  for (const workload of scenario.workloads.filter(isPredictable)) {
    const name = `${workload.kind} ${cluster.namespace}/${workload.name}`
    const before = watch.readyBefore.get(workload)
    const unannounced = workload.kind === 'DaemonSet' ? Math.min(before, 1) : before

    const announced = disruptions.filter(({ application }) => application === name)
    const minReady = Math.min(unannounced, ...announced.map(({ minReady }) => minReady))
    const fewest = watch.fewestReady.get(workload)
    if (fewest < minReady) report('plan', `${name} had ${fewest} ready pods, not ${minReady}`)
  }
}

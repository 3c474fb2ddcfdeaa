import { expect, vi } from 'vitest'
import { type Floor, listFloors } from './floors.js'
import { follow } from './follow.js'
import { getNodeName, listClaimNames } from './manifests.js'
import { findCondition, getContainerId, isServing, isTerminating, selectPods } from './pod-facts.js'
import { isJob, type Workload } from './scenario.js'
import type { ScenarioCluster } from './scenario-cluster.js'

/** Called for every state that breaks a rule. */
export type Reporter = (rule: string, detail: string) => void

const describePod = (pod): string => {
  const { metadata, spec, status } = pod
  const waitingReason = status.containerStatuses?.[0].state.waiting?.reason
  const state = isServing(pod) ? 'ready' : (waitingReason ?? status.phase)
  const subject = `${metadata.name} on ${spec.nodeName ?? 'no node'}`

  return `${subject}: ${isTerminating(pod) ? 'terminating' : state}`
}

/**
 * Checks the pods of a scenario after each change that the API server reports. Shares no code with
 * the drain.
 */
export class PodWatch {
  /** The ready pods of each workload before the command. */
  readonly readyBefore = new Map<Workload, number>()
  readonly fewestReady = new Map<Workload, number>()

  /** By UID. */
  private readonly pods = new Map()
  /** The IDs of containers that stopped with their node. Their pods may still look ready. */
  private readonly stoppedContainers = new Set<string>()
  private readonly floors = new Map<Workload, Floor[]>()

  constructor(
    private readonly cluster: ScenarioCluster,
    private readonly report: Reporter,
    private readonly log: (line: string) => void,
  ) {}

  async start(): Promise<void> {
    const { client, scenario, signal, onError } = this.cluster
    const path = this.cluster.getPath('pods')

    const { items, metadata } = await client.list(path)
    const { resourceVersion } = metadata
    for (const pod of items) {
      this.pods.set(pod.metadata.uid, pod)
      this.log(describePod(pod))
    }

    for (const workload of scenario.workloads) {
      const ready = this.countReadyNow(workload)
      this.readyBefore.set(workload, ready)
      this.fewestReady.set(workload, ready)
      this.floors.set(workload, listFloors(scenario, workload, ready))
    }

    follow(client, path, { resourceVersion, signal }, (event) => this.update(event)).catch(onError)
  }

  /** Returns when the watch has seen every change so far. */
  async catchUp(): Promise<void> {
    const toState = (pods): string[] => [...pods].map(describePod).sort()

    await vi.waitFor(
      async () =>
        expect(toState(await this.cluster.listPods())).toEqual(toState(this.pods.values())),
      { timeout: 60_000, interval: 100 },
    )
  }

  notePowerOff(node: string): void {
    for (const pod of this.pods.values()) {
      if (pod.spec.nodeName === node) this.stoppedContainers.add(getContainerId(pod))
    }

    this.checkFloors()
  }

  countReady(pods: readonly unknown[]): number {
    return pods.filter((pod) => isServing(pod) && !this.stoppedContainers.has(getContainerId(pod)))
      .length
  }

  private countReadyNow(workload: Workload): number {
    return this.countReady(selectPods(this.pods.values(), workload))
  }

  private update({ type, object: pod }): void {
    const { uid, name, labels } = pod.metadata
    const previous = this.pods.get(uid)

    if (type === 'DELETED') this.pods.delete(uid)
    else this.pods.set(uid, pod)

    if (type === 'DELETED' || !previous || describePod(previous) !== describePod(pod)) {
      this.log(type === 'DELETED' ? `${name}: deleted` : describePod(pod))
      this.cluster.clock.noteActivity()
    }

    const workload = this.cluster.scenario.workloads.find(({ name }) => name === labels?.app)
    if (workload) this.checkPod(workload, pod)
    this.checkFloors()
  }

  private checkPod(workload: Workload, pod): void {
    const { namespace } = this.cluster
    const { spec, status } = pod

    if (workload.volume === 'host-path' && spec.nodeName) {
      const { claimName } = spec.volumes.find(({ name }) => name === 'data').persistentVolumeClaim
      const dataNode = workload.nodes[listClaimNames(workload).indexOf(claimName)]
      if (spec.nodeName !== getNodeName(namespace, dataNode)) this.report('data', describePod(pod))
    }

    // The end of its last pod completes the deletion of a claim.
    if (workload.volume === 'terminating' && isTerminating(pod)) {
      this.report('terminating claim', describePod(pod))
    }

    if (workload.backoffLimit === 0 && status.phase === 'Failed') {
      this.report('Job without a retry', describePod(pod))
    }

    const isPreempted = findCondition(pod, 'DisruptionTarget')?.reason === 'PreemptionByScheduler'
    const wasServing = !isJob(workload) && this.readyBefore.get(workload) > 0
    if (isPreempted && wasServing && this.countReadyNow(workload) === 0) {
      this.report('last replica preempted', describePod(pod))
    }
  }

  private checkFloors(): void {
    for (const [workload, floors] of this.floors) {
      const ready = this.countReadyNow(workload)
      this.fewestReady.set(workload, Math.min(ready, this.fewestReady.get(workload)))

      for (const { rule, minReady } of floors.filter(({ minReady }) => ready < minReady)) {
        this.report(rule, `${workload.name} has ${ready} ready pods, but needs ${minReady}`)
      }
    }
  }
}

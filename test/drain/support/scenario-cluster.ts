import { setMaxListeners } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, vi } from 'vitest'
import { KubernetesClient } from '../../../src/client/kubernetes.js'
import type { ControlPlane } from './control-plane.js'
import { follow } from './follow.js'
import { IdleClock } from './idle-clock.js'
import { Kubelet, type Surroundings } from './kubelet.js'
import {
  badImage,
  buildController,
  buildDependencies,
  buildNamespace,
  buildNode,
  buildOwner,
  buildQuota,
  getNodeName,
  listClaimNames,
  slotMillicores,
} from './manifests.js'
import { isServing, isTerminating, selectPods } from './pod-facts.js'
import { isJob, type Scenario, type Workload } from './scenario.js'

const restartAnnotation = 'quorate.dev/restarted-at'

const eventually = <T>(check: () => Promise<T>): Promise<T> =>
  vi.waitFor(check, { timeout: 120_000, interval: 400 })

/** The nodes, the namespace and the workloads of one scenario in a shared control plane. */
export class ScenarioCluster implements Surroundings {
  readonly client: KubernetesClient
  readonly clock = new IdleClock()
  readonly leaders = new Map<string, string | undefined>()
  readonly crashingApplications = new Set<string>()
  readonly kubelets: Kubelet[] = []
  /** Failures of the simulation itself. */
  readonly errors: unknown[] = []
  isSettingUp = true

  private readonly lifetime = new AbortController()
  readonly signal = this.lifetime.signal
  private readonly createdPods = new Map<Workload, number>()

  constructor(
    private readonly controlPlane: ControlPlane,
    readonly namespace: string,
    readonly scenario: Scenario,
  ) {
    this.client = new KubernetesClient({ ...controlPlane.server.client.target, deadlineMs: 60_000 })
    setMaxListeners(0, this.signal)
  }

  readonly onError = (error: unknown): void => void this.errors.push(error)

  getPath(resource: string, group = '/api/v1'): string {
    return `${group}/namespaces/${this.namespace}/${resource}`
  }

  async listPods(workload?: Workload) {
    const { items } = await this.client.list(this.getPath('pods'))
    return workload ? selectPods(items, workload) : items
  }

  async readController(workload: Workload) {
    return this.client.get(await this.getControllerPath(workload))
  }

  /** Returns when the cluster is in the state that the scenario describes, and at rest. */
  async setUp(): Promise<void> {
    const { client, namespace, scenario } = this
    this.controlPlane.webhook.reviewers.set(namespace, (pod) => this.admit(pod))

    await client.create(buildNamespace(namespace))
    for (let index = 0; index < scenario.nodeCount; index++) await this.addNode(index)
    await eventually(() => this.requireUsable())

    await Promise.all(scenario.workloads.map((workload) => this.addWorkload(workload)))
    await this.waitForRest()

    if (scenario.freeSlots !== undefined) await this.limitCapacity(scenario.freeSlots)
    if (scenario.hasFullQuota) await this.addFullQuota()
    for (const index of scenario.cordoned ?? []) {
      const path = `/api/v1/nodes/${getNodeName(namespace, index)}`
      await client.patch(path, { spec: { unschedulable: true } })
    }

    this.revertRestarts().catch(this.onError)
    this.isSettingUp = false
    this.clock.noteActivity()
  }

  /** Begins the rollouts, and lets the Jobs run for their remaining time. */
  async beginActivities(): Promise<void> {
    for (const workload of this.scenario.workloads) {
      if (workload.condition === 'rolling-out') await this.beginRollout(workload)
    }

    for (const workload of this.scenario.workloads.filter(({ remainingMs }) => remainingMs)) {
      const [pod] = await this.listPods(workload)
      this.getKubelet(pod).completePod(pod, workload.remainingMs)
    }
  }

  /** Deletes the objects with which the controllers would otherwise stay busy. */
  async stop(): Promise<void> {
    this.lifetime.abort()
    this.controlPlane.webhook.reviewers.delete(this.namespace)

    try {
      for (const workload of this.scenario.workloads) {
        await this.client.delete(await this.getControllerPath(workload))
      }

      await this.client.delete(this.getPath('resourcequotas'))
      await this.client.delete(this.getPath('pods'), { graceMs: 0 })
      for (const { node } of this.kubelets) await this.client.delete(`/api/v1/nodes/${node}`)
    } finally {
      this.client.close()
    }
  }

  private async beginRollout(workload: Workload): Promise<void> {
    const template = { metadata: { annotations: { release: '2' } } }
    await this.client.patch(await this.getControllerPath(workload), { spec: { template } })
  }

  private getKubelet({ spec }): Kubelet {
    return this.kubelets.find(({ node }) => node === spec.nodeName)
  }

  private getControllerPath(workload: Workload): Promise<string> {
    return this.client.getObjectPath(buildController(this.namespace, workload))
  }

  /** Binds the first pods to the nodes of the scenario. Later ones are left to the scheduler. */
  private async admit({ metadata }): Promise<string | undefined> {
    if (!this.isSettingUp) {
      const { admissionMs = 0 } = this.scenario
      this.clock.noteActivity(admissionMs)
      return sleep(admissionMs, undefined)
    }

    const workload = this.scenario.workloads.find(({ name }) => name === metadata.labels.app)
    if (workload.kind === 'DaemonSet') return undefined

    const count = this.createdPods.get(workload) ?? 0
    this.createdPods.set(workload, count + 1)

    const index = metadata.labels['apps.kubernetes.io/pod-index'] ?? count
    return getNodeName(this.namespace, workload.nodes[index % workload.nodes.length])
  }

  private async addNode(index: number): Promise<void> {
    const { metadata } = await this.client.create(buildNode(this.namespace, this.scenario, index))
    const kubelet = new Kubelet(metadata.name, this)

    this.kubelets.push(kubelet)
    kubelet.run(this.signal).catch(this.onError)
  }

  private async requireUsable(): Promise<void> {
    const labelSelector = `scenario=${this.namespace}`
    const { items } = await this.client.list('/api/v1/nodes', { labelSelector })
    expect(items.flatMap(({ spec }) => spec.taints ?? [])).toEqual([])

    await this.client.get(this.getPath('serviceaccounts/default'))
  }

  private async addWorkload(workload: Workload): Promise<void> {
    const { client, namespace } = this
    const isLeaderOnly = workload.condition === 'leader-only'
    if (isLeaderOnly) this.leaders.set(workload.name, 'nobody yet')

    for (const object of buildDependencies(namespace, workload)) await client.create(object)
    await eventually(() => this.requireBoundClaims(workload))

    const controller = buildController(namespace, workload)
    const owner = buildOwner(namespace, workload)
    if (owner) {
      const { apiVersion, kind, metadata } = await client.create(owner)
      const { name, uid } = metadata
      controller.metadata.ownerReferences = [{ apiVersion, kind, name, uid, controller: true }]
    }

    await client.create(controller)
    const pods = await eventually(async () => {
      const pods = await this.listPods(workload)
      expect(pods).toHaveLength(workload.nodes.length)
      expect(pods.filter(isServing)).toHaveLength(isLeaderOnly ? 0 : pods.length)
      return pods
    })

    if (isLeaderOnly) await this.electLeader(workload, pods)

    await this.damage(workload, pods)
  }

  /** The first replica leads, whichever pod has started first. */
  private async electLeader(workload: Workload, pods): Promise<void> {
    this.leaders.set(workload.name, this.findReplica(workload, pods, 0).metadata.uid)
    await eventually(async () => expect((await this.listPods(workload)).some(isServing)).toBe(true))
  }

  private findReplica({ name, nodes }: Workload, pods, index: number) {
    return (
      pods.find(({ metadata }) => metadata.name === `${name}-${index}`) ??
      pods.find(({ spec }) => spec.nodeName === getNodeName(this.namespace, nodes[index]))
    )
  }

  private async requireBoundClaims(workload: Workload): Promise<void> {
    for (const name of listClaimNames(workload)) {
      const { status } = await this.client.get(this.getPath(`persistentvolumeclaims/${name}`))
      expect(status.phase).toBe('Bound')
    }
  }

  /** Gives a healthy workload the defects that the scenario describes. */
  private async damage(workload: Workload, pods): Promise<void> {
    const { client } = this
    const { name, condition, volume, brokenReplicas = [] } = workload

    for (const index of brokenReplicas) {
      const pod = this.findReplica(workload, pods, index)
      this.getKubelet(pod).breakPod(pod)
    }

    // A rollout begins with the pods that its controller knows to be broken.
    await eventually(async () => {
      const { status } = await this.readController(workload)
      if (status.numberReady) expect(status.numberReady).toBe(pods.length - brokenReplicas.length)
    })

    if (workload.isPaused) {
      await client.patch(await this.getControllerPath(workload), { spec: { paused: true } })
    }

    if (condition === 'new-pods-crash') this.crashingApplications.add(name)
    if (condition === 'missing-key') {
      await client.patch(this.getPath(`secrets/${name}`), { data: { password: null, other: '' } })
    }
    if (condition === 'bad-image') {
      const path = '/spec/template/spec/containers/0/image'
      const patch = [{ op: 'replace', path, value: badImage }]
      await client.patch(await this.getControllerPath(workload), patch, { type: 'json' })
    }

    for (const claim of volume === 'terminating' ? listClaimNames(workload) : []) {
      await client.delete(this.getPath(`persistentvolumeclaims/${claim}`))
    }
  }

  /** Throws while a controller has not seen everything. Returns a summary of the pods. */
  private async summarize(): Promise<string> {
    const pods = await this.listPods()
    expect(pods.filter((pod) => isTerminating(pod) || !pod.status.containerStatuses)).toEqual([])

    for (const workload of this.scenario.workloads.filter((workload) => !isJob(workload))) {
      const ready = selectPods(pods, workload).filter(isServing).length
      const { metadata, status } = await this.readController(workload)
      expect(status.observedGeneration).toBe(metadata.generation)
      expect(status.readyReplicas ?? status.numberReady ?? 0).toBe(ready)
      expect(status.availableReplicas ?? status.numberAvailable ?? 0).toBe(ready)
      if (!workload.budget) continue

      const path = this.getPath(`poddisruptionbudgets/${workload.name}`, '/apis/policy/v1')
      expect((await this.client.get(path)).status.currentHealthy).toBe(ready)
    }

    return pods.map((pod) => `${pod.metadata.uid} ${isServing(pod)}`).join()
  }

  /** A rollout to a bad image takes several steps before it is stuck. */
  private async waitForRest(): Promise<void> {
    const hasRollout = this.scenario.workloads.some(({ condition }) => condition === 'bad-image')

    await eventually(async () => {
      const before = await this.summarize()
      await sleep(hasRollout ? 3000 : 300)
      expect(await this.summarize()).toBe(before)
    })
  }

  private async limitCapacity(freeSlots: number): Promise<void> {
    const pods = await this.listPods()

    for (const { node } of this.kubelets) {
      const { length: usedSlots } = pods.filter(
        ({ spec }) => spec.nodeName === node && spec.containers[0].resources.requests,
      )
      const allocatable = { cpu: `${(usedSlots + freeSlots) * slotMillicores}m` }
      await this.client.patch(`/api/v1/nodes/${node}/status`, { status: { allocatable } })
    }
  }

  private async addFullQuota(): Promise<void> {
    const { length } = await this.listPods()
    await this.client.create(buildQuota(this.namespace, length))

    await eventually(async () => {
      const { status } = await this.client.get(this.getPath('resourcequotas/pods'))
      expect(status.used).toEqual({ pods: `${length}` })
    })
  }

  /** Acts as an operator or a GitOps controller that restores the template that it manages. */
  private revertRestarts(): Promise<void> {
    const path = this.getPath('deployments', '/apis/apps/v1')
    const options = { labelSelector: 'restart=reverted', signal: this.signal }
    const revert = {
      spec: { template: { metadata: { annotations: { [restartAnnotation]: null } } } },
    }

    return follow(this.client, path, options, async ({ object: { metadata, spec } }) => {
      if (!spec.template.metadata.annotations[restartAnnotation]) return
      await this.client.patch(`${path}/${metadata.name}`, revert)
    })
  }
}

import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { KubernetesClient } from '../../../src/client/kubernetes.js'
import { follow } from './follow.js'
import type { IdleClock } from './idle-clock.js'
import { badImage } from './manifests.js'
import { crashing, exited, running, waiting } from './pod-status.js'

/** What the containers of a scenario depend on. Applications are the values of the label `app`. */
export interface Surroundings {
  client: KubernetesClient
  clock: IdleClock
  /** Until the scenario is set up, pods start at once, and their timestamps are an hour old. */
  isSettingUp: boolean
  /** For each application of which only the leader is ready, the UID of that pod. */
  leaders: Map<string, string | undefined>
  /** The applications whose containers crash when they start. */
  crashingApplications: Set<string>
  onError(error: unknown): void
}

type Task = (signal: AbortSignal) => Promise<void>

const crashIntervalMs = 2000
const terminatedBySignal = 143

const getPath = ({ metadata }): string =>
  `/api/v1/namespaces/${metadata.namespace}/pods/${metadata.name}`

const hasFinished = ({ status }): boolean => ['Succeeded', 'Failed'].includes(status.phase)

/**
 * Reports the pods of one node as a kubelet does, but runs no container. The annotations `start-ms`
 * and `stop-ms` of a pod say how long it takes to become ready, and to terminate.
 */
export class Kubelet {
  /** By UID, as are the others. */
  private readonly pods = new Map()
  private readonly tasks = new Map<string, AbortController>()
  private readonly brokenPods = new Set<string>()
  private isOn = true

  constructor(
    readonly node: string,
    private readonly surroundings: Surroundings,
  ) {}

  async run(signal: AbortSignal): Promise<void> {
    const options = { fieldSelector: `spec.nodeName=${this.node}`, signal }

    await follow(this.surroundings.client, '/api/v1/pods', options, ({ type, object }) =>
      type === 'DELETED' ? this.forget(object) : this.update(object),
    ).finally(() => this.powerOff())
  }

  /** The pods keep their last status, as they do until the node controller misses the kubelet. */
  powerOff(): void {
    this.isOn = false
    for (const task of this.tasks.values()) task.abort()
    for (const pod of this.pods.values()) this.releaseLock(pod)
  }

  /** Returns when every pod is reported as stopped. Those that may restart do so afterwards. */
  async boot(): Promise<void> {
    for (const pod of [...this.pods.values()].filter((pod) => !hasFinished(pod))) {
      const isLost = pod.spec.restartPolicy === 'Never' && pod.status.phase === 'Running'
      const status = isLost
        ? exited(pod, this.now(), 255)
        : waiting(pod, this.now(), 'ContainerCreating')

      await this.report(pod, status)
      if (isLost) pod.status = status
    }

    this.isOn = true
    for (const pod of this.pods.values()) this.sync(pod)
  }

  /** Puts this pod into a crash loop, but not its replacement. */
  breakPod(pod): void {
    this.brokenPods.add(pod.metadata.uid)
    this.releaseLock(pod)
    this.begin(pod, (signal) => this.crash(pod, signal))
  }

  completePod(pod, afterMs: number): void {
    this.begin(pod, async (signal) => {
      await this.work(afterMs, signal)
      await this.report(pod, exited(pod, this.now(), 0))
    })
  }

  private update(pod): void {
    const previous = this.pods.get(pod.metadata.uid)
    this.pods.set(pod.metadata.uid, pod)

    const beginsToTerminate =
      pod.metadata.deletionTimestamp && !previous?.metadata.deletionTimestamp
    if (!previous || beginsToTerminate) this.sync(pod)
  }

  private forget(pod): void {
    this.tasks.get(pod.metadata.uid)?.abort()
    this.pods.delete(pod.metadata.uid)
    this.releaseLock(pod)
  }

  private sync(pod): void {
    if (!this.isOn) return

    if (pod.metadata.deletionTimestamp) this.begin(pod, (signal) => this.terminate(pod, signal))
    else if (!hasFinished(pod)) this.begin(pod, (signal) => this.start(pod, signal))
  }

  /** A pod has one task at a time. */
  private begin({ metadata: { uid } }, task: Task): void {
    const controller = new AbortController()
    this.tasks.get(uid)?.abort()
    this.tasks.set(uid, controller)

    task(controller.signal).catch((error) => {
      if (!controller.signal.aborted) this.surroundings.onError(error)
    })
  }

  private async start(pod, signal: AbortSignal): Promise<void> {
    const { uid, labels = {}, annotations = {} } = pod.metadata
    const { leaders, crashingApplications, isSettingUp } = this.surroundings

    const failure = await this.findStartFailure(pod)
    if (failure) return this.report(pod, waiting(pod, this.now(), ...failure))
    if (this.brokenPods.has(uid) || crashingApplications.has(labels.app)) {
      return this.crash(pod, signal)
    }

    const containerId = `containerd://${randomUUID()}`
    if (!isSettingUp || leaders.has(labels.app)) {
      await this.report(pod, running(pod, this.now(), containerId, false))
    }

    while ((leaders.get(labels.app) ?? uid) !== uid) await sleep(100, undefined, { signal })
    signal.throwIfAborted()
    if (leaders.has(labels.app)) leaders.set(labels.app, uid)

    await this.work(isSettingUp ? 0 : Number(annotations['start-ms'] ?? 0), signal)
    await this.report(pod, running(pod, this.now(), containerId, true))
  }

  private async findStartFailure({ metadata, spec }): Promise<[string, string] | undefined> {
    const { client } = this.surroundings
    const prefix = `/api/v1/namespaces/${metadata.namespace}`

    for (const { image, env = [], envFrom = [] } of spec.containers) {
      if (image === badImage) return ['ErrImagePull', `failed to pull ${image}: not found`]

      for (const { name } of envFrom.flatMap(({ configMapRef }) => configMapRef ?? [])) {
        const configMap = await client.find(`${prefix}/configmaps/${name}`)
        if (!configMap) return ['CreateContainerConfigError', `configmap "${name}" not found`]
      }

      for (const { name, key } of env.flatMap(({ valueFrom }) => valueFrom?.secretKeyRef ?? [])) {
        const secret = await client.find(`${prefix}/secrets/${name}`)
        const message = `couldn't find key ${key} in Secret ${metadata.namespace}/${name}`
        if (!secret?.data?.[key]) return ['CreateContainerConfigError', message]
      }
    }

    return undefined
  }

  private async crash(pod, signal: AbortSignal): Promise<void> {
    const since = this.now()

    for (let restarts = this.brokenPods.has(pod.metadata.uid) ? 20 : 1; ; restarts++) {
      await this.report(pod, crashing(pod, since, restarts))
      await sleep(crashIntervalMs, undefined, { signal })
    }
  }

  private async terminate(pod, signal: AbortSignal): Promise<void> {
    const { uid, annotations = {} } = pod.metadata

    if (!hasFinished(pod)) {
      const exitCode = pod.spec.restartPolicy === 'Never' ? terminatedBySignal : 0
      await this.work(Number(annotations['stop-ms'] ?? 0), signal)
      await this.report(pod, exited(pod, this.now(), exitCode))
    }

    this.releaseLock(pod)
    const body = { gracePeriodSeconds: 0, preconditions: { uid } }
    await this.surroundings.client.raw('DELETE', getPath(pod), { body })
  }

  private releaseLock({ metadata: { uid, labels = {} } }): void {
    const { leaders } = this.surroundings
    if (leaders.get(labels.app) === uid) leaders.set(labels.app, undefined)
  }

  private work(durationMs: number, signal: AbortSignal): Promise<void> {
    this.surroundings.clock.noteActivity(durationMs)
    return sleep(durationMs, undefined, { signal })
  }

  private now(): string {
    return new Date(Date.now() - (this.surroundings.isSettingUp ? 3_600_000 : 0)).toISOString()
  }

  /** Does nothing if the pod is gone, even if another one has its name. */
  private async report(pod, status): Promise<void> {
    const { client } = this.surroundings
    const { uid } = pod.metadata
    const patch = { metadata: { uid }, status }

    try {
      await client.patch(`${getPath(pod)}/status`, patch, { type: 'strategic' })
    } catch (error) {
      const current = await client.find(getPath(pod))
      if (current?.metadata.uid === uid && !hasFinished(current)) throw error
    }
  }
}

import { monotonicMs, pause } from '../../../base/clock.js'
import { fallBackTo } from '../../../base/trace.js'
import { Failure, type Server } from './connect.js'
import type { Http2Client } from './http2.js'
import type { Seen } from './objects.js'
import type { ClassHead } from './protocol.js'
import type { SampleBuffer } from './sample-buffer.js'

/**
 * The result is checked after these times, in milliseconds. After the last one, the check fails.
 */
const looksMs = [40, 120, 300, 600] as const

export interface AtWorkOptions {
  client: Http2Client
  server: Server
  namespace: string
  run: string
  totalMs: number
  buffer: SampleBuffer
}

/** The API was unreachable, so the state of the controllers is unknown. */
class Unasked extends Error {}

/**
 * Tests whether the controllers work, which a lease does not prove. controller-manager: after a
 * change of a ReplicaSet without replicas, its controller must update the observed generation.
 * scheduler: a pod that fits on no node must be marked unschedulable. No pod ever runs.
 */
export class AtWork {
  #count = 0
  #made = false

  constructor(private readonly options: AtWorkOptions) {}

  async #call(
    method: string,
    path: string,
    body?: unknown,
    contentType?: string,
  ): Promise<Seen | undefined> {
    const { client, server, totalMs } = this.options
    const request = {
      method,
      path,
      host: server.serverName,
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      ...(contentType ? { contentType } : {}),
    }

    try {
      const response = await client.call(request, monotonicMs() + totalMs)
      if (response.status === 404 || response.status === 409) return undefined
      if (response.status > 299) throw new Unasked(`HTTP ${response.status}`)
      return JSON.parse(response.body) as Seen
    } catch (error) {
      throw new Unasked(error instanceof Failure ? error.why : (error as Error).message)
    }
  }

  async #record(head: ClassHead, dueMs: number, job: () => Promise<boolean>): Promise<void> {
    const { buffer } = this.options
    try {
      const done = await job()
      buffer.add({ ...head, dueMs, endMs: monotonicMs(), why: done ? '' : 'not done in time' })
    } catch (error) {
      buffer.add({
        ...head,
        dueMs,
        endMs: monotonicMs(),
        why: `not sent: ${(error as Error).message}`,
        noVerdict: true,
      })
    }
  }

  async #seen(path: string, done: (object: Seen) => boolean): Promise<boolean> {
    const startMs = monotonicMs()
    for (const afterMs of looksMs) {
      await pause(Math.max(0, startMs + afterMs - monotonicMs()))
      const object = await this.#call('GET', path)
      if (object && done(object)) return true
    }

    return false
  }

  controllerManager(head: ClassHead, dueMs: number): void {
    const { namespace, run } = this.options
    const n = ++this.#count
    const all = `/apis/apps/v1/namespaces/${namespace}/replicasets`
    const path = `${all}/${run}-work`

    void this.#record(head, dueMs, async () => {
      if (!this.#made) {
        await this.#call('POST', all, replicaSet(`${run}-work`))
        this.#made = true
      }

      const changed = await this.#call(
        'PATCH',
        path,
        { spec: { minReadySeconds: n } },
        'application/merge-patch+json',
      )
      if (!changed) {
        this.#made = false
        throw new Unasked('no ReplicaSet')
      }

      const generation = changed.metadata?.generation ?? 0
      return await this.#seen(path, (one) => (one.status?.observedGeneration ?? 0) >= generation)
    })
  }

  scheduler(head: ClassHead, dueMs: number): void {
    const { namespace, run } = this.options
    const name = `${run}-nowhere-${++this.#count}`
    const all = `/api/v1/namespaces/${namespace}/pods`

    void this.#record(head, dueMs, async () => {
      const made = await this.#call('POST', all, pod(name))
      if (!made) throw new Unasked('no pod could be made')

      const done = await this.#seen(
        `${all}/${name}`,
        (one) =>
          one.status?.conditions?.some((condition) => condition.type === 'PodScheduled') === true,
      )

      await this.#call('DELETE', `${all}/${name}`, { gracePeriodSeconds: 0 }).catch(
        fallBackTo(undefined),
      )
      return done
    })
  }
}

const restricted = {
  allowPrivilegeEscalation: false,
  capabilities: { drop: ['ALL'] },
  runAsNonRoot: true,
  seccompProfile: { type: 'RuntimeDefault' },
}

/** Never starts, because no node has this label. */
const podSpec = {
  nodeSelector: { 'quorate.dev/nowhere': 'true' },
  automountServiceAccountToken: false,
  containers: [{ name: 'none', image: 'none.invalid/none', securityContext: restricted }],
}

const pod = (name: string): unknown => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name },
  spec: podSpec,
})

const replicaSet = (name: string): unknown => ({
  apiVersion: 'apps/v1',
  kind: 'ReplicaSet',
  metadata: { name },
  spec: {
    replicas: 0,
    selector: { matchLabels: { app: name } },
    template: { metadata: { labels: { app: name } }, spec: podSpec },
  },
})
